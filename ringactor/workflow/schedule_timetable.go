package workflow

import (
	"slices"
	"time"

	"github.com/hupe1980/rivven-cluster/ringactor/internal/serving/turn"
)

// Limits of a schedule. They bound its state, and the work of a turn after a long outage.
const (
	maxSkips   = 100
	maxCounted = 10_000
	maxWaiting = 1000 // due times, and as many requested ones
	maxRecent  = 10
)

// The reasons of skips, which are stored. See [Skip].
const (
	skipMissed     = "missed"
	skipOverlap    = "overlap"
	skipPaused     = "paused"
	skipLate       = "late"
	skipFull       = "full"
	skipRemoved    = "removed"
	skipDropped    = "dropped"
	skipUnreadable = "unreadable"
	skipEarlier    = "earlier"
)

// timetable is what a schedule stores from feature level 5 on. The command "schedules" and the console read it.
type timetable struct {
	Policy Policy
	Paused bool
	Note   string

	// Next is the first time that is not accounted for. The reminder can't be relied on for that: it
	// forgets its time when its turn fails, and an operator can drop it.
	Next    time.Time
	Waiting []slot
	Open    []launched
	Recent  []ScheduledRun
	Skips   []Skip
	// AfterSkips is the due time with which the last of Skips could go on.
	AfterSkips time.Time
	// Triggered is the time of the last trigger, in Unix milliseconds.
	Triggered int64
	Last      legacy
}

// slot is a time that is to get a run.
type slot struct {
	At dueLabel
	// Requested is set by a trigger or a backfill. No policy skips or cancels such a time.
	Requested bool
}

func (s slot) isRegular() bool   { return !s.Requested }
func (s slot) isRequested() bool { return s.Requested }

func (times *timetable) count(matches func(slot) bool) (n int) {
	for _, w := range times.Waiting {
		if matches(w) {
			n++
		}
	}
	return n
}

// catchUp lets each time that has come wait for its start, or skips it.
func (s scheduler) catchUp() error {
	reminded, isSet := turn.DueTimeOf(inner(s.t), scheduleReminder)
	first, now := s.Next, s.t.Time()
	if turn.IsForReminder(inner(s.t)) && reminded.After(now) { // clocks drift
		now = reminded
	}
	if s.key.Cron == "" || first.After(now) {
		return nil
	}
	next, err := s.times().after(now)
	if err != nil {
		return err
	}
	s.Next = next
	s.skipLate()
	switch {
	case first.IsZero(): // its reminder was dropped before it had a timetable
	case s.Paused:
		s.skipTimes(first, now, skipPaused)
	case !isSet:
		s.skipTimes(first, now, skipDropped)
	default:
		s.admitTimes(first, now)
	}
	return nil
}

// admitTimes applies the policy to the due times from first to now.
func (s scheduler) admitTimes(first, now time.Time) {
	times := s.times()
	last := times.last(first, now)
	if s.Policy.Missed == MissedLatest && last.After(first) {
		s.skipTimes(first, last.Add(-time.Second), skipMissed)
		first = last
	}
	if s.isLate(first) {
		s.skipTimes(first, s.t.Time().Add(-s.Policy.MaxDelay-time.Nanosecond), skipLate)
		first = s.AfterSkips
	}
	var err error
	for at := first; err == nil && !at.After(last); at, err = times.after(at) {
		reason := s.admit(slot{At: times.label(at)})
		if reason != "" {
			s.skipTimes(at, last, reason)
			return
		}
	}
}

// admit lets a due time wait, or returns why it is skipped.
func (s scheduler) admit(due slot) (reason string) {
	switch s.Policy.Overlap {
	case OverlapSkip:
		if len(s.Open)+len(s.Waiting) > 0 {
			return skipOverlap
		}
	case OverlapCancel:
		s.cancelOpen()
		fallthrough
	case OverlapLatest:
		s.skipWaiting(skipOverlap, slot.isRegular)
	}
	if s.count(slot.isRegular) >= maxWaiting {
		return skipFull
	}
	s.Waiting = append(s.Waiting, due)
	return ""
}

func (s scheduler) isLate(due time.Time) bool {
	return s.Policy.MaxDelay > 0 && s.t.Time().Sub(due) > s.Policy.MaxDelay
}

func (s scheduler) skipLate() {
	s.skipWaiting(skipLate, func(w slot) bool { return w.isRegular() && s.isLate(w.At.time()) })
}

func (s scheduler) skipWaiting(reason string, matches func(slot) bool) {
	var kept []slot
	for _, w := range s.Waiting {
		if matches(w) {
			s.skipOne(w.At, reason)
		} else {
			kept = append(kept, w)
		}
	}
	s.Waiting = kept
}

func (s scheduler) skipOne(at dueLabel, reason string) {
	s.record(Skip{First: at.time(), Last: at.time(), Count: 1, Reason: reason})
}

// skipTimes records the due time first, and those that follow it up to and including until.
func (s scheduler) skipTimes(first, until time.Time, reason string) {
	last := s.times().last(first, until)
	s.record(Skip{First: first, Last: last, Count: s.times().count(first, last), Reason: reason})
}

// record adds a skip. It extends the last one instead if that has the same reason, and no due time lies between them.
func (s scheduler) record(skip Skip) {
	turn.Observe(inner(s.t), turn.TimesSkipped{Count: skip.Count, Reason: skip.Reason})
	if n := len(s.Skips); n > 0 && s.Skips[n-1].Reason == skip.Reason && s.AfterSkips.Equal(skip.First) {
		s.Skips[n-1].Last, s.Skips[n-1].Count = skip.Last, s.Skips[n-1].Count+skip.Count
	} else {
		s.Skips = append(s.Skips, skip)
	}
	s.AfterSkips, _ = s.times().after(skip.Last) // a removed schedule has none
	if len(s.Skips) <= maxSkips {
		return
	}
	a, b := s.Skips[0], s.Skips[1]
	ends := []time.Time{a.First, a.Last, b.First, b.Last}
	slices.SortFunc(ends, time.Time.Compare)
	s.Skips = slices.Replace(s.Skips, 0, 2, Skip{First: ends[0], Last: ends[3], Count: a.Count + b.Count, Reason: skipEarlier})
}
