package leader

import (
	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/internal/messages/wiping"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/erasures"
)

// reportErasures tells the node if the metadata lack some of the partition's erasures, so that the cluster wipes its
// files. It also runs periodically, which makes up for news that this leader or an earlier leader has lost.
func (s *shared) reportErasures(ctx actor.Context) {
	if !s.serving {
		return
	}
	completed := erasures.TallyOf(s.replica.State().Tx()).GetCompleted()
	if completed == 0 {
		return
	}
	mark := wiping.Mark(s.p.Origin, completed)
	if noted, _ := s.p.Directory().Config(wiping.MarkPrefix + s.name); string(noted) != mark {
		wiping.Tell(ctx, &wiping.News{Group: s.name, Mark: mark})
	}
}
