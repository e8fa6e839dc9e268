package workflow

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/serving/turn"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/sorts/reminders"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/values/plain"
)

// A schedule is a key of the workflow's kind, with a repeating reminder. Every turn that delivers or replaces
// that reminder first accounts for the times that have come, each as a run or as a skip.

// Limits of a schedule. They bound its state, and the work of a turn after a long outage.
const (
	maxSkips       = 100
	maxCounted     = 10_000
	maxUnconfirmed = 100
)

// These are stored.
const (
	scheduleReminder = "schedule"
	dueLayout        = "2006-01-02T15:04Z" // in the id of a run, and as the name of the call that starts it

	skipMissed     = "missed"
	skipDropped    = "dropped"
	skipUnreadable = "unreadable"
	skipEarlier    = "earlier"
)

// Skip describes due times at which a schedule has started no run.
type Skip struct {
	// First and Last are the earliest and the latest of the times, in UTC.
	First, Last time.Time
	// Count is the number of times. At most 10,000 are counted for one outage.
	Count int
	// Reason is one of these, or that of the ringactor.Failure of the start:
	//
	//	missed     a later time had come before the schedule could act, as after an outage or a pause
	//	conflict   the id was taken by a run with another input, or by a schedule
	//	dropped    an operator dropped or purged the schedule's work; a start on its way may still have arrived
	//	unreadable the schedule was replaced while a field of its input had another name in the program
	//	earlier    this entry sums up the oldest skips, whatever their reasons
	Reason string
}

// timetable is what a schedule stores about its due times, from feature level 5 on. The command
// "runs skips" and the console read it.
type timetable struct {
	// Next is the first time that is not accounted for. The reminder can't be relied on for that: it
	// forgets its time when its turn fails, and an operator can drop it.
	Next time.Time
	// Unconfirmed lists the times whose runs have not answered their start yet.
	Unconfirmed []time.Time
	Skips       []Skip
}

// Schedule starts a run at each time of a cron expression, which is as in ringactor's Turn.Cron. The id of
// each run is the name, a slash, and its due time in UTC, such as nightly/2026-03-01T02:00Z. If several times
// have passed, as while the cluster was down, only the last one gets a run. [Workflow.Skips] reports the others.
//
// Schedule replaces the schedule of that name, and an empty expression removes it. That affects only future
// times: an overdue run still starts, with the previous input. So every node can call Schedule when it starts.
func (w *Workflow[In, Out]) Schedule(ctx context.Context, n ringactor.Node, name, cron string, in In) error {
	if len(name) > maxName {
		return fmt.Errorf("%w: the name of a schedule has at most %d bytes", ringactor.ErrInvalid, maxName)
	}
	input, err := plain.For[In]().Encode(&in)
	if err != nil || len(input) > maxValue {
		return fmt.Errorf("%w: the input can't be stored, or has more than %d bytes: %w", ringactor.ErrInvalid, maxValue, cmp.Or(err, ringactor.ErrTooLarge))
	}
	_, err = w.schedule.Request(ctx, n, name, state{Cron: cron, Input: input})
	return asError(err)
}

// Skips returns the due times at which a schedule has started no run, in up to 100 entries, in the order in
// which they were recorded. The skips of a removed schedule are kept for the workflow's [Retention].
//
// It fails with ringactor.ErrNotFound if there is no such schedule. Other errors are those of ringactor.Scan.
func (w *Workflow[In, Out]) Skips(ctx context.Context, n ringactor.Node, schedule string) ([]Skip, error) {
	// Unlike a request, a scan also reads a paused key. The schedule sorts before its runs.
	for first, err := range w.kind.Scan(ctx, n, ringactor.Prefix(schedule)) {
		if err != nil {
			return nil, err
		}
		if first.Key == schedule && first.State.Phase == "" {
			return cmp.Or(first.State.Timetable, &timetable{}).Skips, nil
		}
		break
	}
	return nil, fmt.Errorf("%w: workflow %q has no schedule %.100q", ringactor.ErrNotFound, w.Name, schedule)
}

// onSchedule sets the schedule of its key, or without a Cron removes it.
func (d *definition) onSchedule(t *ringactor.Turn, key *state, wanted state) (nothing, error) {
	if key.Phase != "" {
		return nothing{}, ringactor.Refuse(ErrConflict.Reason, "%.100q is the id of a run", t.Key())
	}
	if key.Cron == "" && wanted.Cron == "" {
		return nothing{}, nil
	}
	due, isSet := turn.DueTimeOf(inner(t), scheduleReminder)
	if isSet && due.After(t.Time()) && key.Cron == wanted.Cron && bytes.Equal(key.Input, wanted.Input) {
		key.setNext(t, due)
		d.open(t, key).remember(inputSource, d.input)
		return nothing{}, nil
	}
	// If this node can't read the old expression, for example its zone, replacing it is the way out.
	_ = d.catchUp(t, key)
	if wanted.Cron == "" {
		d.removeSchedule(t, key)
		return nothing{}, nil
	}
	key.Cron, key.Input, key.Layouts = wanted.Cron, wanted.Input, nil
	d.open(t, key).remember(inputSource, d.input)
	d.awaitNextTime(t, key)
	return nothing{}, nil
}

func (d *definition) onTick(t *ringactor.Turn, key *state) error {
	if key.Cron == "" && key.Phase == "" { // the retention of a removed schedule has passed
		t.Delete()
	}
	if err := key.checkStored(inputSource, d.input, key.Input); err != nil {
		return err // the reminder is reported, and comes again
	}
	return d.catchUp(t, key)
}

