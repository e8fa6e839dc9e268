package topichost

import (
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
	"github.com/hupe1980/rivven-cluster/ringactor/topic"
	"github.com/hupe1980/rivven-cluster/testkit/world"
)

const (
	testEpoch = 7
	testLag   = 4 * time.Second
)

func peer(node uint64) topic.Peer { return topic.Peer{Node: node, ID: topic.ID(10 * node)} }

func at(offset uint64) topic.Position { return topic.Position{Epoch: testEpoch, Offset: offset} }

// leading returns the link of node 1, which leads a partition on three nodes with the minimum 2.
func leading(t *testing.T, isr ...uint64) (*link, *topic.Watermark) {
	w := world.New(world.Config{Seed: 1})
	t.Cleanup(w.Close)
	sys := w.NewHost().Boot()
	l := &link{host: topic.Host{Node: 1}, sys: sys, owner: sys.NewLocalPID("host"), said: statement{id: peer(1).ID}}
	l.show(10, isr...)
	return l, topic.NewWatermark(l, testEpoch, testLag)
}

func (l *link) show(partitionEpoch uint64, isr ...uint64) {
	l.showWith(func(*metadata.Partition) {}, partitionEpoch, isr...)
}

func (l *link) showWith(change func(*metadata.Partition), partitionEpoch uint64, isr ...uint64) {
	v := view{
		topic: &metadata.Topic{MinIsr: 2}, nodes: &nodeList{}, counts: true,
		partition: &metadata.Partition{Leader: 1, LeaderEpoch: testEpoch, PartitionEpoch: partitionEpoch, Isr: isr},
	}
	for id := uint64(1); id <= 3; id++ {
		*v.nodes = append(*v.nodes, &metadata.Node{NodeId: id, Generation: 1, State: metadata.NodeAlive})
		v.partition.Copies = append(v.partition.Copies, &metadata.Copy{NodeId: id, Id: uint64(peer(id).ID), Generation: 1})
	}
	change(v.partition)
	l.next.Store(&v)
	l.take()
}

func expectPeers(t *testing.T, what string, got []topic.Peer, want ...uint64) {
	t.Helper()
	if !slices.EqualFunc(got, want, func(p topic.Peer, node uint64) bool { return p == peer(node) }) {
		t.Errorf("%s: %v, want the nodes %v", what, got, want)
	}
}

func TestProposedFollowerIsRequiredUntilAHigherEpochExcludesIt(t *testing.T) {
	l, _ := leading(t, 1, 2)
	l.CaughtUp(peer(3))
	l.show(11, 1, 2)
	expectPeers(t, "proposed again after it was overtaken", l.said.inSync, 1, 2, 3)
	l.Lagging(peer(3))
	l.show(11, 1, 2)
	expectPeers(t, "required at the same epoch", l.term.required, 1, 2, 3)
	expectPeers(t, "proposed to raise the epoch", l.said.inSync, 1, 2)
	l.show(12, 1, 2)
	expectPeers(t, "required at a higher epoch", l.term.required, 1, 2)
	l.Lagging(peer(2))
	expectPeers(t, "proposed at the minimum", l.said.inSync)
}

func TestStaleReportChangesNothing(t *testing.T) {
	l, _ := leading(t, 1, 2)
	errs := []error{l.CaughtUp(topic.Peer{Node: 3, ID: 99}), l.CaughtUp(peer(9)), l.Lagging(peer(1))}
	expectPeers(t, "required", l.term.required, 1, 2)
	l.Resigned()
	for i, err := range append(errs, l.CaughtUp(peer(3))) {
		if !errors.Is(err, topic.ErrStale) || l.said.inSync != nil {
			t.Errorf("report %d: %v, proposing %v", i, err, l.said.inSync)
		}
	}
}

func TestWatermarkCountsOnlyTheLeadersEpochAndACommittedMinimum(t *testing.T) {
	l, w := leading(t, 1)
	w.Synced(peer(1), at(50))
	w.Synced(peer(2), topic.Position{Epoch: testEpoch - 1, Offset: 60})
	w.Advance(0)
	expectPeers(t, "required before the follower has truncated", l.term.required, 1)
	w.Synced(peer(2), at(40))
	if _, known := w.Advance(0); known {
		t.Error("a proposed follower counts towards the minimum")
	}
	l.show(11, 1, 2)
	if high, known := w.Advance(0); high != 40 || !known {
		t.Errorf("the watermark is %d, %v, want 40", high, known)
	}
}

func TestDistantFollowerJoinsUnderSteadyLoadAndLeavesWhenItStops(t *testing.T) {
	l, w := leading(t, 1, 2)
	offset := uint64(10)
	run := func(d time.Duration, follows bool) {
		const step = 20 * time.Millisecond
		for range d / step {
			offset++
			w.Synced(peer(1), at(offset))
			w.Synced(peer(2), at(offset))
			if follows {
				w.Synced(peer(3), at(offset-5))
			}
			w.Advance(time.Duration(offset) * step)
		}
	}
	run(time.Second, false)
	run(2*testLag, true)
	expectPeers(t, "proposed", l.said.inSync, 1, 2, 3)
	l.show(11, 1, 2, 3)
	run(testLag/2, false)
	expectPeers(t, "proposed after a short pause", l.said.inSync)
	run(testLag, false)
	expectPeers(t, "proposed after a long pause", l.said.inSync, 1, 2)
}

func TestReopenedFollowerMustSayAgainWhatItHas(t *testing.T) {
	l, w := leading(t, 1, 2)
	w.Synced(peer(1), at(50))
	w.Synced(peer(2), at(50))
	w.Advance(0)
	l.showWith(func(p *metadata.Partition) { p.Unconfirmed, p.Copies[1].Sequence = []uint64{2}, 1 }, 11, 1, 2)
	w.Advance(0)
	w.Synced(peer(2), at(45))
	w.Advance(0)
	expectPeers(t, "proposed with a shorter log", l.said.inSync)
	if _, ok := l.Required(); ok {
		t.Error("writes may be acknowledged without a member of the in-sync set")
	}
	w.Synced(peer(2), at(50))
	w.Advance(0)
	expectPeers(t, "proposed once it has caught up", l.said.inSync, 1, 2)
}

func TestWatermarkForgetsWhatAClosedFollowerHasSaid(t *testing.T) {
	l, w := leading(t, 1, 2)
	l.showWith(func(p *metadata.Partition) { p.Copies[2].Closed = true }, 11, 1, 2)
	for node := uint64(1); node <= 3; node++ {
		w.Synced(peer(node), at(50))
	}
	w.Advance(0)
	l.show(12, 1, 2)
	w.Advance(0)
	expectPeers(t, "proposed from what its previous actor said", l.said.inSync)
}
