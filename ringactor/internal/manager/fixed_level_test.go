package manager

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/actors/membership"
	"github.com/hupe1980/rivven-cluster/internal/featurelevel"
	"github.com/hupe1980/rivven-cluster/internal/messages/nodeview"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
)

func TestTheWayBackEnds(t *testing.T) {
	const older, previous, current = featurelevel.Floor - 1, featurelevel.Floor, featurelevel.Latest
	for name, c := range map[string]struct {
		levels []uint32
		want   uint32
	}{
		"no node":                           {},
		"before the upgrade":                {[]uint32{previous, previous}, 0},
		"before the last node":              {[]uint32{current, previous}, 0},
		"after the last node":               {[]uint32{current, current}, current},
		"an old log that is replayed":       {[]uint32{older, previous}, 0},
		"an older cluster that was stopped": {[]uint32{current, older}, previous},
		"a roll beside a forgotten node":    {[]uint32{current, previous, older}, 0},
		"a later release":                   {[]uint32{current + 1}, current + 1},
	} {
		state := metadata.New().(*metadata.Machine).State()
		for i, level := range c.levels {
			id := uint64(i + 1)
			n := &metadata.Node{NodeId: id, Replica: id, Generation: 1, Address: "n:1", FeatureLevel: level}
			var err error
			if state, _, err = state.Apply(id, metadata.Registration(n)); err != nil {
				t.Fatal(err)
			}
		}
		if got := fixedLevelOf(state); got != c.want {
			t.Errorf("%s: level %d, want %d", name, got, c.want)
		}
	}
}

func TestTheLevelIsFixedByTheLastNodeAndNotByARefusedOne(t *testing.T) {
	w := newWorld(t, 3, Config{})
	w.node(2).tags[TagFeatureLevel] = fmt.Sprint(featurelevel.Floor)
	w.node(3).tags[TagFeatureLevel] = fmt.Sprint(featurelevel.Floor - 1)
	for _, n := range w.nodes {
		n.start()
	}
	var fixed []uint32
	w.node(1).system.EventStream.Subscribe(func(event any) {
		if e, ok := event.(nodeview.LevelFixed); ok {
			fixed = append(fixed, e.Level)
		}
	})
	w.run(time.Second)
	w.elect(w.node(1))
	w.run(time.Second)
	if state := w.node(1).machine.State(); state.Node(2) == nil || state.Node(3) != nil || len(fixed) > 0 {
		t.Fatalf("nodes 2 and 3 are registered as %v and %v, and the fixed levels are %v", state.Node(2), state.Node(3), fixed)
	}
	w.node(2).tags = w.node(1).tags
	w.announce(&membership.Updated{Member: w.node(2).directory(membership.StateAlive)})
	w.run(time.Second)
	if !slices.Equal(fixed, []uint32{featurelevel.Latest}) {
		t.Errorf("the fixed levels are %v", fixed)
	}
}
