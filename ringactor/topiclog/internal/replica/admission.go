package replica

import (
	"cmp"
	"math"
	"slices"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/internal/logpb"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/internal/schedule"
)

// admission is the part of a leader that lets appends wait until the links to the required followers can carry them soon.
// Until an append has its offsets it can be refused without effect, so an overloaded link carries only what is still awaited.
type admission struct {
	l      *leader
	ticket schedule.Ticket
	ways   []schedule.Way
	// isWaiting means that the ticket is at the gate. reviewAt is when to compare the appends with their deadlines again.
	isWaiting bool
	reviewAt  time.Duration
}

func (a *admission) start(ctx actor.Context, l *leader) {
	root, self := ctx.ActorSystem().Root, ctx.Self()
	a.l = l
	a.ticket = schedule.Ticket{Topic: l.port.Key.TopicID, Wake: func() { root.Send(self, tick{}) }}
}

func deadlineOf(request *logpb.Request, m *logpb.Append, now time.Duration) time.Duration {
	return now + time.Duration(cmp.Or(m.GetTimeoutMs(), request.TimeoutMs, math.MaxUint32))*time.Millisecond
}

// enter returns how many bytes may get their offsets now. Unless that is 0, leave must follow.
func (a *admission) enter(ctx actor.Context) (room int) {
	l, now := a.l, a.l.env.Boot()
	required, _ := l.Required()
	a.ways = a.ways[:0]
	for _, p := range required {
		if p != l.Self() {
			a.ways = append(a.ways, schedule.Way{Node: p.Node, Lane: schedule.Live})
		}
	}
	if l.writes.uncommittedBytes >= maxUncommitted { // it couldn't use a turn
		a.leave(0)
		return 0
	}
	room = l.node.gate.Room(&a.ticket, a.ways, now)
	if room == 0 {
		a.isWaiting = true
		return 0
	}
	a.refuseLate(ctx, min(room, orderBytes), now)
	return room
}

func (a *admission) leave(used int) {
	if a.isWaiting {
		a.isWaiting = false
		a.l.node.gate.Leave(&a.ticket, a.ways, used)
	}
}

// advance returns when it has to be called again.
func (a *admission) advance(ctx actor.Context, now time.Duration) time.Duration {
	if a.isWaiting && now >= a.reviewAt {
		a.reviewAt = now + schedule.ReviewPause
		a.refuseLate(ctx, math.MaxInt, now)
	}
	if len(a.l.writes.queued) == 0 {
		a.leave(0)
	}
	if !a.isWaiting {
		return never
	}
	return a.reviewAt
}

// refuseLate refuses those of the first bytes in the queue that would miss their deadlines. It spares an append that
// may be stored already, of which "busy" wouldn't be true.
func (a *admission) refuseLate(ctx actor.Context, bytes int, now time.Duration) {
	ws, gate := &a.l.writes, a.l.node.gate
	if gate.Delay(a.ticket.Topic, a.ways, 0, now) == 0 {
		return
	}
	ahead := 0
	for _, w := range ws.queued {
		if ahead >= bytes {
			break
		}
		delay := gate.Delay(a.ticket.Topic, a.ways, ahead+w.Batch.WireSize(), now)
		if !ws.mayBeRepeat(w) && a.ticket.Misses(w.since, w.deadline, delay, now) {
			ws.answer(ctx, w, a.l.node.busy("the links to its replicas are too full to carry the events in time, so nothing was stored"))
		} else {
			ahead += w.Batch.WireSize()
		}
	}
	ws.queued = slices.DeleteFunc(ws.queued, isAnswered)
}
