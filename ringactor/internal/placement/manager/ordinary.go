package manager

import (
	"maps"
	"slices"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/serving/limiter"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/serving/ordinary"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
	"github.com/hupe1980/rivven-cluster/ringactor/router"
)

// openOrdinary returns the [Kind.Open] function for a kind of ordinary actors, whose state is only in memory.
func openOrdinary(k Kind, cfg Config) func(partition.Group) Replica {
	host := ordinary.NewHost(k.Ordinary, k.Type == metadata.KindSingleton, cfg.ClusterID, cfg.Meta)
	return func(g partition.Group) Replica { return Replica{Machine: ordinary.NewMachine, Server: host.Server(g)} }
}

// retire stops the ordinary actors of this node and hands their partitions over. Then it answers the [router.Drain].
// The actors that enforce limits keep running, because the activities that the draining node waits for need them.
func (g *kindGroups) retire(ctx actor.Context) {
	sender, waiting := ctx.Sender(), 1
	done := func(any, error) {
		if waiting--; waiting == 0 && sender != nil {
			ctx.Send(sender, &router.Drain{})
		}
	}
	for _, group := range slices.Sorted(maps.Keys(g.servers)) {
		if id, _ := partition.ParseGroup(group); g.servers[group].ordinary && id.Kind != limiter.Kind {
			waiting++
			actors.Ask(ctx, g.servers[group].pid, &ordinary.Retire{}, ordinary.RetireTimeout, done)
		}
	}
	done(nil, nil)
}
