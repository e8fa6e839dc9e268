package dispatch

import (
	"math"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/internal/pacing/priority"
)

const never = time.Duration(math.MaxInt64)

// sender is the dispatcher's actor. It keeps its state when it is restarted, because callers are waiting.
type sender struct {
	*Dispatcher
	queues map[Name]*queue
	// timers has all queues, by when they next need attention. flushing means that a flush is in the mailbox.
	timers   priority.Queue[*queue]
	flushing bool
	alarm    actors.Alarm
	// serial numbers the appends in order of arrival.
	serial uint64
	// unanswered is the size of the appends in all flights.
	unanswered int
}

type (
	flush struct{ quiet }
	tick  struct{ quiet }
)

// quiet marks a message that may arrive after the actor has stopped with its node.
type quiet struct{}

// IgnoreDeadLetterLogging keeps the message out of protoactor's log.
func (quiet) IgnoreDeadLetterLogging() {}

// Receive handles one message.
func (s *sender) Receive(ctx actor.Context) {
	switch m := ctx.Message().(type) {
	case *Append:
		s.serial++
		m.caller, m.serial = ctx.Sender(), s.serial
		m.fence = &s.fence
		m.since = s.Env.Boot()
		q := s.queues[m.Name]
		if q == nil {
			q = &queue{sender: s, name: m.Name}
			q.ticket.Wake = func() { s.system.Root.Send(s.PID, turn{name: q.name}) }
			s.queues[m.Name] = q
			s.timers.Push(q)
		}
		q.add(m)
		s.advanceSoon(ctx, q)
	case turn:
		if q := s.queues[m.name]; q != nil {
			s.advanceSoon(ctx, q)
		}
	case probe:
		s.probe(ctx, m.node)
	case *actor.Started:
		s.links.forget() // the answers to an earlier node's probes will never arrive
		s.alarm.Stop()
		s.flush(ctx)
	case *actor.Stopping:
		s.stop(ctx)
	case tick:
		s.alarm.Stop()
		s.flush(ctx)
	case flush:
		s.flush(ctx)
	}
}

// stop answers all callers. The appends that are still in the mailbox become dead letters, which tell their callers too.
func (s *sender) stop(ctx actor.Context) {
	s.alarm.Stop()
	for s.timers.Len() > 0 {
		q := s.timers.First()
		s.timers.Remove(q)
		q.abandon(ctx)
	}
}

// advanceSoon makes a queue due, and sends the actor a flush. That message comes after the appends that are already in the
// mailbox, so they can all join the next request.
func (s *sender) advanceSoon(ctx actor.Context, q *queue) {
	q.wakeAt = 0
	s.timers.Fix(q)
	if !s.flushing {
		s.flushing = true
		ctx.Send(ctx.Self(), flush{})
	}
}

func (s *sender) flush(ctx actor.Context) {
	s.flushing = false
	for now := s.Env.Boot(); s.timers.Len() > 0; {
		q := s.timers.First()
		if q.wakeAt > now {
			if q.wakeAt != never {
				s.alarm.Set(ctx, q.wakeAt, tick{})
			}
			return
		}
		if q.isIdle() && now >= q.endAt+endLife {
			s.timers.Remove(q)
			delete(s.queues, q.name)
			continue
		}
		q.wakeAt = max(q.advance(ctx, now), now+1)
		s.timers.Fix(q)
	}
}
