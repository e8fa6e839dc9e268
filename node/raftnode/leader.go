package raftnode

import (
	"context"
	"errors"
	"sync"

	"github.com/hupe1980/rivven-cluster/actors/consensus"
)

// Leader is the leader as one node knows it. Another may have been elected since, so it is no lock.
type Leader struct {
	// ID is the leader's node id, or 0 if the node knows no leader.
	ID uint64
	// Address is the leader's main address.
	Address string
	// Term is Raft's term. Each new leader has a higher one.
	Term uint64
}

func leaderOf(p *consensus.Peer, term uint64) Leader {
	return Leader{ID: p.GetNodeId(), Address: p.GetAddress(), Term: term}
}

// Leader returns the leader that this node knows. It asks no other node, and doesn't wait for an election.
func (n *Node) Leader(ctx context.Context) (Leader, error) {
	status, err := n.status(ctx)
	return leaderOf(status.GetLeader(), status.GetTerm()), err
}

// WatchLeader returns a channel that receives the present leader, and then each change. A slow receiver may miss changes,
// but never the latest. The channel is closed when ctx ends or the node stops.
func (n *Node) WatchLeader(ctx context.Context) <-chan Leader {
	out := make(chan Leader)
	go func() {
		defer close(out)
		leader, changed := n.replica.leader.get()
		unsent := out
		for {
			select {
			case unsent <- leader:
				unsent = nil
			case <-changed:
				leader, changed = n.replica.leader.get()
				unsent = out
			case <-ctx.Done():
				return
			case <-n.Done():
				return
			}
		}
	}()
	return out
}

// TransferLeadership hands the leadership to a voter, or with 0 to the other voter with the longest log. It works on
// every node, and returns once that voter leads. Its errors are those of [Node.Promote].
func (n *Node) TransferLeadership(ctx context.Context, node uint64) error {
	return n.withMembers(ctx, func(status *consensus.Status) error {
		if node == 0 {
			return n.transfer(ctx, 0)
		}
		voters := ofNode(status.GetVoters(), node)
		if len(voters) == 0 {
			return invalid("node %d is not a voter, so it can't lead", node)
		}
		return n.transfer(ctx, voters[0].GetReplica())
	})
}

func (n *Node) transfer(ctx context.Context, replica uint64) error {
	request := &consensus.TransferLeadership{ToReplica: replica}
	res, err := n.ask(ctx, request)
	// The election can fail while some voters have not applied the last change of the members. Asking twice does no harm.
	if errors.Is(err, consensus.ErrUnknownOutcome) && ctx.Err() == nil {
		if second, failed := n.ask(ctx, request); failed == nil {
			res, err = second, nil
		}
	}
	answer, _ := res.(*consensus.LeadershipTransferred)
	if err == nil && replica != 0 && answer.GetLeader().GetReplica() != replica {
		return consensus.NewFailed(consensus.CodeDropped, "another voter has won the election", answer.GetLeader()).AsError()
	}
	return err
}

// latestLeader passes the leader from the replica's actor to watchers, so that a slow watcher can't block the replica.
type latestLeader struct {
	mu      sync.Mutex // guards both fields
	leader  Leader
	changed chan struct{} // closed at the next change; nil while nobody watches
}

func (l *latestLeader) get() (Leader, <-chan struct{}) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.changed == nil {
		l.changed = make(chan struct{})
	}
	return l.leader, l.changed
}

func (l *latestLeader) set(leader Leader) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.changed != nil && leader != l.leader {
		close(l.changed)
		l.changed = nil
	}
	l.leader = leader
}
