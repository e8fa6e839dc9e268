package worlds_test

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/workflow"
	"github.com/hupe1980/rivven-cluster/testkit/world"
)

// This file has a schedule with a random policy, whose runs, the shifts, often last longer than its interval. An
// operator gives it each command once, and then compares it with the list of its runs.

const (
	shiftSchedule = "rota"
	shiftInterval = time.Second
)

var shiftRelieved = workflow.DefineSignal[struct{}]("Relieved")

// defineShifts returns a workflow whose result is its due time, and whose status text is the last result.
func defineShifts(patched bool) *workflow.Workflow[struct{}, int64] {
	return workflow.Define("shift", func(w *workflow.Run, _ struct{}) (int64, error) {
		last, _ := workflow.LastResult[int64](w)
		w.SetStatus(fmt.Sprint(last))
		w.Compensate(func() { _ = w.Sleep(shiftInterval / 2) })
		if patched && w.Patched("briefing") {
			w.After(time.Millisecond)
		}
		_, err := shiftRelieved.ReceiveUntil(w, w.Now().Add(pick(w.Rand(), shiftInterval/10, shiftInterval/2, shiftInterval*5/2)))
		if errors.Is(err, workflow.ErrCancelled) || w.Rand().IntN(5) == 0 {
			return 0, err
		}
		return w.Due().UnixMilli(), nil
	}, workflow.Signals(shiftRelieved))
}

// dueSpan includes both its ends. The zero value contains no due time.
type dueSpan struct{ first, last time.Time }

func (s dueSpan) contains(at time.Time) bool { return !at.Before(s.first) && !at.After(s.last) }

// shiftModel is what the operator has asked for, in any era.
type shiftModel struct {
	flow       *workflow.Workflow[struct{}, int64]
	policy     workflow.Policy
	first      time.Time // the first due time after the schedule was known to be set
	backfilled dueSpan
	hasDropped bool
}

// shiftOperator is what the operator was told in one era.
type shiftOperator struct {
	*shiftModel
	*sideEra
	paused       dueSpan
	triggered    string
	isBackfilled bool
}

func (*shiftModel) kinds(patched bool, options ...ringactor.KindOption) []ringactor.Kind {
	return []ringactor.Kind{defineShifts(patched).With(options...)}
}

func (m *shiftModel) play(e *sideEra) {
	o := &shiftOperator{shiftModel: m, sideEra: e}
	if m.flow != nil {
		o.finish()
		return
	}
	m.flow = defineShifts(false)
	m.policy.Overlap = pick(e.rand, workflow.OverlapAllow, workflow.OverlapSkip, workflow.OverlapQueue, workflow.OverlapLatest, workflow.OverlapCancel)
	m.policy.MaxDelay = pick(e.rand, 0, 0, 2*shiftInterval)
	if m.keepsAllTimes() {
		m.policy.Missed = pick(e.rand, workflow.MissedLatest, workflow.MissedAll)
	}
	e.do("setting the schedule", time.Second, o.set, o.command)
}

func (m *shiftModel) keepsAllTimes() bool {
	return m.policy.Overlap == workflow.OverlapAllow || m.policy.Overlap == workflow.OverlapQueue
}

func (o *shiftOperator) wall() time.Time { return world.Epoch.Add(o.Now()) }

func (o *shiftOperator) set(ctx context.Context, n *node.Node) error {
	return o.flow.ScheduleWith(ctx, n, shiftSchedule, fmt.Sprint("@every ", shiftInterval), struct{}{}, o.policy)
}

