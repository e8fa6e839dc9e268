package durable

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"go.uber.org/zap"
	"google.golang.org/protobuf/types/known/anypb"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/effects"
)

// attempts runs the activities of a partition on its leader.
type attempts struct {
	// open has the attempts by the number of their activity, until their outcome is committed.
	open map[uint64]*attempt
	// running counts the functions that have not returned, by lane. It outlives a term.
	running map[string]int
}

// attempt is one call of an activity.
type attempt struct {
	owner  *server
	item   *effects.Item
	lane   string
	cancel func()
	began  time.Time
	// overdue is the time of Env.Boot at which the function should have returned for long.
	overdue time.Duration
	ended   bool // its outcome is queued
}

// attemptEnded is the message of an activity's goroutine.
type attemptEnded struct {
	*attempt
	outcome outcome
}

// IgnoreDeadLetterLogging keeps the application's data out of protoactor's log.
func (*attemptEnded) IgnoreDeadLetterLogging() {}

// traceCarrier is an actors.Tracer that can put a trace into a context.
type traceCarrier interface {
	WithTrace(ctx context.Context, trace actors.TraceContext) context.Context
}

// startActivities starts those that are due, as far as their limits allow. It reads the state that
// is applied, because an entry in flight may have no effect.
func (s *server) startActivities(ctx actor.Context, applied *effects.State, nowMs int64) {
	for lane := range applied.ActivityLanes() {
		limit := s.around.settings.Activity(&anypb.Any{TypeUrl: lane}).Concurrency
		for number, dueMs := range applied.Scheduled(lane) {
			if s.attempts.running[lane] >= limit {
				break
			}
			if wait := dueMs - nowMs; wait > 0 {
				s.tendIn(ctx, time.Duration(wait)*time.Millisecond)
				break
			}
			if s.attempts.open[number] != nil {
				continue
			}
			if it := applied.Item(number); s.head.share.Owns(it.GetKey()) {
				s.startAttempt(ctx, lane, it)
			}
		}
	}
}

func (s *server) startAttempt(ctx actor.Context, lane string, it *effects.Item) {
	settings := &s.around.settings
	timeout := settings.Activity(it.GetMessage()).Timeout
	a := &attempt{owner: s, item: it, lane: lane, began: s.env.Now(), overdue: s.env.Boot() + min(timeout, 1<<60) + renewInterval}
	s.attempts.open[it.GetNumber()] = a
	s.attempts.running[lane]++
	root, self := ctx.ActorSystem().Root, ctx.Self()
	carrier, traces := actors.Of(ctx).Tracer().(traceCarrier)
	a.cancel = actors.Go(ctx, timeout, func(ctx context.Context) {
		if trace := actors.ParseTraceContext(it.GetTrace()); traces && trace != "" {
			ctx = carrier.WithTrace(ctx, trace)
		}
		ended := &attemptEnded{a, outcome{failed: failedf(partition.CodePanicked, "the activity ended its goroutine")}}
		defer root.Send(self, ended)
		ended.outcome = runActivity(ctx, settings, it)
	})
}

func (s *server) onAttemptEnded(ctx actor.Context, m *attemptEnded) {
	if m.owner != s { // this actor has restarted
		return
	}
	if s.attempts.running[m.lane]--; s.attempts.running[m.lane] == 0 {
		delete(s.attempts.running, m.lane)
	}
	s.endAttempt(ctx, m.attempt, m.outcome)
	s.advance(ctx)
}

// endAttempt queues the outcome of an attempt, unless its term has ended.
func (s *server) endAttempt(ctx actor.Context, a *attempt, o outcome) {
	a.cancel()
	if a.ended || s.attempts.open[a.item.GetNumber()] != a {
		return
	}
	a.ended = true
	s.noteAttempt(ctx, a, o)
	s.queueJob(a.item.GetKey(), &job{
		run:  func(b *batch, r *request) { b.conclude(r, a.item, o) },
		done: func() { delete(s.attempts.open, a.item.GetNumber()) },
	})
}

func (s *server) noteAttempt(ctx actor.Context, a *attempt, o outcome) {
	name := string(a.item.GetMessage().MessageName())
	if trace := actors.ParseTraceContext(a.item.GetTrace()); trace != "" {
		actors.Of(ctx).Tracer().Record(trace, "activity "+name, a.began, s.env.Now(), "rivven.kind", s.cfg.Group.Kind, "rivven.outcome", outcomeName(o.failed, o.final))
	}
	s.metrics.activities.count(o.failed, o.final)
	s.review.load.current.activities++
	if o.failed == nil || o.final {
		return
	}
	if count := s.faults.activities.add(s.env.Boot()); count > 0 {
		s.log.Warn("an activity failed", zap.String("key", a.item.GetKey()), zap.String("message", name),
			zap.String("reason", o.failed.GetMessage()), zap.Int("count", count), zap.String("stack", o.stack))
	}
}

// checkAttempts cancels the attempts whose activity was dropped, and counts those as failed that
// ignore their context. These keep their place among the running ones until they return.
func (s *server) checkAttempts(ctx actor.Context) {
	for _, a := range s.attempts.sorted() {
		switch {
		case s.env.Boot() >= a.overdue:
			s.endAttempt(ctx, a, outcome{failed: failedf(partition.CodeUnavailable, "the activity has not returned after its timeout: it must end with its context")})
		case s.serving && s.cfg.Replica.effects().Item(a.item.GetNumber()) == nil:
			a.cancel()
		}
	}
}

// abandon ends the contexts of all attempts. Their outcomes are ignored.
func (as *attempts) abandon() {
	for _, a := range as.sorted() {
		a.cancel()
	}
	clear(as.open)
}

// abandonOthers does the same for the attempts whose keys have moved to another partition.
func (as *attempts) abandonOthers(share *effects.Share) {
	for _, a := range as.sorted() {
		if !share.Owns(a.item.GetKey()) {
			a.cancel()
			delete(as.open, a.item.GetNumber())
		}
	}
}

func (as *attempts) sorted() []*attempt {
	var all []*attempt
	for _, number := range slices.Sorted(maps.Keys(as.open)) {
		all = append(all, as.open[number])
	}
	return all
}
