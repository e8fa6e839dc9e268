package replica

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/internal/pacing/priority"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/internal/logpb"
)

const (
	// A node reads its logs at the pace of the states' scrub: 10 MB/s, ten minutes after opening them and then once a day.
	firstScrub, scrubInterval = 10 * time.Minute, 24 * time.Hour
	scrubBytes, scrubPause    = 500_000, 50 * time.Millisecond
	// verifyBytes is the step of a pass that somebody waits for. It takes turns with the log's other work, without a pause.
	verifyBytes = 2 << 20
)

// scrubLine has the replicas of a node in the order of their next scrubs. Only the first has a timer.
type scrubLine struct {
	mu        sync.Mutex
	queue     priority.Queue[*scrubTurn]
	first     atomic.Pointer[scrubTurn]
	notBefore atomic.Int64
}

type scrubTurn struct {
	priority.Slot
	owner *actor.PID
	dueAt time.Duration
}

// Before orders the line.
func (t *scrubTurn) Before(other *scrubTurn) bool { return t.dueAt < other.dueAt }

// schedule moves a replica within the line, or with never takes it out.
func (l *scrubLine) schedule(ctx actor.Context, t *scrubTurn, dueAt time.Duration) {
	l.mu.Lock()
	l.queue.Remove(t)
	if t.dueAt = dueAt; dueAt != never {
		t.owner = ctx.Self()
		l.queue.Push(t)
	}
	var next *actor.PID
	if l.queue.Len() == 0 {
		l.first.Store(nil)
	} else if first := l.queue.First(); l.first.Swap(first) != first {
		next = first.owner
	}
	l.mu.Unlock()
	if next != nil {
		ctx.Send(next, tick{})
	}
}

// scrub is the part of a replica that reads its whole log, to find the damage that no reader meets.
type scrub struct {
	r    *replica
	turn scrubTurn
	// place is where the slow pass goes on, and quickPlace where the pass for served does. waiting needs a later pass.
	place, quickPlace int64
	served, waiting   []func(ctx actor.Context, intact bool)
}

// verify reads the whole log, beginning after this call, and proves that its disk still takes writes.
func (s *scrub) verify(then func(ctx actor.Context, intact bool)) {
	s.waiting = append(s.waiting, then)
}

func (s *scrub) dueAt() time.Duration {
	line := &s.r.node.scrubs
	if line.first.Load() != &s.turn {
		return never
	}
	return max(s.turn.dueAt, time.Duration(line.notBefore.Load()))
}

func (s *scrub) nextJob(actor.Context) *job {
	r := s.r
	if len(s.served) == 0 {
		s.served, s.waiting = s.waiting, nil
	}
	if len(s.served) > 0 {
		return s.quickStep()
	}
	if at := s.dueAt(); at == never || r.env.Boot() < at {
		return nil
	}
	return &job{
		pool: &r.node.reading,
		work: func(ctx context.Context, log packedLog) (err error) {
			s.place, err = log.Scrub(ctx, s.place, scrubBytes)
			return err
		},
		then: func(ctx actor.Context) {
			bytes := min(r.disk.Bytes, scrubBytes)
			r.node.scrubbedBytes.Add(uint64(bytes))
			r.node.scrubs.notBefore.Store(int64(r.env.Boot() + max(scrubPause*time.Duration(bytes)/scrubBytes, scrubPause/10)))
			if s.place == 0 {
				r.node.scrubs.schedule(ctx, &s.turn, r.env.Boot()+scrubInterval)
			}
		},
	}
}

func (s *scrub) quickStep() *job {
	finish := func(ctx actor.Context, intact bool) {
		for _, then := range s.served {
			then(ctx, intact)
		}
		s.served = nil
	}
	return &job{
		pool: &s.r.node.reading,
		work: func(ctx context.Context, log packedLog) (err error) {
			if s.quickPlace, err = log.Scrub(ctx, s.quickPlace, verifyBytes); err != nil || s.quickPlace != 0 {
				return err
			}
			return log.Prove(ctx)
		},
		then: func(ctx actor.Context) {
			if s.quickPlace == 0 {
				finish(ctx, len(s.r.disk.Gaps) == 0)
			}
		},
		damaged: func(ctx actor.Context, _ *logpb.Gap) { finish(ctx, false) },
	}
}
