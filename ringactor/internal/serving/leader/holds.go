package leader

import (
	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/replication/replica"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/state/holds"
)

// proposeHold proposes the hold of a backup between two entries, and passes the group's answer on.
//
// A hold that reaches the group in any other way voids the entries in flight, and with them the copy of
// a split, which has passed them to the child already. Here the head gets the hold at the same place as
// the log, so the following entries build on it and nothing is lost. If the hold doesn't get there, they
// are refused like all entries with a wrong base.
func (p *pipeline) proposeHold(ctx actor.Context, m *holds.Hold) {
	sender, resets, inHead := ctx.Sender(), p.resets, p.serving && replica.Check(m) == nil
	if inHead {
		p.head, _ = p.head.ApplyHold(m)
		p.holdsInFlight++
		p.splits.yieldToHold()
	}
	p.ask(ctx, p.group, consensus.NewPropose(m), proposeTimeout, func(res any, err error) {
		if err == nil && sender != nil {
			actors.Send(actors.Default, ctx, sender, res)
		}
		if !inHead || resets != p.resets {
			return
		}
		p.holdsInFlight--
		if _, err := consensus.Reply[*consensus.Proposed](res, err); err != nil {
			p.restart(ctx, err, retryDelay)
			return
		}
		p.advance(ctx)
	})
}