func (o *shiftOperator) command() {
	o.first = o.wall().Truncate(shiftInterval).Add(shiftInterval)
	next := func() {
		if len(o.open) == 0 {
			o.finish()
		}
	}
	o.do("triggering", o.upTo(o.period), o.trigger, next)
	o.do("backfilling", o.upTo(o.period), o.backfill, func() {
		o.isBackfilled = true
		next()
	})
	o.do("setting the schedule again", o.upTo(o.period), o.set, next)
	o.do("pausing", o.upTo(o.period), o.pause, func() {
		during := o.upTo(3 * shiftInterval)
		o.paused = dueSpan{o.wall(), o.wall().Add(during - time.Millisecond)}
		o.do("resuming", during, func(ctx context.Context, n *node.Node) error { return o.flow.Scheduled(n, shiftSchedule).Resume(ctx) }, next)
	})
	if o.rand.IntN(3) == 0 {
		o.hasDropped = true
		o.do("dropping", o.upTo(o.period), func(ctx context.Context, n *node.Node) error {
			return dropAnyWork(ctx, n, o.rand, o.flow.Name, shiftSchedule)
		}, next)
	}
}

func (o *shiftOperator) pause(ctx context.Context, n *node.Node) error {
	return o.flow.Scheduled(n, shiftSchedule).Pause(ctx, "stocktaking")
}

func (o *shiftOperator) trigger(ctx context.Context, n *node.Node) error {
	for range 2 {
		id, err := o.flow.Scheduled(n, shiftSchedule).Trigger(ctx, ringactor.WithRequestID("trigger"))
		if err != nil {
			return err
		}
		o.require(flowsCommands, o.triggered == "" || o.triggered == id, "one trigger has the runs %s and %s", o.triggered, id)
		o.triggered = id
	}
	return nil
}

func (o *shiftOperator) backfill(ctx context.Context, n *node.Node) error {
	if o.backfilled.first.IsZero() {
		last := o.wall().Add(-o.upTo(3 * shiftInterval)).Truncate(shiftInterval)
		o.backfilled = dueSpan{last.Add(-shiftInterval), last}
	}
	count, err := o.flow.Scheduled(n, shiftSchedule).Backfill(ctx, o.backfilled.first, o.backfilled.last)
	o.require(flowsCommands, err != nil || count == 2, "the backfill of %v has %d times", o.backfilled, count)
	return err
}

func (o *shiftOperator) finish() {
	o.do("the audit of the schedule", 2*shiftInterval, o.audit, func() {
		o.do("removing the schedule", 0, func(ctx context.Context, n *node.Node) error {
			return o.flow.Schedule(ctx, n, shiftSchedule, "", struct{}{})
		}, func() {})
	})
}

// shiftAudit is a schedule at rest, with its runs in the order of their starts.
type shiftAudit struct {
	*shiftOperator
	status workflow.ScheduleStatus
	runs   []workflow.Status
}

func (o *shiftOperator) audit(ctx context.Context, n *node.Node) error {
	a := &shiftAudit{shiftOperator: o}
	err := o.pause(ctx, n)
	if errors.Is(err, ringactor.ErrNotFound) && o.triggered == "" {
		return nil // the backup doesn't have it
	}
	if err == nil {
		err = a.read(ctx, n)
	}
	if err != nil || o.mayBeTorn() {
		return err
	}
	a.checkDueTimes()
	a.checkRuns()
	if o.policy.Overlap != workflow.OverlapAllow {
		a.checkSequence()
	}
	return nil
}

// mayBeTorn reports whether a repair may have taken the schedule back in time without its runs, or the other way round.
func (o *shiftOperator) mayBeTorn() bool {
	partitions := 0
	for p := range o.View().Table().KindPartitions() {
		if p.GetKind() == o.flow.Name {
			partitions++
		}
	}
	return partitions > 1 && slices.Contains(o.lost, o.flow.Name)
}

func (a *shiftAudit) read(ctx context.Context, n *node.Node) (err error) {
	if a.status, err = a.flow.Scheduled(n, shiftSchedule).Describe(ctx); err != nil {
		return err
	}
	if len(a.status.Open) > 0 || !a.status.Paused {
		return fmt.Errorf("it is not at rest: %+v", a.status)
	}
	for run, err := range a.flow.Runs(ctx, n) {
		if err != nil {
			return err
		}
		a.runs = append(a.runs, run)
	}
	slices.SortStableFunc(a.runs, func(x, y workflow.Status) int { return x.Started.Compare(y.Started) })
	for listed, err := range a.flow.Schedules(ctx, n) {
		listed.Next, listed.Skips = a.status.Next, a.status.Skips // these go on during a pause
		if err != nil || reflect.DeepEqual(listed, a.status) {
			return err
		}
	}
	return fmt.Errorf("the list of schedules lacks %+v", a.status)
}

