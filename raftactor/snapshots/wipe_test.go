package snapshots

import (
	"slices"
	"testing"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/internal/disk/logbase"
	"github.com/hupe1980/rivven-cluster/internal/messages/wiping"
)

func (h *testHost) isWiped(pid *actor.PID, index uint64) bool {
	asker := h.Probe()
	asker.Request(pid, &Wipe{Group: "meta", Index: index})
	h.Settle()
	return asker.Take()[0].(*wiping.Progress).Done
}

func TestWipeRemovesEarlierSnapshotsEvenIfDamaged(t *testing.T) {
	p := newPruner(t)
	p.damage(putSnapshot(t, p.files, testRef("meta", 10), testData(100)))
	putSnapshot(t, p.files, testRef("meta", 11), testData(100))
	putSnapshot(t, p.files, testRef("meta", 12), testData(100))
	p.start()
	if done := p.isWiped(p.pid, 12); !done || !slices.Equal(p.left("meta"), []uint64{12}) {
		t.Errorf("done: %v, left: %v", done, p.left("meta"))
	}
}

func TestWipeWaitsForTheTransferOfAnEarlierSnapshot(t *testing.T) {
	net := newTestNetwork(t, Config{}, "a", "b")
	a, b := net.nodes["a"], net.nodes["b"]
	net.onWire = func(_, _ string, m proto.Message) proto.Message {
		if _, isChunk := m.(*logbase.Chunk); isChunk {
			return nil
		}
		return m
	}
	a.sendTo("b", a.save(t, 10, testData(100)), 1)
	net.Settle()
	if a.isWiped(a.pid, 11) || b.isWiped(b.pid, 11) {
		t.Fatal("a wipe has ended during the transfer")
	}
	b.probe.Request(b.pid, &Remove{Group: "meta"})
	if net.Settle(); !b.isWiped(b.pid, 11) {
		t.Error("a removed group still receives its snapshot")
	}
	if net.advance(time.Minute); !a.isWiped(a.pid, 11) {
		t.Error("the wipe waits for a transfer that has stalled")
	}
}
