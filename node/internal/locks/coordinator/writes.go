package coordinator

import (
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/internal/pacing/loadshedding"
	"github.com/hupe1980/rivven-cluster/node/internal/locks/coordapi"
)

// writeKeys keeps a write of keys waiting while the group is slow to answer. A proposal can't be taken
// back, but a write that waits here can be refused without an effect. Leases, locks and the cluster's own
// commands don't wait here, so they find only a short queue in the group.
func (a *coordinator) writeKeys(ctx actor.Context, c *call, w write) {
	arrived, succeeded := a.env.Boot(), false
	ticket := &loadshedding.Ticket{Timeout: c.timeout, Decide: func(admitted bool) {
		switch now := a.env.Boot(); {
		case a.stopped:
		case !admitted || now >= c.deadline:
			a.metrics.busy.Add(1)
			a.fail(ctx, c, coordapi.Errorf(coordapi.ErrUnavailable, "the write has waited for others for %v, and had no effect: try again later", (now-arrived).Round(time.Millisecond)))
		default:
			a.requests.write(ctx, c, w, func(m *consensus.Proposed) {
				succeeded = true
				a.reply(ctx, c, m)
			})
		}
	}}
	c.withdraw = func() { a.writes.Leave(ticket, succeeded, a.env.Boot()) }
	a.writes.Enter(ticket, arrived)
}
