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
	"github.com/hupe1980/rivven-cluster/ringactor/internal/epochs"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/keymap"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/messages"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/protocol"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/store"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/turn"
)

// scannedAtOnce bounds the records that one step of a leader reads to find its activities.
const scannedAtOnce = 4096

// activities runs the activities of a partition. An attempt leaves no trace in the state until its
// outcome does, so the next leader simply starts all that are there. That is why each runs at least once.
type activities struct {
	*shared
	waiting  *waiting
	load     *load
	findings *findings

	// open has the attempts by the number of their activity, until their outcome is committed.
	open map[uint64]*attempt
	// lanes has a lane for each type of message. It outlives a term, as the functions that run may.
	lanes   map[string]*lane
	scanned uint64 // the last number that it has seen in the state
}

// attempt is one call of an activity.
type attempt struct {
	owner    *activities
	activity *messages.Pending
	lane     *lane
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
	x.scan(ctx, applied)
	if len(x.lanes) == 0 {
		return
	}
	for _, name := range slices.Sorted(maps.Keys(x.lanes)) {
		l := x.lanes[name]
		l.promote(nowMs)
		for s := l.next(); s != nil; s = l.next() {
			// If it is open or has got another time, it is scheduled again once that is committed.
			it := messages.Get(applied, s.number)
			if it != nil && it.GetDueMs() == s.dueMs && x.open[s.number] == nil && x.head.Share.Owns(s.key) {
				x.startAttempt(ctx, l, it)
			}
		}
		if l.later.Len() > 0 {
			x.wakeIn(ctx, time.Duration(l.later.First().dueMs-nowMs)*time.Millisecond)
		}
		if l.isEmpty() {
			delete(x.lanes, name)
		}
	}
}

// scan schedules the activities that were committed since its last call. A new leader reads a long
// backlog in steps, and serves requests in between.
func (x *activities) scan(ctx actor.Context, applied *store.Tx) {
	last, left := epochs.Last.Get(applied), scannedAtOnce
	if last > x.scanned && messages.UsageOf(applied, messages.Activities).Count > 0 {
		for it := range messages.Kept(applied, x.scanned) {
			if left == 0 {
				x.wakeIn(ctx, 0)
				return
			}
			x.scanned, left = it.GetNumber(), left-1
			x.schedule(it)
		}
	}
	x.scanned = last
}

// schedule adds a record to its lane, if it is an activity.
func (x *activities) schedule(it *messages.Pending) {
	if it.GetPlace() != messages.Activities {
		return
	}
	name := it.GetMessage().GetTypeUrl()
	if x.lanes[name] == nil {
		x.lanes[name] = &lane{limit: x.p.Settings.Activity(it.GetMessage()).Concurrency, keys: map[string]*laneKey{}}
	}
	x.lanes[name].later.Push(&scheduled{key: it.GetKey(), number: it.GetNumber(), dueMs: it.GetDueMs()})
}

// reschedule is called when an entry is committed that may have given an activity another time.
func (x *activities) reschedule(number uint64) {
	x.schedule(messages.Get(x.replica.State().Tx(), number))
}

// forget makes the next call of start read all activities again.
func (x *activities) forget() {
	x.scanned = 0
	for _, name := range slices.Sorted(maps.Keys(x.lanes)) {
		x.lanes[name].forget()
	}
}

func (x *activities) startAttempt(ctx actor.Context, l *lane, it *messages.Pending) {
	kind := &x.p.Settings
	timeout := kind.Activity(it.GetMessage()).Timeout
	a := &attempt{owner: x, activity: it, lane: l, began: x.env.Now(), overdue: x.env.Boot() + min(timeout, 1<<60) + renewInterval}
	x.open[it.GetNumber()] = a
	l.count(it.GetKey(), 1)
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
	m.lane.count(m.activity.GetKey(), -1)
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
		func() {
			delete(x.open, a.activity.GetNumber())
			x.reschedule(a.activity.GetNumber())
		})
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
	x.findings.queued = queuedWork{}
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

// longestQueued returns the activity that has been due for longest without an attempt, if that is for
// longer than activityPatience.
func (x *activities) longestQueued(nowMs int64) (found queuedWork) {
	applied, beforeMs := x.replica.State().Tx(), nowMs-activityPatience.Milliseconds()
	for _, name := range slices.Sorted(maps.Keys(x.lanes)) {
		l := x.lanes[name]
		if l.running < l.limit {
			continue
		}
		for number, dueMs := range messages.Scheduled(applied, name) {
			if dueMs >= beforeMs {
				break
			}
			if x.open[number] == nil {
				found, beforeMs = queuedWork{(&anypb.Any{TypeUrl: name}).MessageName(), l.limit}, dueMs
			}
		}
	}
	return found
}

func (x *activities) sorted() []*attempt {
	var all []*attempt
	for _, number := range slices.Sorted(maps.Keys(x.open)) {
		all = append(all, x.open[number])
	}
	return all
}
