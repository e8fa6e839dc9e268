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

var errLinkFull = fmt.Errorf("%w: the link to its leader has been full for most of its time, so the events weren't sent", partition.ErrBusy)

// turn tells the sender that a partition may use the link to its leader.
type turn struct {
	quiet
	name Name
}

// admission is a queue's place in line at the limiter, which holds appends back while the link to the leader is full. They
// wait there unsent, so a caller who gives up before the first attempt knows that nothing was stored.
type admission struct {
	ticket schedule.Ticket
	// ways is empty if the requests don't take the link to the leader.
	ways []schedule.Way
	// isAtLimiter means that the limiter has refused room, and that leave hasn't been called since.
	isAtLimiter bool
	// heldSince is since when the limiter has given no room.
	heldSince time.Duration
	patience  schedule.Patience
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
	room = q.limiter.Room(&q.ticket, q.ways, now)
	if room == 0 && !q.isAtLimiter {
		q.isAtLimiter, q.heldSince = true, now
	}
	if room == 0 && now-q.heldSince >= watchInterval {
		q.probeSoon(leader)
	}
	if q.isAtLimiter {
		q.refuseLate(ctx, now)
	}
	if room > 0 {
		q.patience.Moved(now)
	}
	return room
}

func (q *queue) leave(used int) {
	if q.isAtLimiter {
		q.isAtLimiter = false
		q.limiter.Leave(&q.ticket, q.ways, used)
	}
}

// refuseLate refuses the appends that have waited for too long, unless the link is silent rather than full. A producer
// just waits, and so does an append whose outcome is in doubt.
func (q *queue) refuseLate(ctx actor.Context, now time.Duration) {
	if link, _ := q.limiter.State(q.ways[0], q.ticket.Topic); link.Silence(now) > schedule.SilentAfter {
		return
	}
	q.sweep(ctx, func(a *Append) error {
		if a.OnlyCall || a.doubtEpoch != 0 || !q.patience.Refuses(a.since, a.Deadline, now) {
			return nil
		}
		q.Meters().Refusals.Add(1)
		return errLinkFull
	})
}
