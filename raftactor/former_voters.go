package raftactor

import (
	"github.com/asynkron/protoactor-go/actor"
	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/raftactor/wire"
)

// A replica uses a configuration only once it knows that it is committed. So a former voter can know of its own demotion
// while those that remain don't, and the group can then be without a leader for good:
//
//	A leads, and demotes B with entry 72. Both store it, so it is committed.
//	B learns that, and also stores 73. A loses power before it has stored either 73 or the commit index.
//	A still counts B as a voter, and needs its vote. B refuses that, because its log is longer, and never campaigns itself.
//
// So a replica that is no voter tells a candidate which of the candidate's entries are committed.

// tellCommit is called for each request for a pre-vote.
func (g *group) tellCommit(ctx actor.Context, m *raftpb.Message) {
	if g.config.Voter(g.cfg.Replica) || g.view.Leader != raft.None && g.view.Leader != m.GetFrom() {
		return
	}
	index := min(m.GetIndex(), g.committedOnDisk())
	if term := g.committedTerm(index); term != 0 {
		step := &wire.Step{Instance: g.instance, Committed: &wire.Committed{Index: index, Term: term}}
		g.network.sendStep(ctx, m.GetFrom(), actors.Control, step)
	}
}

// learnCommit raises the commit index of a replica without a leader, if it has that very entry.
//
// RawNode takes a commit index only from a leader. So the replica sends itself an empty append, and then forgets that leader.
func (g *group) learnCommit(c *wire.Committed) {
	status := g.node.BasicStatus()
	if status.Lead != raft.None || c.GetIndex() <= status.GetCommit() || c.GetIndex() > g.storage.Last {
		return
	}
	if term, err := g.storage.Term(c.GetIndex()); err != nil || term != c.GetTerm() {
		return
	}
	g.step(&raftpb.Message{
		Type:    raftpb.MsgApp.Enum(),
		From:    new(g.cfg.Replica),
		To:      new(g.cfg.Replica),
		Term:    new(status.GetTerm()),
		Index:   new(c.GetIndex()),
		LogTerm: new(c.GetTerm()),
		Commit:  new(c.GetIndex()),
	})
	_ = g.node.ForgetLeader() // it never fails
	g.view.Dirty = true
}
