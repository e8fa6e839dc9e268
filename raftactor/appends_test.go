package raftactor

import (
	"slices"
	"strings"
	"testing"
	"time"

	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/raftactor/internal/budget"
	"github.com/hupe1980/rivven-cluster/raftactor/logstore"
	"github.com/hupe1980/rivven-cluster/raftactor/wire"
)

// watchSteps calls f for each Raft message that is sent.
func (w *world) watchSteps(f func(from, to int, m *raftpb.Message)) {
	w.filter = func(from, to int, m proto.Message) bool {
		if s, ok := m.(*wire.Step); ok {
			for _, r := range s.GetMessages() {
				f(from, to, r)
			}
		}
		return true
	}
}

// lacksSnapshot returns a cluster with an isolated follower that needs a snapshot.
func lacksSnapshot(t *testing.T, seed uint64) (*world, *node) {
	w := cluster(t, seed, 3, small)
	lag := w.followers()[0]
	w.isolate(lag)
	w.write(100)
	w.run(time.Second)
	return w, lag
}

// The leader repeats its probe with each heartbeat until the snapshot is installed.
func TestProbesDoNotPileUpWhileASnapshotIsInstalled(t *testing.T) {
	w, lag := lacksSnapshot(t, 92)
	sent, probes, entries := false, 0, 0
	w.watchSteps(func(_, to int, m *raftpb.Message) {
		switch {
		case to != lag.id:
		case m.GetType() == raftpb.MsgSnap:
			sent, lag.store.delay = true, time.Second
		case m.GetType() == raftpb.MsgApp && sent:
			probes, entries = probes+1, max(entries, len(m.GetEntries()))
		}
	})
	w.heal()
	w.until("the snapshot", 5*time.Second, func() bool { return sent })
	w.write(5)
	w.run(time.Second / 2)
	if dropped := lag.metrics.of("messages_dropped_total"); probes < 3 || entries != 1 || int(dropped) < probes-1 {
		t.Errorf("%d probes had up to %d entries, and %v were dropped; want one entry, and all dropped", probes, entries, dropped)
	}
	lag.store.delay = 0
	w.until("the follower to catch up", 5*time.Second, func() bool { return lag.status().GetApplied() >= 105 })
	w.agree(w.nodes...)
}

func TestRepeatedProbesDoNotFillASlowLink(t *testing.T) {
	const values = 50
	w := cluster(t, 95, 3)
	lag := w.followers()[0]
	w.isolate(lag)
	w.write(values)
	var probes []int
	w.watchSteps(func(_, to int, m *raftpb.Message) {
		if to == lag.id && len(m.GetEntries()) > 0 {
			probes = append(probes, len(m.GetEntries()))
		}
	})
	w.delay = func(_, to int, m proto.Message) time.Duration {
		if s, ok := m.(*wire.Step); ok && to == lag.id && len(probes) == 1 && len(s.GetMessages()[0].GetEntries()) > 0 {
			return time.Second
		}
		return 0
	}
	w.heal()
	w.until("the follower to catch up", 5*time.Second, func() bool { return lag.status().GetApplied() > values })
	if len(probes) < 5 || probes[0] < values || slices.Max(probes[2:]) != 1 {
		t.Errorf("the probes have %v entries, want at most two whole ones, and then one each", probes)
	}
	w.agree(w.nodes...)
}

// A rejection would make the leader send the whole snapshot again.
func TestProbeIsNotRejectedWhileASnapshotIsVerified(t *testing.T) {
	w, lag := lacksSnapshot(t, 93)
	var step *wire.Step
	w.filter = func(_, _ int, m proto.Message) bool {
		if s, ok := m.(*wire.Step); ok && len(s.GetMessages()) > 0 && s.GetMessages()[0].GetType() == raftpb.MsgSnap {
			step = proto.CloneOf(s)
		}
		return step == nil
	}
	leader := w.leader()
	w.heal()
	w.until("the snapshot", 5*time.Second, func() bool { return step != nil })
	snap := step.GetMessages()[0]
	at := snap.GetSnapshot().GetMetadata()
	step.Messages = append(step.Messages, &raftpb.Message{
		Type: raftpb.MsgApp.Enum(), From: snap.From, To: snap.To, Term: snap.Term,
		Index: at.Index, LogTerm: at.Term, Commit: at.Index,
	})
	w.watchSteps(func(from, _ int, m *raftpb.Message) {
		if from == lag.id && m.GetReject() {
			t.Errorf("the follower rejects the probe: %v", m)
		}
	})
	lag.arrive(leader, actors.Append, lag.group.GetId(), step, nil)
	w.until("the follower to catch up", 5*time.Second, func() bool { return lag.status().GetApplied() >= 100 })
	w.agree(w.nodes...)
}

func TestAppendsInMemoryAreLimitedForTheNode(t *testing.T) {
	const values, size, inflight = 100, 10 << 10, 256 << 10
	for _, test := range []struct {
		name        string
		others      uint64 // bytes that other groups of the node hold
		least, most int    // values in the largest write
	}{
		{"alone", 0, inflight / size / 2, inflight/size + 2},
		{"beside others", 2*inflight - 4*size, 1, 5},
		{"beyond the limit", 4 * inflight, 1, 1},
	} {
		t.Run(test.name, func(t *testing.T) {
			w := cluster(t, 94, 3, func(c *Config) {
				c.MaxSizePerMsg, c.MaxInflightBytes = size, inflight
				c.Store.Budget = NewBudget(c.NodeID, 0, 0, actors.NoMetrics)
			})
			lag := w.followers()[0]
			other := budget.LedgerOf(lag.cfg.Store.Budget).Open(func() {})
			other.Received(test.others)
			w.isolate(lag)
			for range values {
				w.leader().set("k", strings.Repeat("v", size))
			}
			largest := 0
			lag.store.delay = 10 * time.Millisecond
			lag.store.hook = func(batch []logstore.GroupWrite) {
				entries := 0
				for _, write := range batch {
					entries += len(write.Entries)
				}
				largest = max(largest, entries)
			}
			w.heal()
			w.until("the follower to catch up", time.Minute, func() bool { return lag.status().GetApplied() > values })
			w.agree(w.nodes...)
			if largest < test.least || largest > test.most {
				t.Errorf("the largest write has %d values, want %d to %d", largest, test.least, test.most)
			}
			other.Stored(test.others)
			if other.Received(1); !other.MayReceive(2) {
				t.Error("appends that are durable still count")
			}
		})
	}
}
