package leader

import (
	"cmp"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/internal/testhooks/lowered"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/serving/turn"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/messages"
)

const (
	// retriesAtOnce is how many messages of the inbox may wait for a turn at the same time.
	retriesAtOnce = 256
	// admittedAtOnce limits how many messages that have waited for room are queued at once. It is small, because a few
	// of them may fill the queues again.
	admittedAtOnce = 16
	// roomCheckEvery is how often a leader checks whether other partitions have freed space in the node's budget for queues.
	roomCheckEvery = 250 * time.Millisecond
	// roomPatience is how long the node's queues may stay full before the inbox messages that wait for space are given up.
	roomPatience = 10 * time.Minute
)

// inbox gives another turn to the messages on which the handler has failed, or that have waited for room.
type inbox struct {
	*shared
	waiting *waiting
	room    *room

	queued map[uint64]bool // numbers of the messages whose job is queued or in flight
	// fullSince is the time of Env.Boot since which messages have waited in vain for room, or 0.
	fullSince time.Duration
}

// queueDue queues the messages whose next attempt is due.
func (x *inbox) queueDue(ctx actor.Context, nowMs int64) {
	x.queueForRoom(ctx, nowMs)
	for number, dueMs := range messages.Scheduled(x.head.Tx(), messages.InboxLane) {
		if wait := dueMs - nowMs; wait > 0 {
			x.wakeIn(ctx, time.Duration(wait)*time.Millisecond)
			return
		}
		if len(x.queued) >= x.p.Low.Int(lowered.RetriesAtOnce, retriesAtOnce) {
			return
		}
		x.queue(number, retryMessage)
	}
}

// queueForRoom queues the oldest inbox messages that wait for space in the node's queues: for another turn if there is
// space now, or to be given up after roomPatience.
func (x *inbox) queueForRoom(ctx actor.Context, nowMs int64) {
	fullSince, left := x.fullSince, admittedAtOnce
	x.fullSince = 0
	for number, sinceMs := range messages.Scheduled(x.head.Tx(), messages.RoomLane) {
		// Giving up a message frees a little room. That must not let the other messages of an endless fan-out go on.
		hopeless := fullSince != 0 && x.env.Boot()-fullSince >= roomPatience && nowMs-sinceMs >= roomPatience.Milliseconds()
		if hopeless || x.room.judge().IsFull() {
			x.fullSince = cmp.Or(fullSince, x.env.Boot())
		}
		switch {
		case left == 0:
			return
		case hopeless:
			x.queue(number, giveUpMessage)
		case x.room.judge().AdmitsAll():
			x.queue(number, retryMessage)
		default:
			x.wakeIn(ctx, roomCheckEvery)
			return
		}
		left--
	}
}

func retryMessage(b *turn.Batch, r *turn.Request, number uint64) { b.Inbox.RetryInbox(r, number) }

func giveUpMessage(b *turn.Batch, r *turn.Request, number uint64) { b.Inbox.GiveUpWaiting(r, number) }

func (x *inbox) queue(number uint64, job func(*turn.Batch, *turn.Request, uint64)) {
	if x.queued[number] {
		return
	}
	x.queued[number] = true
	x.waiting.queueJob(messages.Get(x.head.Tx(), number).GetKey(),
		func(b *turn.Batch, r *turn.Request) { job(b, r, number) },
		func() { delete(x.queued, number) })
}

// fullFor returns how long inbox messages have been waiting because the node's queues are full.
func (x *inbox) fullFor() time.Duration {
	if x.fullSince == 0 {
		return 0
	}
	return x.env.Boot() - x.fullSince
}

func (x *inbox) endTerm(actor.Context) {
	clear(x.queued)
	x.fullSince = 0
}
