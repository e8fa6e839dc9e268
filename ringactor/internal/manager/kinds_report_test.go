package manager

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
)

func fewTags(tags map[string]string) error {
	if len(tags) > 8 {
		return errors.New("too many tags")
	}
	return nil
}

// runsMany makes the node run more kinds from its next start than its tags have room for.
func (n *node) runsMany(count int) {
	for i := len(n.kinds); i < count; i++ {
		n.runs(durableKind(fmt.Sprintf("a%03d", i), 1))
	}
	n.tags = map[string]string{TagFeatureLevel: fmt.Sprint(metadata.FeatureLevel), TagManyKinds: "1"}
	n.checkTags = fewTags
}

func (w *world) wantKinds(count int) {
	w.t.Helper()
	state := w.leader.machine.State()
	for _, n := range w.nodes {
		registered := state.Node(n.id)
		if state.KindCount() != count || len(registered.GetKinds()) != count || len(n.running) != count || registered.GetGeneration() != n.generation {
			w.t.Fatalf("%d kinds exist, and node %d is registered with %d in generation %d and serves %d; want %d in generation %d",
				state.KindCount(), n.id, len(registered.GetKinds()), registered.GetGeneration(), len(n.running), count, n.generation)
		}
	}
}

func TestKindsThatTagsHaveNoRoomFor(t *testing.T) {
	w := newWorld(t, 3, Config{})
	for _, n := range w.nodes {
		n.runsMany(100)
		n.start()
	}
	w.elect(w.node(1))
	w.run(50 * time.Millisecond)
	if count := w.leader.machine.State().KindCount(); count == 0 || count == 100 {
		t.Fatalf("%d kinds exist, want the controller to fail half-way", count)
	}
	w.node(1).crash()
	w.elect(w.node(2))
	w.node(1).start()
	w.run(5 * time.Second)
	w.wantKinds(100)

	w.committed = nil
	w.node(3).crash()
	w.node(3).start()
	w.run(5 * time.Second)
	w.wantKinds(100)
	if len(w.committed) != 1 {
		t.Errorf("a restart has committed %q, want only its registration", w.committed)
	}
	w.leader.system.Root.Stop(w.leader.ring) // it forgets all reports
	w.run(time.Second)
	w.leader.ring = w.leader.spawn(w.leader.props)
	w.run(5 * time.Second)
	w.wantKinds(100)
}
