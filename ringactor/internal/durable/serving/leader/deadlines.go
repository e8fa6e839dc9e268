package leader

import (
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/serving/turn"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/messages"
)

// expiredAtOnce limits how many timed-out calls and activities are queued at once for the turn that tells their key.
const expiredAtOnce = 256

// deadlines is the part of the server that queues a job to expire each call or activity that has timed out or is cancelled.
type deadlines struct {
	*shared
	waiting *waiting

	queued map[string]bool // positions of the awaited records whose job is queued or in flight
}

func (d *deadlines) queueDue(ctx actor.Context, nowMs int64) {
	for deadlineMs, position := range messages.Deadlines(d.head.Tx()) {
		if wait := deadlineMs - nowMs; wait > 0 {
			d.wakeIn(ctx, time.Duration(min(wait, renewInterval.Milliseconds()))*time.Millisecond)
			return
		}
		if len(d.queued) == expiredAtOnce {
			return
		}
		if !d.queued[position] {
			d.queued[position] = true
			d.waiting.queueJob(messages.AwaitingKeyAt(position),
				func(b *turn.Batch, r *turn.Request) { b.Work.Expire(r, position) },
				func() { delete(d.queued, position) })
		}
	}
}

func (d *deadlines) endTerm(actor.Context) { clear(d.queued) }