// resumeSchedule records the times that an operator has dropped or purged, and lets the schedule go on.
func (d *definition) resumeSchedule(t *ringactor.Turn, key *state) error {
	if times := key.Timetable; times != nil {
		work, unconfirmed := turn.WorkOf(inner(t)), times.Unconfirmed
		times.Unconfirmed = nil
		for _, due := range unconfirmed {
			if slices.Contains(work, turn.Work{Name: due.Format(dueLayout), Stage: turn.Open}) {
				times.Unconfirmed = append(times.Unconfirmed, due)
			} else {
				times.recordFailedStart(t, due, skipDropped)
			}
		}
	}
	switch {
	case turn.HasReminder(inner(t), scheduleReminder):
	case key.Cron != "":
		if err := d.catchUp(t, key); err != nil {
			return err
		}
		d.awaitNextTime(t, key)
	case key.Timetable != nil:
		d.removeSchedule(t, key)
	}
	return nil
}

// catchUp accounts for all times that have come. The last one gets a run, unless an operator has removed
// the reminder.
func (d *definition) catchUp(t *ringactor.Turn, key *state) error {
	first, isSet := turn.DueTimeOf(inner(t), scheduleReminder)
	now := t.Time()
	if turn.IsForReminder(inner(t)) && first.After(now) { // clocks drift
		now = first
	}
	if key.Timetable != nil {
		first = key.Timetable.Next
	}
	if key.Cron == "" || first.IsZero() || first.After(now) {
		return nil
	}
	next, err := reminders.NextCron(key.Cron, now)
	if err != nil {
		return err
	}
	key.setNext(t, next)
	if !isSet {
		key.skipTimes(first, now, skipDropped)
		return nil
	}
	last := reminders.LastCron(key.Cron, first, now)
	if last.After(first) {
		key.skipTimes(first, last.Add(-time.Second), skipMissed)
	}
	d.startScheduled(t, key, last)
	return nil
}

// awaitNextTime sets the reminder for the first time in the future.
func (d *definition) awaitNextTime(t *ringactor.Turn, key *state) {
	t.Cancel(scheduleReminder) // or Cron would keep an overdue time, which catchUp has accounted for
	t.Cron(scheduleReminder, key.Cron, d.tick.Message(nothing{}))
	next, _ := reminders.NextCron(key.Cron, t.Time()) // Cron fails the turn with the same error
	key.setNext(t, next)
}

func (d *definition) startScheduled(t *ringactor.Turn, key *state, due time.Time) {
	if key.checkStored(inputSource, d.input, key.Input) != nil {
		key.skipTimes(due, due, skipUnreadable)
		return
	}
	name, start := due.Format(dueLayout), d.start.Of(key.Input, nil)
	times := key.Timetable
	if times == nil { // a refusal becomes a dead letter
		t.Send(d.kind.Name, t.Key()+"/"+name, start)
		return
	}
	t.CallWith(d.kind.Name, t.Key()+"/"+name, start, ringactor.Named(name))
	if len(times.Unconfirmed) < maxUnconfirmed {
		times.Unconfirmed = append(times.Unconfirmed, due)
	}
}

// onStarted gets the answer to startScheduled.
func (d *definition) onStarted(t *ringactor.Turn, key *state, _ nothing, failed *ringactor.Failure) error {
	times := key.Timetable
	if times == nil { // the key was deleted, or is a run now
		return nil
	}
	due, err := time.Parse(dueLayout, t.Cause())
	if err != nil {
		return err
	}
	times.Unconfirmed = slices.DeleteFunc(times.Unconfirmed, due.Equal)
	if failed != nil {
		times.recordFailedStart(t, due, failed.Reason)
	}
	if key.Cron == "" {
		d.removeSchedule(t, key)
	}
	return nil
}

// removeSchedule deletes the key, or keeps only its timetable for the retention if that has something to report.
func (d *definition) removeSchedule(t *ringactor.Turn, key *state) {
	times := key.Timetable
	if times == nil || len(times.Skips)+len(times.Unconfirmed) == 0 {
		t.Delete()
		return
	}
	key.Cron, key.Input, times.Next = "", nil, time.Time{}
	t.Remind(scheduleReminder, d.retention, d.tick.Message(nothing{})) // Expire would delete a run that takes the name
}

// setNext stores the next due time, if the feature level allows that.
func (s *state) setNext(t *ringactor.Turn, next time.Time) {
	if s.Timetable == nil && turn.HasLevelRuns(inner(t)) {
		s.Timetable = &timetable{}
	}
	if s.Timetable != nil {
		s.Timetable.Next = next.UTC()
	}
}

// skipTimes records the due time first, and those that follow it up to and including until.
func (s *state) skipTimes(first, until time.Time, reason string) {
	if s.Timetable != nil {
		last := reminders.LastCron(s.Cron, first, until)
		s.Timetable.record(Skip{First: first, Last: last, Count: reminders.CountCron(s.Cron, first, last, maxCounted), Reason: reason})
	}
}

func (times *timetable) recordFailedStart(t *ringactor.Turn, due time.Time, reason string) {
	turn.Forget(inner(t), due.Format(dueLayout)) // a schedule has no use for a late answer
	times.record(Skip{First: due, Last: due, Count: 1, Reason: reason})
}

func (times *timetable) record(skip Skip) {
	times.Skips = append(times.Skips, skip)
	if len(times.Skips) <= maxSkips {
		return
	}
	a, b := times.Skips[0], times.Skips[1]
	ends := []time.Time{a.First, a.Last, b.First, b.Last}
	slices.SortFunc(ends, time.Time.Compare)
	times.Skips = slices.Replace(times.Skips, 0, 2, Skip{First: ends[0], Last: ends[3], Count: a.Count + b.Count, Reason: skipEarlier})
}
