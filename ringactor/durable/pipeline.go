package durable

import (
	"cmp"
	"errors"
	"slices"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"go.uber.org/zap"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/actors/partition"
)

// timeSlice is for how long the server calls the handler before it reads its mailbox, where the
// requests of other keys wait.
const timeSlice = 10 * time.Millisecond

// resume is the server's message to itself after a time slice.
type resume struct{}

var timeRanOut = &partition.Failed{Code: partition.CodeUnavailable, Message: "the request waited for its turn until its time ran out, and had no effect"}

// advance does all that the state and the time ask for.
func (s *server) advance(ctx actor.Context) {
	s.setAlarm(ctx)
	s.expireIDs()
	s.sweepItems()
	s.tend(ctx)
	s.tendSplit(ctx)
	s.flush(ctx)
}

// flush evaluates waiting requests while entries may be put in flight.
func (s *server) flush(ctx actor.Context) {
	if s.followHolds(ctx) {
		return
	}
	for s.serving && !s.yielded && s.mayEvaluate(ctx) && (s.entryNeeded || s.waiting.count+len(s.closed) > 0) && s.mayBegin(ctx) && s.checkClock(ctx) {
		b := s.beginBatch()
		s.fill(ctx, b)
		s.clock.latest = b.entry.TimeMs
		if b.changes() || s.entryNeeded {
			s.propose(ctx, b)
		} else {
			s.addRead(b)
			s.confirmReads(ctx)
		}
		if s.worked >= timeSlice {
			s.worked, s.yielded = 0, true
			ctx.Send(ctx.Self(), &resume{})
		}
	}
}

func (s *server) newBatch() *batch {
	now := s.now()
	b := newBatch(s.head, s.cfg.Handler, time.UnixMilli(max(now.wallMs, s.clock.latest)))
	if b.filling = s.course().filling; b.filling { // it has the time of its parent
		b.entry.TimeMs, b.entry.Clock = s.head.timeMs, cmp.Or(s.head.clock, &Clock{})
	} else if s.clock.started {
		b.entry.Clock = &Clock{ElapsedMs: now.elapsedMs, MissedMs: now.missedMs, WallMs: now.wallMs}
	}
	b.allowance = s.cfg.Replica.allowance(s.head)
	b.retention = s.cfg.IDRetention
	b.around = &s.around
	return b
}

func (s *server) beginBatch() *batch {
	b := s.newBatch()
	b.entry.Closed, s.closed = s.closed, nil
	s.tidy(b)
	return b
}

// fill evaluates waiting requests until the batch is full, or for a time slice.
func (s *server) fill(ctx actor.Context, b *batch) {
	began := s.env.Boot()
	now := began
	s.fillBegan = began
	for s.waiting.count > 0 && !b.full() && now-began < timeSlice {
		key := s.waiting.first
		if len(b.requests) > 0 && (key.first.alone || b.requests[0].alone) || b.filling && !isForFilling(key.first) {
			break
		}
		if key.first.refusal == nil && key.expired(now) {
			s.metrics.expired.Add(1)
			key.first.refusal = timeRanOut
		}
		r, before := s.waiting.pop(), now
		s.runWatched(ctx, b, r)
		if r.refusal == nil {
			now = s.env.Boot()
			key.took = now - before
			s.review.busy.countTurn(b.keyOf(r), key.took)
		}
		if !isForFilling(r) {
			s.split.restsUntil = now + servingFor
		}
	}
	s.worked += now - began
}

// mayBegin reports whether another entry may be put in flight. If requests wait for others, a timer ends that.
func (s *server) mayBegin(ctx actor.Context) bool {
	inFlight := 0
	for _, b := range s.inFlight {
		inFlight += len(b.requests)
	}
	now := s.env.Boot()
	left := s.gathering.left(now, s.waiting.count, len(s.inFlight), inFlight)
	if left > 0 && left != untilApplied {
		s.gatherAlarm.Set(ctx, now+left, &gathered{})
	} else {
		s.gatherAlarm.Stop()
	}
	return left == 0
}

// propose replicates the entry of a batch. Its answers leave once this node has applied the entry.
func (s *server) propose(ctx actor.Context, b *batch) {
	for b.entry.Id == 0 || b.entry.Id == b.entry.Base {
		b.entry.Id = s.random.Uint64()
	}
	b.entry.Term = s.term
	next, err := s.head.Apply(s.term, b.entry)
	if err != nil { // can't happen: the entry was made for this state
		s.log.Error("an entry does not fit its own state", zap.Error(err))
		s.restart(ctx, err, retryDelay)
		return
	}
	s.passOn(b.entry, &next)
	s.head, s.entryNeeded = next, false
	s.cfg.Replica.unsettled.Store(s.term)
	b.since = s.env.Boot()
	s.gathering.proposed(b.since)
	s.inFlight = append(s.inFlight, b)
	s.metrics.entries.Add(1)
	resets := s.resets
	s.ask(ctx, s.group, actors.WithTrace(b.trace(), consensus.NewPropose(b.entry)), proposeTimeout, func(res any, err error) {
		if resets != s.resets {
			return
		}
		_, err = consensus.Reply[*consensus.Proposed](res, err)
		switch {
		case err == nil:
			s.committed(ctx, b)
		case errors.Is(err, consensus.ErrTooLarge):
			s.onTooLarge(ctx, b, err)
		case errors.Is(err, consensus.ErrRefused) && !s.refused:
			s.refused = true
			s.restart(ctx, err, 0)
		default:
			s.restart(ctx, err, retryDelay)
		}
	})
}

func (s *server) committed(ctx actor.Context, b *batch) {
	s.refused = false
	now := s.env.Boot()
	s.gathering.applied(now, now-b.since, s.open)
	i := slices.Index(s.inFlight, b)
	for _, done := range s.inFlight[:i+1] { // entries apply in order, so those before it were applied, too
		done.applied = true
		s.countWrites(done.entry)
		s.answer(ctx, done)
	}
	s.inFlight = slices.Delete(s.inFlight, 0, i+1)
	if len(s.inFlight) == 0 {
		s.cfg.Replica.unsettled.Store(0)
	}
	s.shareState()
	s.answerReads(ctx)
	s.advance(ctx)
}

// onTooLarge evaluates requests again after the group has refused their entry for its size. The
// last one has filled it: it gets an entry of its own, and fails if it had one.
func (s *server) onTooLarge(ctx actor.Context, b *batch, err error) {
	delay := time.Duration(0)
	switch n := len(b.requests); {
	case n > 1, n == 1 && !b.requests[0].alone && (b.tidied || len(b.handled) > 1):
		b.requests[n-1].alone = true
	case n == 1 && b.requests[0].refusal == nil:
		b.requests[0].refusal = failedf(partition.CodeTooLarge, "%v", err)
	default:
		delay = retryDelay
	}
	s.restart(ctx, err, delay)
}
