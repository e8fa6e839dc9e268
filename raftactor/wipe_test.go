package raftactor

import (
	"strings"
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/internal/backups/logretention"
	"github.com/hupe1980/rivven-cluster/internal/messages/wiping"
)

func (n *node) wipeProgress(index uint64) *wiping.Progress {
	return n.await(&wiping.Replica{Index: index}).(*wiping.Progress)
}

// checkWipe calls between until the replica says that it is done. Nothing before the index may be left then.
func (n *node) checkWipe(index uint64, between func()) {
	t := n.w.t
	t.Helper()
	for polls := 0; !n.wipeProgress(index).Done; polls++ {
		if between(); polls == 20 {
			t.Fatalf("node %d: %s", n.id, n.wipeProgress(index).Waits)
		}
	}
	refs, err := n.files.List("kv")
	if first := n.store.State("kv").FirstIndex; err != nil || first <= index || refs[len(refs)-1].Index < index {
		t.Fatalf("after a wipe up to %d, node %d has the log from %d on and the snapshots %v: %v", index, n.id, first, refs, err)
	}
}

func TestQuiescedReplicasAreWipedWithoutResuming(t *testing.T) {
	w := cluster(t, 701, 3, small, quick)
	w.write(50)
	w.quiesced()
	index := w.leader().status().GetApplied()
	steps, _ := w.traffic()
	for _, n := range w.nodes {
		n.checkWipe(index, func() { w.run(10 * time.Millisecond) })
	}
	if *steps > 0 {
		t.Errorf("the replicas have exchanged %d messages", *steps)
	}
	n := w.followers()[0]
	n.crash()
	n.start(nil, small)
	w.write(1)
	w.agree(w.nodes...)
	if first, second := n.wipeProgress(index), n.wipeProgress(index); first.Done || !second.Done {
		t.Errorf("after a restart the answers are %+v and %+v", first, second)
	}
}

func TestBusyLeaderIsWipedWhileAFollowerIsBehind(t *testing.T) {
	w := cluster(t, 702, 3)
	behind, write := w.followers()[0], func() { w.write(3) }
	w.isolate(behind)
	write()
	index := w.leader().status().GetApplied()
	w.leader().checkWipe(index, write)
	if p := behind.wipeProgress(index); p.Done || !strings.Contains(p.Waits, "has applied") {
		t.Fatalf("the follower answers %+v", p)
	}
	w.heal()
	w.agree(w.nodes...)
	behind.checkWipe(index, write)
}

func TestWipeWaitsOnlyForABackupThatIsReadingTheLog(t *testing.T) {
	w, logs := cluster(t, 703, 1), logretention.New(true)
	n := w.leader()
	n.crash()
	n.start(nil, func(*Config) { n.sys.Extensions.Register(logs) })
	w.write(3)
	index, release := n.status().GetApplied(), logs.Keep("kv")
	for range 5 {
		n.wipeProgress(index)
		w.write(1)
	}
	if first := n.store.State("kv").FirstIndex; first > index {
		t.Fatalf("the log begins at %d while a backup reads it", first)
	}
	release()
	n.checkWipe(index, func() { w.write(1) })
}
