package raftnode

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/actors/live"
	"github.com/hupe1980/rivven-cluster/internal/destructive"
)

const (
	// retryFor is how long a change is tried again while an election or another change is in its way.
	retryFor   = 10 * time.Second
	retryPause = 50 * time.Millisecond
	// probeTimeout is how long a node may take to say which of its replicas runs.
	probeTimeout = 2 * time.Second
)

// Member is a node of the group. It need not be running.
type Member struct {
	// ID is the node id in its certificate.
	ID uint64
	// Address is the main address at which the node was last known.
	Address string
	// Voter is false for a learner, which receives the log but doesn't count towards a majority.
	Voter bool
}

// Members returns the members in the order of their ids. It reads this node's replica, so it works without a leader, but
// may lack the latest changes.
func (n *Node) Members(ctx context.Context) ([]Member, error) {
	status, err := n.status(ctx)
	var members []Member
	for i, p := range slices.Concat(status.GetVoters(), status.GetLearners()) {
		members = append(members, Member{ID: p.GetNodeId(), Address: p.GetAddress(), Voter: i < len(status.GetVoters())})
	}
	slices.SortStableFunc(members, func(a, b Member) int { return cmp.Compare(a.ID, b.ID) })
	return slices.CompactFunc(members, func(a, b Member) bool { return a.ID == b.ID }), err // a node that has lost its disk has two replicas
}

// Promote makes a learner a voter, even beyond [Config.TargetVoters], and does nothing for a voter. If the node has lost
// its data directory, its new replica takes the place of the old one. It works on every node.
//
// It tries for ten seconds while there is no leader, or another change is in progress. The error is [consensus.ErrInvalid]
// if the node is no member, and [consensus.ErrBusy] if no majority of the resulting voters runs. After
// [consensus.ErrUnknownOutcome], or if ctx ends, the change may still take effect.
func (n *Node) Promote(ctx context.Context, node uint64) error {
	return n.withMembers(ctx, func(status *consensus.Status) error {
		replicas, err := replicasOf(status, node)
		if err != nil {
			return err
		}
		running, err := n.runningReplica(ctx, replicas)
		if err != nil || slices.Contains(status.GetVoters(), running) {
			return err
		}
		changes := removals(slices.DeleteFunc(replicas, func(p *consensus.Peer) bool { return p == running }))
		return n.change(ctx, append(changes, &consensus.Change{Kind: consensus.ChangePromote, Peer: running}))
	})
}

// Remove takes a node out of the group, whether it runs or not. If it leads, it first hands the leadership over. The node
// stays out until it is started with an empty data directory. The last voter can't be removed. Remove works on every node,
// and its errors are those of [Node.Promote].
func (n *Node) Remove(ctx context.Context, node uint64) (err error) {
	line := destructive.Line{Operation: "raftnode.Node.Remove", Target: strconv.FormatUint(node, 10)}
	defer func() { destructive.LogCall(ctx, n.node.System.ActorSystem, line, err) }()
	return n.withMembers(ctx, func(status *consensus.Status) error {
		replicas, err := replicasOf(status, node)
		if err != nil {
			return err
		}
		if len(ofNode(status.GetVoters(), node)) == len(status.GetVoters()) {
			return invalid("node %d is the last voter: promote another node first", node)
		}
		if status.GetLeader().GetNodeId() == node {
			if err := n.transfer(ctx, 0); err != nil {
				return err
			}
		}
		return n.change(ctx, removals(replicas))
	})
}

func (n *Node) change(ctx context.Context, changes []*consensus.Change) error {
	_, err := n.ask(ctx, &consensus.ChangeMembership{Changes: changes})
	if errors.Is(err, consensus.ErrInvalid) { // it was valid for the members a moment ago
		return consensus.NewFailed(consensus.CodeBusy, "another change came first: "+err.Error(), nil).AsError()
	}
	return err
}

// withMembers calls try with the present members, and again after errors that had no effect and may pass.
func (n *Node) withMembers(ctx context.Context, try func(*consensus.Status) error) error {
	if err := n.WaitReady(ctx); err != nil {
		return err
	}
	system := n.node.System
	deadline := system.Env().Boot() + retryFor
	for {
		status, err := n.currentStatus(ctx)
		if err == nil {
			err = try(status)
		}
		passes := errors.Is(err, consensus.ErrBusy) || errors.Is(err, consensus.ErrNotLeader) || errors.Is(err, consensus.ErrDropped)
		if !passes || system.Env().Boot() >= deadline {
			return err
		}
		if ended := live.Sleep(ctx, system.ActorSystem, retryPause); ended != nil {
			return errors.Join(err, ended)
		}
	}
}

// currentStatus waits until the replica has applied all that was committed before the call. Otherwise a node that has just
// joined could count as no member.
func (n *Node) currentStatus(ctx context.Context) (*consensus.Status, error) {
	for {
		committed, err := consensus.Reply[*consensus.ReadIndexed](n.ask(ctx, &consensus.ReadIndex{}))
		if err != nil {
			return nil, err
		}
		for range retryFor / retryPause { // after that, it checks that there still is a leader to catch up with
			status, err := n.status(ctx)
			if err != nil || status.GetApplied() >= committed.GetIndex() && len(status.GetOutgoingVoters()) == 0 {
				return status, err
			}
			if err := live.Sleep(ctx, n.node.System.ActorSystem, retryPause); err != nil {
				return nil, err
			}
		}
	}
}

func (n *Node) status(ctx context.Context) (*consensus.Status, error) {
	return consensus.Reply[*consensus.Status](n.ask(ctx, &consensus.GetStatus{}))
}

// runningReplica chooses among the replicas of one node.
func (n *Node) runningReplica(ctx context.Context, replicas []*consensus.Peer) (*consensus.Peer, error) {
	if len(replicas) == 1 {
		return replicas[0], nil
	}
	for _, p := range replicas {
		pid := actor.NewPID(p.GetAddress(), n.Group().GetId())
		status, err := consensus.Reply[*consensus.Status](live.AskWithin(ctx, n.node.System.ActorSystem, pid, &consensus.GetStatus{}, probeTimeout))
		if err == nil && status.GetSelf().GetReplica() == p.GetReplica() {
			return p, nil
		}
	}
	return nil, fmt.Errorf("%w: node %d has had several data directories, and doesn't answer: start it", consensus.ErrBusy, replicas[0].GetNodeId())
}

func replicasOf(status *consensus.Status, node uint64) ([]*consensus.Peer, error) {
	replicas := ofNode(slices.Concat(status.GetVoters(), status.GetLearners()), node)
	if len(replicas) == 0 {
		return nil, invalid("node %d is not a member of the group", node)
	}
	return replicas, nil
}

func ofNode(replicas []*consensus.Peer, node uint64) []*consensus.Peer {
	return slices.DeleteFunc(slices.Clone(replicas), func(p *consensus.Peer) bool { return p.GetNodeId() != node })
}

func removals(replicas []*consensus.Peer) []*consensus.Change {
	var changes []*consensus.Change
	for _, p := range replicas {
		changes = append(changes, &consensus.Change{Kind: consensus.ChangeRemove, Peer: p})
	}
	return changes
}

func invalid(format string, node uint64) error {
	return consensus.NewFailed(consensus.CodeInvalid, fmt.Sprintf(format, node), nil).AsError()
}
