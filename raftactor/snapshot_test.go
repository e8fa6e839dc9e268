package raftactor

import (
	"errors"
	"fmt"
	"io"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/internal/disk/logbase"
	"github.com/hupe1980/rivven-cluster/internal/fortests/await"
	"github.com/hupe1980/rivven-cluster/raftactor/logstore"
	"github.com/hupe1980/rivven-cluster/raftactor/members"
	"github.com/hupe1980/rivven-cluster/raftactor/wire"
)

func small(c *Config) { c.SnapshotThreshold, c.SnapshotTrailing = 20, 5 }

// A few large entries are reason enough for a snapshot.
func TestLargeEntriesTriggerSnapshots(t *testing.T) {
	const size, limit = 10_000, 100_000
	w := cluster(t, 33, 3, func(c *Config) { c.SnapshotLogBytes = limit })
	for i := range 100 {
		w.leader().set(fmt.Sprintf("k%d", i%5), strings.Repeat("v", size))
		for _, n := range w.nodes {
			if log := n.store.Store.(logstore.Sized).LogBytes("kv"); log > 3*limit {
				t.Fatalf("after %d values the log of node %d has %d bytes, want at most %d", i+1, n.id, log, 3*limit)
			}
		}
	}
	w.agree(w.nodes...)
}

func TestSnapshotsAreTakenAndTheLogIsCompacted(t *testing.T) {
	w := cluster(t, 31, 3, small)
	w.write(100)
	w.agree(w.nodes...)
	w.run(time.Second)
	for _, n := range w.nodes {
		s := n.status()
		// The log goes back to the snapshot before, one threshold away.
		if s.GetSnapshotIndex() < 80 || s.GetFirstIndex() < s.GetSnapshotIndex()-25 || s.GetFirstIndex() > s.GetSnapshotIndex() {
			t.Fatalf("node %d: %v", n.id, s)
		}
		refs, _ := n.files.List("kv")
		if len(refs) == 0 || len(refs) > 3 {
			t.Fatalf("node %d keeps %d snapshots", n.id, len(refs))
		}
	}
	want := w.leader().machine.dump()
	for _, n := range w.nodes {
		n.crash()
		n.start(nil, small)
	}
	w.leader().set("k0", "v")
	w.agree(w.nodes...)
	if got := w.nodes[1].machine.dump(); got != want || w.nodes[1].machine.applied > 40 {
		t.Fatalf("restored %s with %d applied entries", got, w.nodes[1].machine.applied)
	}
}

func TestTakeSnapshotAnswersWithItsIndex(t *testing.T) {
	w := cluster(t, 32, 3)
	n := w.followers()[0]
	n.set("a", "1")
	w.agree(w.nodes...)
	for range 2 {
		s, err := consensus.Reply[*consensus.SnapshotTaken](n.await(&consensus.TakeSnapshot{}), nil)
		if err != nil || s.GetIndex() != n.status().GetApplied() {
			t.Fatalf("%v %v, applied %d", s, err, n.status().GetApplied())
		}
	}
}

func TestSnapshotDataIsSentBeforeTheMessage(t *testing.T) {
	w := cluster(t, 33, 3, small)
	lag := w.followers()[0]
	events := lag.ask(&consensus.Subscribe{})
	w.isolate(lag)
	w.write(100)
	w.run(time.Second)
	var completed, stepped time.Duration
	w.filter = func(from, to int, m proto.Message) bool {
		switch m := m.(type) {
		case *logbase.Complete:
			completed = w.Now()
		case *wire.Step:
			for _, r := range m.GetMessages() {
				if r.GetSnapshot() != nil && to == lag.id {
					stepped = w.Now()
				}
			}
		}
		return true
	}
	w.heal()
	w.until("the follower to catch up", 20*time.Second, func() bool { return lag.status().GetApplied() >= 100 })
	w.agree(w.nodes...)
	if completed == 0 || stepped < completed {
		t.Fatalf("data complete at %v, message at %v", completed, stepped)
	}
	restored := false
	for _, e := range events.all {
		if r, ok := e.(*consensus.Restored); ok && r.Index > 50 {
			restored = true
		}
	}
	if !restored || lag.machine.applied > 60 {
		t.Fatalf("restored %v, applied %d entries one by one", restored, lag.machine.applied)
	}
	lag.set("after", "1")
	lag.crash()
	lag.start(nil, small)
	w.agree(w.nodes...)
}

