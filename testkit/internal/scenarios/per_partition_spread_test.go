//go:build long

package scenarios_test

import (
	"slices"
	"testing"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/testkit"
)

// expectSpread lets the actors settle, and compares how many each node runs.
func (s *partitionRuns) expectSpread(want ...int) {
	s.world.Await("all actors start", 30*time.Second, s.allRun)
	s.world.RunFor(30 * time.Second)
	counts := make([]int, len(want))
	for _, run := range s.latest {
		counts[run.node.ID()-1]++
	}
	s.world.Require("per partition: each node runs its share", slices.Equal(counts, want), "got %v, want %v", counts, want)
}

func TestScenarioPerPartitionFollowsWeights(t *testing.T) {
	s := &partitionRuns{}
	kind := ringactor.PerPartition("feed", 12, s.props())
	scenario := testkit.Scenario{Kinds: []ringactor.Kind{kind}, Configure: func(id int, cfg *node.Config) {
		cfg.Raft.Profile = ""
		if id == 1 {
			cfg.Tags = map[string]string{ringactor.TagWeight: "2"}
		}
	}}
	play(t, scenario, func(w *testkit.World) {
		*s = partitionRuns{t: t, world: w, kind: kind, latest: map[uint32]*partitionRun{}}
		s.expectSpread(6, 3, 3)
	})
}

// The other kind's name sorts first, so its replicas may reach the new node first. They must not count as its share.
func TestScenarioPerPartitionAfterAJoinBesideAnotherKind(t *testing.T) {
	s := &partitionRuns{}
	kind := ringactor.PerPartition("feed", 12, s.props())
	other := ringactor.Actors("account", actor.PropsFromFunc(func(actor.Context) {}))
	scenario := testkit.Scenario{
		Kinds:     []ringactor.Kind{other, kind},
		Configure: func(_ int, cfg *node.Config) { cfg.Raft.Profile = "" },
	}
	play(t, scenario, func(w *testkit.World) {
		*s = partitionRuns{t: t, world: w, kind: kind, latest: map[uint32]*partitionRun{}}
		s.expectSpread(4, 4, 4)
		w.AddNode().Restart()
		s.expectSpread(3, 3, 3, 3)
	})
}
