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
// Until an append has its offsets it can be refused without effect, so overloaded links and disks take only what is still awaited.
type admission struct {
	l      *leader
	ticket schedule.Ticket
	ways   []schedule.Way
	// isWaiting means that the ticket is at the limiter. reviewAt is when to compare the appends with their deadlines again.
	isWaiting bool
	reviewAt  time.Duration
	patience  schedule.Patience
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
	// While disks that it needs are slow, further appends wait here instead of there.
	if bytes := l.writes.uncommittedBytes; bytes >= maxUncommitted || bytes > 0 && !l.feeds.haveMinimumWithin(diskBehind/2) {
		a.leave(0)
		return 0
	}
	room = l.node.limiter.Room(&a.ticket, a.ways, now)
	if room == 0 {
		a.isWaiting = true
		return 0
	}
	a.refuseLate(ctx, min(room, orderBytes), now)
	a.patience.Moved(now)
	return room
}

func (a *admission) leave(used int) {
	if a.isWaiting {
		a.isWaiting = false
		a.l.node.limiter.Leave(&a.ticket, a.ways, used)
	}
}

// advance returns when it has to be called again.
func (a *admission) advance(ctx actor.Context, now time.Duration) time.Duration {
	if len(a.l.writes.queued) > 0 && now >= a.reviewAt {
		a.reviewAt = now + schedule.ReviewPause
		a.refuseLate(ctx, math.MaxInt, now)
	}
	if len(a.l.writes.queued) == 0 {
		a.leave(0)
		return never
	}
	return a.reviewAt
}

// refuseLate refuses those of the first bytes in the queue that have waited for too long. It spares an append that
// may be stored already, of which "busy" wouldn't be true.
func (a *admission) refuseLate(ctx actor.Context, bytes int, now time.Duration) {
	ws := &a.l.writes
	for i := 0; i < len(ws.queued) && bytes > 0; i++ {
		if w := ws.queued[i]; !ws.mayBeRepeat(w) && a.patience.Refuses(w.since, w.deadline, now) {
			ws.answer(ctx, w, a.l.node.busy("the links or the disks of its replicas have been busy for most of its time, so nothing was stored"))
		} else {
			bytes -= w.Batch.WireSize()
		}
	}
	ws.queued = slices.DeleteFunc(ws.queued, isAnswered)
}
