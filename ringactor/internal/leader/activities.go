package leader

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
	"github.com/hupe1980/rivven-cluster/ringactor/internal/keymap"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/messages"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/protocol"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/store"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/turn"
)

// activities runs the activities of a partition. An attempt leaves no trace in the state until its
// outcome does, so the next leader simply starts all that are there. That is why each runs at least once.
type activities struct {
	*shared
	waiting  *waiting
	load     *load
	findings *findings

	// open has the attempts by the number of their activity, until their outcome is committed.
	open map[uint64]*attempt
	// running counts the functions that have not returned, by lane. It outlives a term.
	running map[string]int
}

// attempt is one call of an activity.
type attempt struct {
	owner    *activities
	activity *messages.Pending
	lane     string
	cancel   func()
	began    time.Time
	// overdue is the time of Env.Boot at which the function should have returned for long.
	overdue time.Duration
	ended   bool // its outcome is queued
}

// attemptEnded is the message of an activity's goroutine.
type attemptEnded struct {
	*attempt
	outcome turn.Outcome
}

// IgnoreDeadLetterLogging keeps the application's data out of protoactor's log.
func (*attemptEnded) IgnoreDeadLetterLogging() {}

// traceCarrier is an actors.Tracer that can put a trace into a context.
type traceCarrier interface {
	WithTrace(ctx context.Context, trace actors.TraceContext) context.Context
}

// start starts those that are due, as far as their limits allow. It reads the state that
// is applied, because an entry in flight may have no effect.
func (x *activities) start(ctx actor.Context, applied *store.Tx, nowMs int64) {
	for lane := range messages.ActivityLanes(applied) {
		limit := x.p.Settings.Activity(&anypb.Any{TypeUrl: lane}).Concurrency
		for number, dueMs := range messages.Scheduled(applied, lane) {
			if x.running[lane] >= limit {
				break
			}
			if wait := dueMs - nowMs; wait > 0 {
				x.wakeIn(ctx, time.Duration(wait)*time.Millisecond)
				break
			}
			if x.open[number] != nil {
				continue
			}
			if it := messages.Get(applied, number); x.head.Share.Owns(it.GetKey()) {
				x.startAttempt(ctx, lane, it)
			}
		}
	}
}

func (x *activities) startAttempt(ctx actor.Context, lane string, it *messages.Pending) {
	kind := &x.p.Settings
	timeout := kind.Activity(it.GetMessage()).Timeout
	a := &attempt{owner: x, activity: it, lane: lane, began: x.env.Now(), overdue: x.env.Boot() + min(timeout, 1<<60) + renewInterval}
	x.open[it.GetNumber()] = a
	x.running[lane]++
	root, self := ctx.ActorSystem().Root, ctx.Self()
	carrier, traces := actors.Of(ctx).Tracer().(traceCarrier)
	a.cancel = actors.Go(ctx, timeout, func(ctx context.Context) {
		if trace := actors.ParseTraceContext(it.GetTrace()); traces && trace != "" {
			ctx = carrier.WithTrace(ctx, trace)
		}
		ended := &attemptEnded{a, turn.Outcome{Failed: protocol.Failedf(partition.CodePanicked, "the activity ended its goroutine")}}
		defer root.Send(self, ended)
		ended.outcome = turn.RunActivity(ctx, kind, it)
	})
}

func (x *activities) onEnded(ctx actor.Context, m *attemptEnded) {
	if m.owner != x { // this actor has restarted
		return
	}
	x.running[m.lane]--
	if x.running[m.lane] == 0 {
		delete(x.running, m.lane)
	}
	x.endAttempt(ctx, m.attempt, m.outcome)
	x.advance(ctx)
}

// endAttempt queues the outcome of an attempt, unless its term has ended.
func (x *activities) endAttempt(ctx actor.Context, a *attempt, o turn.Outcome) {
	a.cancel()
	if a.ended || x.open[a.activity.GetNumber()] != a {
		return
	}
	a.ended = true
	x.noteAttempt(ctx, a, o)
	x.waiting.queueJob(a.activity.GetKey(),
		func(b *turn.Batch, r *turn.Request) { b.Conclude(r, a.activity, o) },
		func() { delete(x.open, a.activity.GetNumber()) })
}

func (x *activities) noteAttempt(ctx actor.Context, a *attempt, o turn.Outcome) {
	name := string(a.activity.GetMessage().MessageName())
	if trace := actors.ParseTraceContext(a.activity.GetTrace()); trace != "" {
		actors.Of(ctx).Tracer().Record(trace, "activity "+name, a.began, x.env.Now(), "rivven.kind", x.p.Group.Kind, "rivven.outcome", outcomeName(o.Failed, o.Final))
	}
	x.metrics.activities.count(o.Failed, o.Final)
	x.load.current.activities++
	if o.Failed == nil || o.Final {
		return
	}
	if count := x.findings.activityLog.add(x.env.Boot()); count > 0 {
		x.log.Warn("an activity failed", zap.String("key", a.activity.GetKey()), zap.String("message", name),
			zap.String("reason", o.Failed.GetMessage()), zap.Int("count", count), zap.String("stack", o.Stack))
	}
}

// check cancels the attempts whose activity was dropped, and counts those as failed that
// ignore their context. These keep their place among the running ones until they return.
func (x *activities) check(ctx actor.Context) {
	for _, a := range x.sorted() {
		switch {
		case x.env.Boot() >= a.overdue:
			x.endAttempt(ctx, a, turn.Outcome{Failed: protocol.Failedf(partition.CodeUnavailable, "the activity has not returned after its timeout: it must end with its context")})
		case x.serving && messages.Get(x.replica.State().Tx(), a.activity.GetNumber()) == nil:
			a.cancel()
		}
	}
}

// endTerm ends the contexts of all attempts. Their outcomes are ignored.
func (x *activities) endTerm() {
	for _, a := range x.sorted() {
		a.cancel()
	}
	clear(x.open)
}

// abandonOthers does the same for the attempts whose keys have moved to another partition.
func (x *activities) abandonOthers(share *keymap.Share) {
	for _, a := range x.sorted() {
		if !share.Owns(a.activity.GetKey()) {
			a.cancel()
			delete(x.open, a.activity.GetNumber())
		}
	}
}

func (x *activities) sorted() []*attempt {
	var all []*attempt
	for _, number := range slices.Sorted(maps.Keys(x.open)) {
		all = append(all, x.open[number])
	}
	return all
}
