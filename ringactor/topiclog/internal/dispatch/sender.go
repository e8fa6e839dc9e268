package dispatch

import (
	"math"
	"sync/atomic"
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
	// timers has all queues, by when they need a look. flushing means that a flush is in the mailbox.
	timers   priority.Queue[*queue]
	flushing bool
	alarm    actors.Alarm
	serial   uint64
	// unanswered is the size of the appends in all flights.
	unanswered int
	// fence counts the appends that have ended with unknown outcomes, and rises before their callers return. Requests carry
	// it with the id, so that a leader can refuse such an append if the caller's next one has overtaken it.
	fence atomic.Uint64
	id    uint64
}

type (
	flush struct{}
	tick  struct{}
)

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
			q.ticket.Wake = func() { s.system.Root.Send(s.PID, turn{q.name}) }
			s.queues[m.Name] = q
			s.timers.Push(q)
		}
		q.add(m)
		s.lookSoon(ctx, q)
	case turn:
		if q := s.queues[m.name]; q != nil {
			s.lookSoon(ctx, q)
		}
	case probe:
		s.probe(ctx, m.node)
	case tick, *actor.Started:
		s.alarm.Stop()
		s.flush(ctx)
	case flush:
		s.flush(ctx)
	}
}

// lookSoon lets all appends that are in the mailbox join the next request.
func (s *sender) lookSoon(ctx actor.Context, q *queue) {
	q.wakeAt = 0
	if s.timers.Fix(q); !s.flushing {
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
