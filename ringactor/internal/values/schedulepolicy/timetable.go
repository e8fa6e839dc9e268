// Package schedulepolicy decides, by a schedule's policy, which of its due times get a run and which are skipped. It only
// queues those times: package workflow starts their runs.
package schedulepolicy

import (
	"slices"
	"time"
)

// Limits of a schedule. They bound its state, and the work of a turn after a long outage.
const (
	maxSkips   = 100
	maxCounted = 10_000
	MaxWaiting = 1000 // the most due times that wait for a run; triggered and backfilled times count separately
)

// The reasons why a due time gets no run. They are stored in [Skip], and so must not change.
const (
	ReasonMissed     = "missed"
	ReasonOverlap    = "overlap"
	ReasonPaused     = "paused"
	ReasonLate       = "late"
	ReasonFull       = "full"
	ReasonRemoved    = "removed"
	ReasonDropped    = "dropped"
	ReasonUnreadable = "unreadable"
	ReasonEarlier    = "earlier"
)

// Policy is the stored form of workflow.Policy.
type Policy struct {
	Overlap, Missed string
	MaxDelay        time.Duration
}

// The values of a schedule's policy that this package treats specially.
const (
	overlapSkip   = "skip"
	overlapLatest = "latest"
	overlapCancel = "cancel"
	missedLatest  = ""
)

// Skip is the stored form of workflow.Skip.
type Skip struct {
	First, Last time.Time
	Count       int
	Reason      string
}

// Table is the stored progress of a schedule. Each due time before Next waits for its run (Waiting), has a run under way
// (Open), has had its run, or is counted in Skips. The command "schedules" and the console read the table.
type Table struct {
	Policy Policy
	Paused bool
	Note   string

	// Next is the first due time that has been neither queued nor skipped. The schedule's reminder can't be relied on
	// for that: it forgets its time when its turn fails, and an operator can drop it.
	Next    time.Time
	Waiting []Slot
	Open    []Launched
	Skips   []Skip
	// AfterSkips is the first due time after the last of Skips. If that time is skipped too, the two
	// skips can be merged.
	AfterSkips time.Time
	// Triggered is the time of the last trigger, in Unix milliseconds.
	Triggered int64
}

// Planner applies a schedule's policy to its [Table] at the time Now.
type Planner struct {
	*Table
	Times Times
	Now   time.Time
	// OnSkip is told of each skip, and CancelOpen is called when the policy wants the open runs cancelled.
	OnSkip     func(Skip)
	CancelOpen func()
}

// Slot is a due time of a schedule that is waiting for its run to start.
type Slot struct {
	At Label
	// Requested is set by a trigger or a backfill. No policy skips or cancels such a time.
	Requested bool
}

// IsRegular reports whether the time comes from the schedule, as opposed to a trigger or a backfill.
func (s Slot) IsRegular() bool { return !s.Requested }

// IsRequested reports whether the time comes from a trigger or a backfill.
func (s Slot) IsRequested() bool { return s.Requested }

// Count returns the number of slots in Waiting for which matches is true.
func (times *Table) Count(matches func(Slot) bool) (n int) {
	for _, w := range times.Waiting {
		if matches(w) {
			n++
		}
	}
	return n
}

// CatchUp accounts for all due times up to now: each is either queued for a run or recorded as skipped. isSet is false
// if the schedule has lost its reminder.
func (s Planner) CatchUp(now time.Time, isSet bool) error {
	first := s.Next
	if first.After(now) {
		return nil
	}
	next, err := s.Times.After(now)
	if err != nil {
		return err
	}
	s.Next = next
	s.SkipLate()
	switch {
	case first.IsZero(): // the schedule lost its reminder before Next was first stored
	case s.Paused:
		s.skipTimes(first, now, ReasonPaused)
	case !isSet:
		s.skipTimes(first, now, ReasonDropped)
	default:
		s.admitTimes(first, now)
	}
	return nil
}

