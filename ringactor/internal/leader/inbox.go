package leader

import (
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/internal/lowered"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/messages"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/turn"
)

// retriesAtOnce is how many messages of the inbox may wait for a turn at the same time.
const retriesAtOnce = 256

// inbox gives another turn to the messages on which the handler has failed.
type inbox struct {
	*shared
	waiting *waiting

	queued map[uint64]bool // the numbers of those whose job waits or is in flight
}

// queueDue queues the messages whose next attempt is due.
func (x *inbox) queueDue(ctx actor.Context, nowMs int64) {
	for number, dueMs := range messages.Scheduled(x.head.Tx(), messages.InboxLane) {
		if wait := dueMs - nowMs; wait > 0 {
			x.wakeIn(ctx, time.Duration(wait)*time.Millisecond)
			return
		}
		if len(x.queued) == x.p.Low.Int(lowered.RetriesAtOnce, retriesAtOnce) {
			return
		}
		if !x.queued[number] {
			x.queued[number] = true
			x.waiting.queueJob(messages.Get(x.head.Tx(), number).GetKey(),
				func(b *turn.Batch, r *turn.Request) { b.RetryInbox(r, number) },
				func() { delete(x.queued, number) })
		}
	}
}

func (x *inbox) endTerm() { clear(x.queued) }