func (a *shiftAudit) expect(invariant string, ok bool, format string, args ...any) {
	if !ok {
		a.require(invariant, false, format+"\nschedule %+v\nbackfilled %v\nruns %+v", append(args, a.status, a.backfilled, a.runs)...)
	}
}

func shiftAt(due time.Time) string { return shiftSchedule + "/" + due.UTC().Format(time.RFC3339) }

func (a *shiftAudit) hasRun(id string) bool {
	return slices.ContainsFunc(a.runs, func(run workflow.Status) bool { return run.ID == id })
}

func (a *shiftAudit) checkDueTimes() {
	for due := a.first; !due.IsZero() && due.Before(a.status.Next); due = due.Add(shiftInterval) {
		fates, hasRun := occurrences(a.status.Waiting, shiftAt(due)), a.hasRun(shiftAt(due))
		if hasRun {
			fates++
		}
		for _, skip := range a.status.Skips {
			if (dueSpan{skip.First, skip.Last}).contains(due) {
				fates++
			}
		}
		a.expect(flowsDueTimes, fates == 1 || fates > 1 && a.backfilled.contains(due), "%v is accounted for %d times", due, fates)
		a.expect(flowsCommands, !hasRun || !a.paused.contains(due) || a.backfilled.contains(due), "%v has a run in spite of the pause", due)
	}
	explained := map[string]bool{
		"paused": true, "overlap": !a.keepsAllTimes(), "missed": a.policy.Missed == workflow.MissedLatest,
		"late": a.policy.MaxDelay > 0, "dropped": a.hasDropped, "lost": a.lost != nil,
	}
	for _, skip := range a.status.Skips {
		a.expect(flowsDueTimes, explained[skip.Reason] && skip.Count == int(skip.Last.Sub(skip.First)/shiftInterval)+1, "nothing explains %+v", skip)
	}
}

func (a *shiftAudit) checkRuns() {
	triggers := 0
	for _, run := range a.runs {
		isTriggered := strings.Contains(run.ID, ".")
		if isTriggered {
			triggers++
		}
		a.expect(flowsOverlap, !run.Ended.IsZero(), "the schedule has lost sight of %s", run.ID)
		a.expect(flowsAsModel, !run.Cancelled || a.policy.Overlap == workflow.OverlapCancel && !isTriggered, "%s is cancelled", run.ID)
	}
	a.expect(flowsCommands, triggers <= 1, "one trigger has %d runs", triggers)
	if !a.hasDropped {
		a.expect(flowsCommands, a.triggered == "" || a.hasRun(a.triggered), "the triggered run %s is missing", a.triggered)
		a.expect(flowsCommands, !a.isBackfilled || a.hasRun(shiftAt(a.backfilled.first)) && a.hasRun(shiftAt(a.backfilled.last)), "a backfilled run is missing")
	}
}

// checkSequence wants each run to start after the previous one has ended, and with the result of the latest due time.
func (a *shiftAudit) checkSequence() {
	var previous workflow.Status
	for _, run := range a.runs {
		a.expect(flowsOverlap, !run.Started.Before(previous.Ended), "%s starts before %s has ended", run.ID, previous.ID)
		previous = run
	}
	var result int64
	for _, run := range a.runs {
		a.expect(flowsAsModel, run.Text == fmt.Sprint(result), "%s has got the last result %s, want %d", run.ID, run.Text, result)
		if due, _ := time.Parse(shiftSchedule+"/"+time.RFC3339, run.ID); run.Phase == workflow.Completed {
			result = max(result, due.UnixMilli())
		}
	}
}
