package node

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/actors/live"
	"github.com/hupe1980/rivven-cluster/internal/pacing/fanout"
	"github.com/hupe1980/rivven-cluster/raftactor"
	"github.com/hupe1980/rivven-cluster/raftactor/members"
)

// voteTimeout limits each question to another member.
const voteTimeout = 2 * time.Second

// StillVoterError is returned by [Node.RemoveGroup] if the replica still votes in its group.
type StillVoterError struct {
	Group   string
	Replica uint64            // replica id of this node
	Voters  []*consensus.Peer // of the group
	Leader  *consensus.Peer   // the leader that confirmed it; nil if none answered and the local state was used
}

func (e *StillVoterError) Error() string {
	nodes := make([]uint64, len(e.Voters))
	for i, v := range e.Voters {
		nodes[i] = v.GetNodeId()
	}
	slices.Sort(nodes)
	source := "according to this node, no leader answered"
	if e.Leader != nil {
		source = fmt.Sprintf("according to the leader, node %d", e.Leader.GetNodeId())
	}
	return fmt.Sprintf("group %s: replica %d of this node is still a voter, with nodes %v (%s): remove it from the members first "+
		"(consensus.ChangeMembership, or rivven-node raft remove), or call ForceRemoveGroup to remove the group from all nodes",
		e.Group, e.Replica, nodes, source)
}

// checkNotVoting returns a *StillVoterError if other voters of the group count on this node's vote. It asks the leader, because a
// replica may not know that it was removed. Without a leader, the local state decides. goesOn reports whether the
// group has members on other nodes.
func (n *Node) checkNotVoting(ctx context.Context, group string) (goesOn bool, err error) {
	own := n.state.Load().replica
	known, err := n.membersOf(ctx, group)
	if err != nil {
		return false, err
	}
	others := slices.DeleteFunc(slices.Concat(known.GetVoters(), known.GetLearners()), func(p *consensus.Peer) bool { return p.GetReplica() == own })
	if leader := n.findLeader(ctx, group, known, others); leader != nil {
		known = leader
	}
	isOwn := func(p *consensus.Peer) bool { return p.GetReplica() == own }
	if !slices.ContainsFunc(known.GetVoters(), isOwn) || len(known.GetVoters()) == 1 {
		return len(others) > 0, nil
	}
	refused := &StillVoterError{Group: group, Replica: own, Voters: known.GetVoters()}
	if known.GetRole() == consensus.RoleLeader {
		refused.Leader = known.GetSelf()
	}
	return true, refused
}

// membersOf returns the members of a group as this node knows them: from its replica, or from the latest snapshot if that does not
// run.
func (n *Node) membersOf(ctx context.Context, group string) (*consensus.Status, error) {
	if status := n.statusOf(ctx, n.system.NewLocalPID(actors.RaftName(group))); len(status.GetVoters()) > 0 {
		return status, nil
	}
	ref := n.Store().Reader.State(group).Snapshot
	if ref == nil {
		return &consensus.Status{}, nil
	}
	voters, learners, err := members.OfSnapshot(ref)
	if err != nil {
		return nil, fmt.Errorf("members of group %s: %w", group, err)
	}
	return &consensus.Status{Voters: consensusPeers(voters), Learners: consensusPeers(learners)}, nil
}

func consensusPeers(peers []raftactor.Peer) []*consensus.Peer {
	out := make([]*consensus.Peer, len(peers))
	for i, p := range peers {
		out[i] = &consensus.Peer{NodeId: p.NodeID, Replica: p.Replica, Address: p.Address}
	}
	return out
}

// findLeader asks all members for their status and returns that of the leader with the highest term, or nil.
func (n *Node) findLeader(ctx context.Context, group string, known *consensus.Status, others []*consensus.Peer) *consensus.Status {
	answers := make([]*consensus.Status, len(others))
	fanout.Wait(len(others), len(others), func(i int) error {
		if address := others[i].GetAddress(); address != "" {
			answers[i] = n.statusOf(ctx, actor.NewPID(address, actors.RaftName(group)))
		}
		return nil
	})
	found := slices.DeleteFunc(slices.Insert(answers, 0, known), func(s *consensus.Status) bool { return s.GetRole() != consensus.RoleLeader })
	if len(found) == 0 {
		return nil
	}
	return slices.MaxFunc(found, func(a, b *consensus.Status) int { return cmp.Compare(a.GetTerm(), b.GetTerm()) })
}

// statusOf returns nil if the replica does not answer.
func (n *Node) statusOf(ctx context.Context, pid *actor.PID) *consensus.Status {
	ctx, cancel := context.WithTimeout(ctx, voteTimeout)
	defer cancel()
	status, err := consensus.Reply[*consensus.Status](live.Ask(ctx, n.System(), pid, &consensus.GetStatus{}))
	if err != nil {
		return nil
	}
	return status
}
