package check_test

import (
	"errors"
	"slices"
	"testing"

	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/raftactor/logstore"
	"github.com/hupe1980/rivven-cluster/raftactor/logstore/storetest"
	"github.com/hupe1980/rivven-cluster/testkit/check"
)

// emptyLog is a disk that holds nothing.
type emptyLog struct{}

func (emptyLog) State(string) logstore.GroupState { return logstore.GroupState{FirstIndex: 1} }
func (emptyLog) Term(string, uint64) uint64       { return 0 }

func led(term, replica uint64) *consensus.LeaderChanged {
	return &consensus.LeaderChanged{Group: "g", Term: term, Leader: &consensus.Peer{Replica: replica}}
}

func command(index, term uint64, value string, err error) *consensus.Applied {
	return &consensus.Applied{Entry: consensus.Entry{Group: "g", Index: index, Term: term, Command: wrapperspb.String(value)}, Err: err}
}

func session(m *consensus.Applied) *consensus.Applied {
	m.Entry.ID = &consensus.ProposalID{Session: 7, Sequence: 1}
	return m
}

// logFrom is the log of a disk that begins at an index.
type logFrom uint64

func (l logFrom) State(string) logstore.GroupState { return logstore.GroupState{FirstIndex: uint64(l)} }
func (logFrom) Term(string, uint64) uint64         { return 0 }

func snapshotOf(index, sum uint64, voters ...uint64) logstore.SnapshotRef {
	return logstore.SnapshotRef{Group: "g", Index: index, Checksum: sum, ConfState: &raftpb.ConfState{Voters: voters}}
}

