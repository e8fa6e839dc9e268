package coordinator

import (
	"slices"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/node/internal/locks/coordapi"
)

// renewalTimeout is how long a batch of keep-alives waits for the keeper before it is sent again.
const renewalTimeout = time.Second

// renewals sends this node's keep-alives to the keeper. One batch is in flight at a time, and the
// next one has all that have come meanwhile.
type renewals struct {
	*coordinator
	waiting []*call
	sent    []*call
	busy    bool   // a batch is in flight, or the pause after a failure lasts
	round   uint64 // failures and timers of earlier rounds are ignored
}

func leasesOf(c *call) []uint64 { return c.request.(*KeepAlive).GetLeases() }

func (r *renewals) add(ctx actor.Context, c *call) {
	r.waiting = append(r.waiting, c)
	r.send(ctx)
}

// sendAgain repeats the batch in flight, together with the calls that have come meanwhile.
func (r *renewals) sendAgain(ctx actor.Context) {
	r.round++
	r.waiting, r.sent, r.busy = slices.Concat(r.sent, r.waiting), nil, false
	r.send(ctx)
}

func (r *renewals) send(ctx actor.Context) {
	if r.busy {
		return
	}
	now := r.env.Boot()
	r.waiting = slices.DeleteFunc(r.waiting, func(c *call) bool {
		if now >= c.deadline {
			r.fail(ctx, c, coordapi.Errorf(coordapi.ErrUnavailable, "no leader confirmed the keep-alive within %v", callTimeout))
		}
		return c.finished
	})
	if len(r.waiting) == 0 {
		return
	}
	r.busy = true
	keeper, round := actor.NewPID(r.leader.GetAddress(), Name), r.round
	if r.leads() {
		keeper = ctx.Self()
	}
	if keeper.GetAddress() == "" {
		r.pause(ctx, retries.Max)
		return
	}
	batch, n := &KeepAlive{}, 0
	for ; n < len(r.waiting) && len(batch.Leases)+len(leasesOf(r.waiting[n])) <= coordapi.MaxKeepAlives; n++ {
		batch.Leases = append(batch.Leases, leasesOf(r.waiting[n])...)
	}
	r.sent, r.waiting = r.waiting[:n:n], r.waiting[n:]
	to, message := r.route.To(keeper, batch)
	sent, overdue := r.sent, r.pause(ctx, renewalTimeout)
	r.ask(ctx, to, message, keeperTimeout, func(res any, err error) {
		overdue.Stop()
		kept, err := consensus.Reply[*KeptAlive](res, err)
		succeeded := err == nil && len(kept.GetTtlMs()) == len(batch.Leases)
		if succeeded { // also in an earlier round, because a holder counts from the time at which it has asked
			r.answer(ctx, sent, kept.GetTtlMs())
		}
		switch {
		case round != r.round:
		case succeeded:
			r.sent = nil
			r.sendAgain(ctx)
		default:
			r.pause(ctx, retries.Min)
		}
	})
}

func (r *renewals) pause(ctx actor.Context, d time.Duration) actors.Timer {
	round := r.round
	return r.after(ctx, d, func() {
		if round == r.round {
			r.sendAgain(ctx)
		}
	})
}

func (r *renewals) answer(ctx actor.Context, calls []*call, ttlMs []uint32) {
	for _, c := range calls {
		n := len(leasesOf(c))
		r.reply(ctx, c, ttlMs[:n])
		ttlMs = ttlMs[n:]
	}
}
