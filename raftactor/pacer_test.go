package raftactor

import (
	"testing"
	"time"

	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/internal/fortests/await"
	"github.com/hupe1980/rivven-cluster/raftactor/wire"
)

// slowApply is a hundred times what a commit takes.
const slowApply = 100 * (2*netLatency + syncLatency)

func (n *node) backlog() uint64 {
	s := n.status()
	return s.GetCommit() - s.GetApplied()
}

// writeFor writes one key after the other for a time, and returns how many. It calls each in between.
func (n *node) writeFor(d time.Duration, each func()) (writes int) {
	for until := n.w.Now() + d; n.w.Now() < until; writes++ {
		n.set("k", "v")
		each()
	}
	return writes
}

// withSlowFollower returns a cluster in which one follower has a backlog of many seconds.
func withSlowFollower(t *testing.T, seed uint64, writes int) (w *world, leader, fast, slow *node) {
	w = cluster(t, seed, 3, patient)
	w.refuse = true
	leader, fast, slow = w.leader(), w.followers()[0], w.followers()[1]
	slow.applyTime = slowApply
	for range writes {
		leader.set("k", "v")
		w.run(30 * time.Millisecond) // so no appends are merged, and each entry is a batch
	}
	if lag := slow.status().GetApplyLagMs(); lag < 3000 {
		t.Fatalf("the slow follower has a lag of %d ms", lag)
	}
	return w, leader, fast, slow
}

func TestSlowFollowersSlowTheLeaderDown(t *testing.T) {
	w := cluster(t, 71, 3, patient)
	leader, followers := w.leader(), w.followers()
	followers[0].applyTime, followers[1].applyTime = slowApply, slowApply
	leader.writeFor(5*time.Second, func() {})
	var most uint64
	writes := leader.writeFor(10*time.Second, func() { most = max(most, min(followers[0].backlog(), followers[1].backlog())) })
	if most > 40 || writes < int(10*time.Second/slowApply)*3/4 {
		t.Errorf("in %d writes the better follower has lacked up to %d entries", writes, most)
	}
	if followers[0].metrics.of("acknowledgements_paced_total") == 0 || followers[0].metrics.of("apply_lag_seconds") == 0 {
		t.Error("the metrics don't show the backlog")
	}
	w.agree(w.nodes...)
	if lag := followers[0].status().GetApplyLagMs(); lag != 0 {
		t.Errorf("without a backlog the lag is %d ms", lag)
	}
}

func TestOneSlowFollowerDelaysNothing(t *testing.T) {
	w, leader, _, slow := withSlowFollower(t, 72, 200)
	if writes := leader.writeFor(time.Second, func() {}); writes < 500 {
		t.Errorf("only %d writes in a second", writes)
	}
	w.run(200 * time.Millisecond)
	if has, want := slow.status().GetLastIndex(), leader.status().GetLastIndex(); has != want {
		t.Errorf("the slow follower's log ends at %d, and the leader's at %d", has, want)
	}
}

func TestFollowerThatTheMajorityNeedsCatchesUpWhileTheGroupServes(t *testing.T) {
	w, leader, fast, slow := withSlowFollower(t, 73, 200)
	fast.crash()
	last, longest := w.Now(), time.Duration(0)
	leader.writeFor(30*time.Second, func() { last, longest = w.Now(), max(longest, w.Now()-last) })
	if lag := slow.status().GetApplyLagMs(); longest > stallPatience || lag > farBehindLag.Milliseconds() {
		t.Errorf("a write has taken %v, and the lag is still %d ms", longest, lag)
	}
}

func TestStuckStateMachineOfAFollowerDoesNotStopTheGroup(t *testing.T) {
	w := cluster(t, 74, 3, patient)
	leader, followers := w.leader(), w.followers()
	followers[0].crash()
	followers[1].applyTime = time.Hour
	if writes := leader.writeFor(20*stallPatience, func() {}); writes < 15 {
		t.Errorf("only %d writes", writes)
	}
}

// firstWrite returns how long it takes until a write through a node is applied.
func (n *node) firstWrite() time.Duration {
	began := n.w.Now()
	for committed := false; !committed; {
		_, committed = n.propose("set a 2").(*consensus.Proposed)
	}
	return n.w.Now() - began
}

func TestVoterWithABacklogLeavesTheElectionToTheOther(t *testing.T) {
	for seed := range await.Scale[uint64](2, 8) {
		w, leader, fast, slow := withSlowFollower(t, 80+seed, 200)
		leader.crash()
		if took := fast.firstWrite(); took > 300*time.Millisecond || w.leader() != fast || slow.metrics.of("backlog_transfers_total") > 0 {
			t.Errorf("seed %d: node %d leads after %v, and node %d has the backlog", seed, w.leader().id, took, slow.id)
		}
	}
}

func TestOnlyCompleteLogWinsDespiteItsBacklogAndHandsOver(t *testing.T) {
	await.Medium(t)
	for _, writes := range []int{200, 2 * campaignBacklogMax} {
		w, leader, fast, slow := withSlowFollower(t, 75, writes)
		w.filter = func(_, to int, m proto.Message) bool {
			step, _ := m.(*wire.Step)
			return to != fast.id || len(step.GetMessages()) == 0 || step.GetMessages()[0].GetType() != raftpb.MsgApp
		}
		leader.set("only", "there")
		leader.crash()
		w.filter = nil
		if took := fast.firstWrite(); took > time.Second || w.leader() != fast || slow.metrics.of("backlog_transfers_total") != 1 {
			t.Errorf("%d writes: node %d leads after %v, and node %d has the backlog", writes, w.leader().id, took, slow.id)
		}
		if got := fast.get("only"); got != "there" {
			t.Errorf("%d writes: the last write has become %q", writes, got)
		}
	}
}

func TestBudgetForLogsBoundsTheBacklogOfAMinority(t *testing.T) {
	const logBytes = 16 << 10
	w := cluster(t, 76, 3, patient, func(c *Config) { c.Store.Budget = NewBudget(c.NodeID, logBytes, 0, actors.NoMetrics) })
	leader, slow := w.leader(), w.followers()[0]
	slow.applyTime = slowApply
	var most uint64
	for range 2000 { // about ten times the budget
		leader.set("k", "v")
		w.run(30 * time.Millisecond)
		most = max(most, slow.status().GetLogBytes())
	}
	if most < logBytes/2 || most > 2*logBytes {
		t.Errorf("the slow follower's log has had %d bytes, and its budget is %d", most, logBytes)
	}
	slow.applyTime = 0
	w.agree(w.nodes...)
}

// Such a replica has no backlog in an idle group, so nothing else shows that it can't serve yet.
func TestStatusShowsAReplicaThatLoadsItsState(t *testing.T) {
	w := cluster(t, 75, 3, patient)
	w.write(1)
	n := w.followers()[0]
	n.crash()
	n.applyTime = 2 * time.Second
	n.start(nil, patient)
	w.run(time.Second)
	if s := n.status(); !s.GetLoading() {
		t.Errorf("while it loads, its status is %v", s)
	}
	n.applyTime = 0
	w.until("the state is loaded", 10*time.Second, func() bool { return !n.status().GetLoading() })
}