// TestRaftInvariants breaks each promise of Raft once, and does nearly the same without breaking it.
func TestRaftInvariants(t *testing.T) {
	one, two := check.Replica{Node: 1, ID: 11}, check.Replica{Node: 2, ID: 22}
	entries := func(r check.Replica, index, term uint64, size int) func(*check.Raft) {
		return func(g *check.Raft) {
			g.Written(r, &logstore.GroupWrite{Group: "g", Entries: storetest.Entries(index, term, 1, size)}, emptyLog{})
		}
	}
	hard := func(r check.Replica, term, vote, commit uint64) func(*check.Raft) {
		return func(g *check.Raft) {
			g.Written(r, &logstore.GroupWrite{Group: "g", HardState: storetest.Hard(term, vote, commit)}, emptyLog{})
		}
	}
	apply := func(node int, after uint64, m *consensus.Applied) func(*check.Raft) {
		return func(g *check.Raft) { g.Applied(node, after, m) }
	}
	hear := func(m *raftpb.Message) func(*check.Raft) {
		return func(g *check.Raft) { g.Received(1, two, m, emptyLog{}) }
	}
	snapshot := func(node int, index, sum uint64, voters ...uint64) func(*check.Raft) {
		return func(g *check.Raft) { g.Snapshotted(node, snapshotOf(index, sum, voters...), voters) }
	}
	change := func(index uint64) func(*check.Raft) {
		return func(g *check.Raft) {
			e := &raftpb.Entry{Type: raftpb.EntryConfChangeV2.Enum(), Index: &index, Term: new(uint64(1))}
			g.Written(one, &logstore.GroupWrite{Group: "g", Entries: []*raftpb.Entry{e}}, emptyLog{})
		}
	}
	found := func(r check.Replica, voters ...uint64) func(*check.Raft) {
		return func(g *check.Raft) {
			s := snapshotOf(1, 0, voters...)
			g.Written(r, &logstore.GroupWrite{Group: "g", Snapshot: &s}, emptyLog{})
		}
	}
	compact := func(index, to uint64) func(*check.Raft) {
		return func(g *check.Raft) {
			s := snapshotOf(index, 1, one.ID)
			s.Size = 8
			g.Written(one, &logstore.GroupWrite{Group: "g", Snapshot: &s, Compact: to}, emptyLog{})
		}
	}
	transfer := func(first uint64, leaderless ...int) func(*check.Raft) {
		return func(g *check.Raft) {
			g.Led(led(3, one.ID))
			g.Sending(one.Node, "n2:1", 7)
			for _, node := range leaderless {
				g.Leaderless(node)
			}
			g.Sent(one, 7, snapshotOf(5, 1), logFrom(first))
		}
	}
	sending := func(g *check.Raft) { g.Sending(one.Node, "n2:1", 7) }
	missing := func(g *check.Raft) { g.NotFound(one.Node, 7, snapshotOf(5, 1)) }
	remove := func(g *check.Raft) { g.Written(one, &logstore.GroupWrite{Group: "g", Remove: true}, emptyLog{}) }
	ack := &raftpb.Message{Type: raftpb.MsgAppResp.Enum(), From: new(two.ID), To: new(one.ID), Term: new(uint64(1)), Index: new(uint64(1))}
	vote := &raftpb.Message{Type: raftpb.MsgVoteResp.Enum(), From: new(two.ID), To: new(one.ID), Term: new(uint64(1))}
	read := &raftpb.Message{Type: raftpb.MsgReadIndex.Enum(), From: new(two.ID), To: new(one.ID), Entries: []*raftpb.Entry{{Data: []byte("7")}}}
	for _, c := range []struct {
		want  string // the invariant that fails
		steps []func(*check.Raft)
	}{
		{"raft: election safety", []func(*check.Raft){func(g *check.Raft) { g.Led(led(1, 11)) }, func(g *check.Raft) { g.Led(led(1, 22)) }}},
		{"", []func(*check.Raft){func(g *check.Raft) { g.Led(led(1, 11)) }, func(g *check.Raft) { g.Led(led(2, 22)) }}},
		{"", []func(*check.Raft){transfer(9, one.Node)}},
		{"raft: a snapshot leads into the log", []func(*check.Raft){transfer(9, two.Node)}},
		{"raft: created once", []func(*check.Raft){found(one, 11, 22), found(two, 22, 33)}},
		{"", []func(*check.Raft){found(one, 11, 22), found(two, 22, 11)}},
		{"raft: log matching", []func(*check.Raft){entries(one, 1, 1, 8), entries(two, 1, 1, 9)}},
		{"", []func(*check.Raft){entries(one, 1, 1, 8), entries(two, 1, 2, 9)}},
		{"raft: durable state", []func(*check.Raft){hard(one, 2, 11, 0), hard(one, 2, 22, 0)}},
		{"raft: durable state", []func(*check.Raft){hard(one, 2, 11, 0), hard(one, 1, 11, 0)}},
		{"raft: durable state", []func(*check.Raft){hard(one, 2, 11, 5), hard(one, 2, 11, 4)}},
		{"", []func(*check.Raft){hard(one, 2, 11, 5), hard(one, 3, 22, 5)}},
		{"raft: durable promises", []func(*check.Raft){hear(ack)}},
		{"", []func(*check.Raft){entries(two, 1, 1, 8), hear(ack)}},
		{"raft: durable promises", []func(*check.Raft){hard(two, 1, 22, 0), hear(vote)}},
		{"", []func(*check.Raft){hard(two, 1, 11, 0), hear(vote)}},
		{"raft: state machine safety", []func(*check.Raft){apply(1, 0, command(1, 1, "a", nil)), apply(2, 0, command(1, 1, "b", nil))}},
		{"raft: state machine safety", []func(*check.Raft){apply(1, 0, command(1, 1, "a", nil)), apply(2, 0, command(1, 1, "a", errors.New("no")))}},
		{"raft: state machine safety", []func(*check.Raft){apply(1, 0, command(1, 1, "a", nil)), apply(1, 1, command(2, 1, "b", nil)), apply(2, 0, command(2, 1, "b", nil))}},
		{"", []func(*check.Raft){apply(1, 0, command(1, 1, "a", nil)), apply(1, 1, command(2, 1, "b", nil)), apply(2, 1, command(2, 1, "b", nil))}},
		{"raft: exactly once", []func(*check.Raft){apply(1, 0, session(command(1, 1, "a", nil))), apply(1, 1, session(command(2, 1, "a", nil)))}},
		{"raft: one state at an index", []func(*check.Raft){snapshot(1, 5, 1, 11, 22), snapshot(2, 5, 2, 11, 22)}},
		{"raft: one state at an index", []func(*check.Raft){snapshot(1, 5, 1, 11, 22), snapshot(2, 5, 1, 11)}},
		{"", []func(*check.Raft){snapshot(1, 5, 1, 11, 22), snapshot(2, 5, 1, 22, 11), change(6), snapshot(2, 6, 2, 11)}},
		{"raft: one membership at an index", []func(*check.Raft){change(4), snapshot(1, 5, 1, 11, 22), snapshot(2, 6, 2, 11)}},
		{"raft: a snapshot knows its members", []func(*check.Raft){func(g *check.Raft) { g.Snapshotted(1, snapshotOf(5, 1, 11, 22), []uint64{11}) }}},
		{"", []func(*check.Raft){hear(read)}},
		{"raft: reads are told apart", []func(*check.Raft){hear(read), hear(read)}},
		{"", []func(*check.Raft){transfer(6)}},
		{"raft: a snapshot leads into the log", []func(*check.Raft){transfer(7)}},
		{"raft: a snapshot that is sent exists", []func(*check.Raft){sending, missing}},
		{"", []func(*check.Raft){sending, remove, missing}},
		{"", []func(*check.Raft){compact(5, 3), compact(9, 5)}},
		{"", []func(*check.Raft){(*check.Raft).SmallDisk, compact(5, 3), compact(9, 6)}},
		{"raft: a damaged snapshot can be replaced", []func(*check.Raft){compact(5, 3), compact(9, 6)}},
	} {
		var failed []string
		g := check.NewRaft("g", nil, func(invariant, _ string, _ ...any) { failed = append(failed, invariant) })
		for _, step := range c.steps {
			step(g)
		}
		if c.want == "" && len(failed) > 0 || c.want != "" && !slices.Equal(failed, []string{c.want}) {
			t.Errorf("failed %q, want %q", failed, c.want)
		}
	}
}
