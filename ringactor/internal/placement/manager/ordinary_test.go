package manager

import (
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/actors/membership"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
)

// An older node would refuse the kind and diverge. Other kinds don't wait behind it.
func TestOrdinaryKindWaitsForTheFeatureLevel(t *testing.T) {
	rooms := Kind{Name: "a", Type: metadata.KindActors, Partitions: 1, ReplicationFactor: 1}
	w := newWorld(t, 3, Config{Kinds: []Kind{rooms, durableKind("b", 1)}})
	old := w.node(3)
	old.tags[TagFeatureLevel] = "2"
	for _, n := range w.nodes {
		n.start()
	}
	w.run(10 * time.Millisecond)
	w.elect(w.node(1))
	w.run(20 * time.Second)
	if state := w.node(1).machine.State(); state.Kind("a") != nil || state.Kind("b") == nil {
		t.Errorf("with an older node there are %v and %v", state.Kind("a"), state.Kind("b"))
	}
	old.tags = w.node(1).tags
	w.announce(&membership.Updated{Member: old.directory(membership.StateAlive)})
	w.run(2 * time.Second)
	if w.node(1).machine.State().Kind("a") == nil {
		t.Error("the kind is not created after the upgrade")
	}
}