// The log keeps what a follower needs after a snapshot, however many snapshots are taken meanwhile.
func TestOneSnapshotIsEnoughUnderLoad(t *testing.T) {
	w := cluster(t, 36, 3, small)
	lag := w.followers()[0]
	events := lag.ask(&consensus.Subscribe{})
	w.isolate(lag)
	w.write(100)
	w.delay = func(_, to int, m proto.Message) time.Duration {
		if s, ok := m.(*wire.Step); ok && to == lag.id && len(s.GetMessages()) > 0 && s.GetMessages()[0].GetSnapshot() != nil {
			return 200 * time.Millisecond // meanwhile the leader takes more snapshots
		}
		return 0
	}
	w.heal()
	for i := range 1000 {
		w.leader().set(fmt.Sprintf("k%d", i%100), "v")
	}
	w.agree(w.nodes...)
	restored := 0
	for _, e := range events.all {
		if r, ok := e.(*consensus.Restored); ok && r.Index > 50 {
			restored++
		}
	}
	if restored != 1 {
		t.Fatalf("the follower needed %d snapshots, want 1", restored)
	}
}

func TestSnapshotWithoutItsDataIsNotStepped(t *testing.T) {
	w := cluster(t, 34, 3, small)
	lag := w.followers()[0]
	w.isolate(lag)
	w.write(60)
	// Files vanish between the transfer and the message.
	w.filter = func(_, to int, m proto.Message) bool {
		if s, ok := m.(*wire.Step); ok && to == lag.id && s.GetMessages()[0].GetSnapshot() != nil && w.Now() < 5*time.Second {
			refs, _ := lag.files.List("kv")
			for _, r := range refs {
				_ = lag.files.Remove(r)
			}
		}
		return true
	}
	w.heal()
	w.until("refusal", 5*time.Second, func() bool { return lag.metrics.of("messages_refused_total/snapshot_data") > 0 })
	if s := lag.status(); s.GetSnapshotIndex() > 40 || s.GetHalted() != "" {
		t.Fatalf("installed without data: %v", s)
	}
	w.filter = nil
	w.until("the follower to catch up", 20*time.Second, func() bool { return lag.status().GetApplied() >= 60 })
	w.agree(w.nodes...)
}

func TestCrashesDuringAnInstallLeaveAConsistentReplica(t *testing.T) {
	for seed := range await.Scale[uint64](5, 20) {
		w := cluster(t, 100+seed, 3, small)
		lag := w.followers()[0]
		w.isolate(lag)
		w.write(60)
		w.heal()
		for range 4 {
			w.run(time.Duration(w.rng.Int64N(int64(400 * time.Millisecond))))
			lag.crash()
			lag.start(nil, small)
		}
		w.until("the follower to catch up", 20*time.Second, func() bool { return lag.status().GetApplied() >= 60 })
		w.leader().set("a", "1")
		w.agree(w.nodes...)
	}
}

