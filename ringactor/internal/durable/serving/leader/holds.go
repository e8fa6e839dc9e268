package leader

import (
	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/replication/replica"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/backupholds"
)

// proposeHold proposes the hold of a backup between two entries, and passes the group's answer on.
//
// A hold that reaches the group in any other way invalidates the entries in flight. That also restarts a running
// split, whose new partition has already received them. Here the hold is applied to the leader's working state at the
// same place as in the log, so later entries build on it. If the hold isn't committed, they are refused like all
// entries with a wrong base.
func (p *pipeline) proposeHold(ctx actor.Context, m *backupholds.Hold) {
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