// admitTimes applies the policy to the due times from first to now.
func (s Planner) admitTimes(first, now time.Time) {
	times := s.Times
	last := times.last(first, now)
	if s.Policy.Missed == missedLatest && last.After(first) {
		s.skipTimes(first, last.Add(-time.Second), ReasonMissed)
		first = last
	}
	if s.isLate(first) {
		s.skipTimes(first, s.Now.Add(-s.Policy.MaxDelay-time.Nanosecond), ReasonLate)
		first = s.AfterSkips
	}
	var err error
	for at := first; err == nil && !at.After(last); at, err = times.After(at) {
		reason := s.admit(Slot{At: times.Label(at)})
		if reason != "" {
			s.skipTimes(at, last, reason)
			return
		}
	}
}

// admit queues a due time for a run, or returns the reason why the policy skips it.
func (s Planner) admit(due Slot) (reason string) {
	switch s.Policy.Overlap {
	case overlapSkip:
		if len(s.Open)+len(s.Waiting) > 0 {
			return ReasonOverlap
		}
	case overlapCancel:
		s.CancelOpen()
		fallthrough
	case overlapLatest:
		s.SkipWaiting(ReasonOverlap, Slot.IsRegular)
	}
	if s.Count(Slot.IsRegular) >= MaxWaiting {
		return ReasonFull
	}
	s.Waiting = append(s.Waiting, due)
	return ""
}

func (s Planner) isLate(due time.Time) bool {
	return s.Policy.MaxDelay > 0 && s.Now.Sub(due) > s.Policy.MaxDelay
}

// SkipLate skips the times that have waited for longer than the policy allows.
func (s Planner) SkipLate() {
	s.SkipWaiting(ReasonLate, func(w Slot) bool { return w.IsRegular() && s.isLate(w.At.Time()) })
}

// SkipWaiting removes the slots for which matches is true from Waiting, and records them as skipped.
func (s Planner) SkipWaiting(reason string, matches func(Slot) bool) {
	var kept []Slot
	for _, w := range s.Waiting {
		if matches(w) {
			s.SkipOne(w.At, reason)
		} else {
			kept = append(kept, w)
		}
	}
	s.Waiting = kept
}

// SkipOne records that a time gets no run.
func (s Planner) SkipOne(at Label, reason string) {
	s.record(Skip{First: at.Time(), Last: at.Time(), Count: 1, Reason: reason})
}

// skipTimes records all due times from first to until, inclusive, as skipped.
func (s Planner) skipTimes(first, until time.Time, reason string) {
	last := s.Times.last(first, until)
	s.record(Skip{First: first, Last: last, Count: s.Times.count(first, last), Reason: reason})
}

// record adds a skip. It extends the last skip instead if that has the same reason, and no due time lies between them.
func (s Planner) record(skip Skip) {
	s.OnSkip(skip)
	if n := len(s.Skips); n > 0 && s.Skips[n-1].Reason == skip.Reason && s.AfterSkips.Equal(skip.First) {
		s.Skips[n-1].Last, s.Skips[n-1].Count = skip.Last, s.Skips[n-1].Count+skip.Count
	} else {
		s.Skips = append(s.Skips, skip)
	}
	s.AfterSkips, _ = s.Times.After(skip.Last) // a removed schedule has no next time
	if len(s.Skips) <= maxSkips {
		return
	}
	a, b := s.Skips[0], s.Skips[1]
	ends := []time.Time{a.First, a.Last, b.First, b.Last}
	slices.SortFunc(ends, time.Time.Compare)
	s.Skips = slices.Replace(s.Skips, 0, 2, Skip{First: ends[0], Last: ends[3], Count: a.Count + b.Count, Reason: ReasonEarlier})
}

// Launched is a due time whose run the schedule has started. It is kept until the run has answered and its work has stopped.
type Launched struct {
	At               Label
	Requested, Brief bool
	// CutOff is the reason why the schedule's first call to the run has failed.
	CutOff string
	// Lingers says that the run has ended, and the schedule only waits for its work to stop.
	Lingers bool
}

// IndexOfOpen returns the position of a time in Open, or -1.
func (times *Table) IndexOfOpen(at Label) int {
	return slices.IndexFunc(times.Open, func(l Launched) bool { return l.At == at })
}
