package dispatch

import (
	"fmt"
	"math"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/internal/schedule"
)

// While less than directBytes are unanswered, requests skip the exchange. That is less than a link's first window.
const directBytes = 96 << 10

var errLinkFull = fmt.Errorf("%w: the link to its leader is too full to carry the events in time, so they weren't sent", partition.ErrBusy)

// turn tells the sender that a partition may use the link to its leader.
type turn struct {
	quiet
	name Name
}

// admission is a queue's place at the gate. Appends wait there unsent, so their callers can still leave without doubt.
type admission struct {
	ticket schedule.Ticket
	// ways is empty if the requests don't take the link to the leader.
	ways     []schedule.Way
	isAtGate bool
	// heldSince is since when the gate has given no room. reviewAt is when to compare the appends with their deadlines again.
	heldSince, reviewAt time.Duration
}

// enter returns how many bytes may be sent now. Unless that is 0, leave must follow.
func (q *queue) enter(ctx actor.Context, r Route, now time.Duration) (room int) {
	leader := r.Record.Leader
	if leader == r.Table.Node || len(q.relays(r, leader)) > 0 {
		q.leave(0)
		q.ways = nil
		return math.MaxInt
	}
	if q.ticket.Topic != r.Key.TopicID {
		q.leave(0)
		q.ticket.Topic = r.Key.TopicID
	}
	q.ways = append(q.ways[:0], schedule.Way{Node: leader, Lane: schedule.Calls})
	room = q.gate.Room(&q.ticket, q.ways, now)
	if room == 0 && !q.isAtGate {
		q.isAtGate, q.heldSince = true, now
	}
	if room == 0 && now-q.heldSince >= watchInterval {
		q.doubt(leader)
	}
	if now >= q.reviewAt {
		q.reviewAt = now + schedule.ReviewPause
		q.refuseLate(ctx, math.MaxInt, now)
	} else if room > 0 {
		q.refuseLate(ctx, room, now)
	}
	return room
}

func (q *queue) leave(used int) {
	if q.isAtGate {
		q.isAtGate = false
		q.gate.Leave(&q.ticket, q.ways, used)
	}
}

func (q *queue) delay(bytes int, now time.Duration) time.Duration {
	return q.gate.Delay(q.ticket.Topic, q.ways, bytes, now)
}

// refuseLate refuses those of the first waiting bytes that would miss their deadlines, if the way on to the followers is
// as slow as this one. A producer just waits, and so does an append whose outcome is in doubt.
func (q *queue) refuseLate(ctx actor.Context, bytes int, now time.Duration) {
	if q.delay(0, now) == 0 {
		return
	}
	ahead := 0
	q.sweep(ctx, func(a *Append) error {
		size := a.Batch.WireSize()
		mayRefuse := ahead < bytes && !a.OnlyCall && a.doubtEpoch == 0
		if mayRefuse && q.ticket.Misses(a.since, a.Deadline, q.delay(ahead+size, now)+q.delay(size, now), now) {
			q.Meters().Refusals.Add(1)
			return errLinkFull
		}
		ahead += size
		return nil
	})
}
