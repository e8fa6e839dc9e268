//go:build long

package scenarios_test

import (
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/testkit"
)

// writersOfPartitions is an app whose actors write to a store outside, which should refuse those with old tokens.
func writersOfPartitions(plan testkit.Plan, isFenced bool) testkit.Scenario {
	return testkit.Scenario{Chaos: plan, Vary: func(_ *rand.Rand, s *testkit.Scenario) {
		type due struct{}
		var w *testkit.World
		tokens := map[uint32]uint64{}
		s.Setup = func(world *testkit.World) { w = world }
		s.Kinds = []ringactor.Kind{ringactor.PerPartition("feed", 6, actor.PropsFromFunc(func(ctx actor.Context) {
			switch ctx.Message().(type) {
			case *actor.Started, *due:
				actors.EnvOf(ctx).After(time.Second, ctx.Self(), &due{})
				id := ringactor.IdentityOf(ctx)
				if isNewest := id.Token >= tokens[id.Partition]; !isFenced || isNewest {
					w.Require("no old actor writes", isNewest, "%+v after token %d", id, tokens[id.Partition])
					tokens[id.Partition] = id.Token
				}
			}
		}))}
	}}
}

func TestOutagesFindAMissingFence(t *testing.T) {
	const defaultSeeds = 3
	if err := testkit.Find(writersOfPartitions(testkit.Thorough, false), defaultSeeds); err == nil || !strings.Contains(err.Error(), "no old actor writes") {
		t.Errorf("without a fence: %v", err)
	}
	testkit.Run(t, writersOfPartitions(testkit.Thorough, true))
}
