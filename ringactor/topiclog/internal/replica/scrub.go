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
	// The passes that somebody waits for, as in a roll call, share 50 MB/s.
	verifyBytes, verifyPause = 2_000_000, 40 * time.Millisecond
)

// scrubLine has the replicas of a node in the order of their next scrubs. Only the first has a timer.
type scrubLine struct {
	mu        sync.Mutex
	queue     priority.Queue[*scrubTurn]
	first     atomic.Pointer[scrubTurn]
	notBefore atomic.Int64
	// verifyAt is the first time that no awaited pass has booked. mu guards it, and the queue.
	verifyAt time.Duration
}

// book returns when an awaited pass may read so many bytes. The passes of a node so take turns.
func (l *scrubLine) book(now time.Duration, bytes int64) time.Duration {
	l.mu.Lock()
	defer l.mu.Unlock()
	at := max(now, l.verifyAt)
	l.verifyAt = at + verifyPause*time.Duration(bytes)/verifyBytes
	return at
}

// scrubTurn is a replica's place in the node's schedule of scrubs.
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
	t.dueAt = dueAt
	if dueAt != never {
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
	// place is where the pass goes on. If it is an awaited one, stepAt is when.
	place  int64
	stepAt time.Duration
	// served waits for the present pass, and waiting needs a later one.
	served, waiting []func(ctx actor.Context, intact bool)
}

// verify reads the whole log, beginning after this call, and proves that its disk still takes writes.
func (s *scrub) verify(then func(ctx actor.Context, intact bool)) {
	s.waiting = append(s.waiting, then)
}

func (s *scrub) dueAt() time.Duration {
	if len(s.served) > 0 {
		return s.stepAt
	}
	line := &s.r.node.scrubs
	if line.first.Load() != &s.turn {
		return never
	}
	return max(s.turn.dueAt, time.Duration(line.notBefore.Load()))
}

func (s *scrub) nextJob(actor.Context) *job {
	r := s.r
	if len(s.served) == 0 && len(s.waiting) > 0 { // this pass replaces a slow one
		s.served, s.waiting = s.waiting, nil
		s.place = 0
		s.stepAt = r.node.scrubs.book(r.env.Boot(), min(max(r.disk.Bytes, 0), verifyBytes))
	}
	if at := s.dueAt(); at == never || r.env.Boot() < at {
		return nil
	}
	if len(s.served) > 0 {
		return s.quickStep()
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
				s.endPass(ctx)
			}
		},
	}
}

func (s *scrub) endPass(ctx actor.Context) {
	r := s.r
	if now := r.env.Boot(); r.disk.isFiles && now >= s.turn.dueAt {
		r.node.scrubs.schedule(ctx, &s.turn, now+scrubInterval)
	}
	r.mending.retryAccepted()
}

func (s *scrub) quickStep() *job {
	finish := func(ctx actor.Context, intact bool) {
		for _, then := range s.served {
			then(ctx, intact)
		}
		s.served = nil
		s.endPass(ctx)
	}
	return &job{
		pool: &s.r.node.reading,
		work: func(ctx context.Context, log packedLog) (err error) {
			if s.place, err = log.Scrub(ctx, s.place, verifyBytes); err != nil || s.place != 0 {
				return err
			}
			return log.Prove(ctx)
		},
		then: func(ctx actor.Context) {
			if s.place == 0 {
				finish(ctx, len(s.r.disk.Gaps) == 0)
			} else {
				s.stepAt = s.r.node.scrubs.book(s.r.env.Boot(), verifyBytes)
			}
		},
		damaged: func(ctx actor.Context, _ *logpb.Gap) { finish(ctx, false) },
	}
}