func TestLearnerJoinsIsPromotedAndRemoved(t *testing.T) {
	w := cluster(t, 35, 3, small)
	w.write(50)
	fourth := w.newNode()
	fourth.start(nil, small)
	w.run(time.Second)
	if s := fourth.status(); s.GetTerm() != 0 {
		t.Fatalf("a replica that nobody added acts: %v", s)
	}
	change := func(via *node, changes ...*consensus.Change) *consensus.MembershipChanged {
		t.Helper()
		for range 50 {
			res := via.await(&consensus.ChangeMembership{Changes: changes})
			if m, ok := res.(*consensus.MembershipChanged); ok {
				return m
			}
			f := res.(*consensus.Failed)
			if f.GetCode() != consensus.CodeBusy && f.GetCode() != consensus.CodeNotLeader {
				t.Fatal(f)
			}
			w.run(20 * time.Millisecond)
		}
		t.Fatal("membership not changed")
		return nil
	}
	kind := func(k consensus.ChangeKind, n *node) *consensus.Change {
		return &consensus.Change{Kind: k, Peer: n.peer().Proto()}
	}
	add, promote := consensus.ChangeAddLearner, consensus.ChangePromote
	demote, remove := consensus.ChangeDemote, consensus.ChangeRemove

	code(t, w.leader().await(&consensus.ChangeMembership{Changes: []*consensus.Change{kind(promote, fourth)}}), consensus.ErrInvalid)
	code(t, w.leader().await(&consensus.ChangeMembership{}), consensus.ErrInvalid)
	if m := change(w.followers()[0], kind(add, fourth)); len(m.GetLearners()) != 1 || len(m.GetVoters()) != 3 {
		t.Fatalf("after adding: %v", m)
	}
	w.until("the learner to catch up", 10*time.Second, func() bool { return fourth.status().GetApplied() >= 52 })
	if s := fourth.status(); s.GetRole() != consensus.RoleLearner {
		t.Fatalf("role %v", s.GetRole())
	}
	if got := fourth.get("k49"); got != "v" {
		t.Fatalf("the learner reads %q", got)
	}
	// One joint change: promote the newcomer and remove a voter.
	gone := w.followers()[0]
	if gone == fourth {
		gone = w.followers()[1]
	}
	m := change(w.leader(), kind(promote, fourth), kind(remove, gone))
	if len(m.GetVoters()) != 3 || len(m.GetLearners()) != 0 {
		t.Fatalf("after the joint change: %v", m)
	}
	w.run(3 * time.Second)
	if s := gone.status(); s.GetRole() == consensus.RoleLeader {
		t.Fatalf("the removed replica leads: %v", s)
	}
	term := w.leader().status().GetTerm()
	w.run(3 * time.Second)
	if now := w.leader().status().GetTerm(); now != term {
		t.Fatalf("the removed replica disturbs: term %d, then %d", term, now)
	}
	gone.crash()
	w.leader().set("a", "1")

	// The leader removes itself and steps down.
	old := w.leader()
	change(old, kind(remove, old))
	w.until("another leader", 10*time.Second, func() bool {
		for _, n := range w.nodes {
			if n != old && n.Up() && n.status().GetRole() == consensus.RoleLeader {
				return true
			}
		}
		return false
	})
	old.crash()
	w.leader().set("a", "2")
	change(w.leader(), kind(demote, w.followers()[0]))
	code(t, w.leader().await(&consensus.ChangeMembership{Changes: []*consensus.Change{kind(remove, w.leader())}}), consensus.ErrInvalid)
	w.leader().set("a", "3")
}

func TestTransferMovesLeadership(t *testing.T) {
	w := cluster(t, 36, 3)
	for range 3 {
		w.leader().set("a", "1")
		w.agree(w.nodes...)
		old, via := w.leader(), w.followers()[0]
		at := w.Now()
		res, err := consensus.Reply[*consensus.LeadershipTransferred](via.await(&consensus.TransferLeadership{}), nil)
		if err != nil || res.GetLeader().GetReplica() == old.replica() {
			t.Fatalf("%v %v", res, err)
		}
		if took := w.Now() - at; took > 50*time.Millisecond {
			t.Fatalf("transfer took %v", took)
		}
		if now := w.leader(); now.replica() != res.GetLeader().GetReplica() {
			t.Fatalf("leader is node %d, answer says %v", now.id, res.GetLeader())
		}
	}
	w.isolate(w.followers()[0])
	code(t, w.leader().await(&consensus.TransferLeadership{ToReplica: 12345}), consensus.ErrInvalid)
	away := 0
	for i, n := range w.nodes {
		if w.cut[[2]int{n.id, w.leader().id}] {
			away = i
		}
	}
	code(t, w.leader().await(&consensus.TransferLeadership{ToReplica: w.nodes[away].replica()}), consensus.ErrDropped)
	w.leader().set("a", "2")
}

// A replica that was told to campaign may become leader after the transfer's deadline.
func TestOutcomeOfATransferToASlowDiskIsUnknown(t *testing.T) {
	started := 0
	w := cluster(t, 64, 3, func(c *Config) {
		if started++; started == 3 {
			c.ElectionTimeoutMin = time.Second // longer than the transfer's deadline at the leader
		}
	})
	slow := w.nodes[2]
	if w.leader() == slow {
		slow.await(&consensus.TransferLeadership{})
	}
	leader := w.leader()
	leader.set("a", "1")
	w.agree(w.nodes...)
	slow.store.delay = 400 * time.Millisecond
	code(t, leader.await(&consensus.TransferLeadership{ToReplica: slow.replica()}), consensus.ErrUnknownOutcome)
	w.until("the slow replica leads", 2*time.Second, func() bool { return slow.status().GetRole() == consensus.RoleLeader })
}

// A follower that runs on an old copy of its disk, and whose leader still knows what it acknowledged, halts and says how to repair it.
func TestFollowerOnAnOldCopyOfItsDiskHalts(t *testing.T) {
	w := cluster(t, 38, 3)
	old := members.InitialWrite("kv", peersOf(w.nodes))
	w.leader().set("a", "1")
	w.agree(w.nodes...)
	lost := w.followers()[0]
	lost.crash()
	lost.format()
	lost.store.Store.Submit([]logstore.GroupWrite{old}, 1)
	lost.start(nil)
	w.until("the follower to halt", 3*time.Second, func() bool {
		return strings.Contains(lost.status().GetHalted(), "older than what it acknowledged")
	})
	w.leader().set("a", "2")
}

// A voter whose disk was lost comes back under its old replica id, which no correct node can. It must not panic, and must not
// count as a replica that still has what it acknowledged.
func TestWipedVoterUnderItsOldIdIsRefused(t *testing.T) {
	w := cluster(t, 37, 3)
	w.write(30)
	w.agree(w.nodes...)
	lost := w.followers()[0]
	lost.crash()
	w.leader().set("a", "1")
	lost.format()
	lost.start(nil)
	w.run(3 * time.Second)
	if lost.metrics.of("messages_refused_total/beyond_log") == 0 {
		t.Fatal("the guard met no commit beyond the log")
	}
	if lost.gaveUp != nil || lost.status() == nil || lost.status().GetCommit() > 1 {
		t.Fatalf("gave up %v, status %v", lost.gaveUp, lost.status())
	}
	// It returns as another replica instead.
	lost.crash()
	lost.wipe()
	lost.start(nil)
	var old *consensus.Peer
	for _, p := range w.leader().status().GetVoters() {
		if p.GetNodeId() == uint64(lost.id) {
			old = p
		}
	}
	if _, ok := w.leader().await(&consensus.ChangeMembership{Changes: []*consensus.Change{
		{Kind: consensus.ChangeAddLearner, Peer: lost.peer().Proto()}}}).(*consensus.MembershipChanged); !ok {
		t.Fatal("the new replica was not added")
	}
	w.until("the new replica to catch up", 10*time.Second, func() bool { return lost.status().GetApplied() > 30 })
	res := w.leader().await(&consensus.ChangeMembership{Changes: []*consensus.Change{
		{Kind: consensus.ChangePromote, Peer: lost.peer().Proto()},
		{Kind: consensus.ChangeRemove, Peer: old}}})
	if m, ok := res.(*consensus.MembershipChanged); !ok || len(m.GetVoters()) != 3 {
		t.Fatalf("replacing the old replica: %v", res)
	}
	lost.set("a", "2")
	v, err := consensus.Reply[*wrapperspb.StringValue](lost.await(consensus.NewQuery(text("a"))), nil)
	if err != nil || v.GetValue() != "2" {
		t.Fatal(v, err)
	}
	w.agree(w.nodes...)
}

var errNoSnapshot = errors.New("no snapshot today")

// unsaved is a machine that can't take snapshots.
type unsaved struct{ kv }

func (*unsaved) Snapshot() (io.WriterTo, error) { return nil, errNoSnapshot }

func TestFailedSnapshotIsReportedAndTheGroupGoesOn(t *testing.T) {
	w := cluster(t, 61, 1, func(c *Config) { c.Machine = func() consensus.Machine { return &unsaved{kv: *newKV(nil)} } })
	w.nodes[0].set("a", "1")
	f := code(t, w.nodes[0].await(&consensus.TakeSnapshot{}), consensus.ErrDropped)
	if !strings.Contains(f.GetMessage(), errNoSnapshot.Error()) {
		t.Fatal(f)
	}
	w.nodes[0].set("a", "2")
}
