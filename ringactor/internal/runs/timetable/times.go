package timetable

import (
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/hupe1980/rivven-cluster/ringactor/internal/state/reminders"
)

// Times are the times of a cron expression, or the multiples of an interval since the Unix epoch. So they
// don't depend on when the schedule was set.
type Times struct {
	expression string
	IsInterval bool
	seconds    int64 // 0 unless it is a valid interval
}

// TimesOf reads an expression. If that is invalid, After says why.
func TimesOf(expression string) Times {
	text, isInterval := strings.CutPrefix(strings.TrimSpace(expression), "@every")
	c := Times{expression: expression, IsInterval: isInterval}
	if d := parseInterval(strings.TrimSpace(text)); isInterval && d > 0 && d%time.Second == 0 && len(expression) <= maxExpression {
		c.seconds = int64(d / time.Second)
	}
	return c
}

// parseInterval reads a Go duration that may begin with whole days of 24 hours. The result is positive only if it is valid.
func parseInterval(text string) time.Duration {
	number, rest, hasDays := strings.Cut(text, "d")
	if !hasDays {
		d, _ := time.ParseDuration(text)
		return d
	}
	days, badDays := strconv.ParseUint(number, 10, 16)
	d, badRest := time.ParseDuration("0s" + rest)
	if badDays != nil || badRest != nil {
		return 0
	}
	return time.Duration(days)*24*time.Hour + d // negative if it overflows
}

// NeedsLevelLifecycle reports whether an expression has a spelling that nodes below feature level 6 can't read.
func NeedsLevelLifecycle(expression string) bool {
	return TimesOf(expression).seconds > 0 && strings.Contains(expression, "d") || reminders.HasSundayAsSeven(expression)
}

// After returns the first due time after a time, in UTC.
func (c Times) After(at time.Time) (time.Time, error) {
	switch {
	case !c.IsInterval:
		return reminders.NextCron(c.expression, at.UTC())
	case c.seconds == 0:
		return time.Time{}, fmt.Errorf(`%.100q is no interval: want whole seconds, as in "@every 10s"`, c.expression)
	}
	return time.Unix((at.Unix()/c.seconds+1)*c.seconds, 0).UTC(), nil
}

// last returns the latest due time up to and including until. first is a due time that is not after until.
func (c Times) last(first, until time.Time) time.Time {
	if c.seconds == 0 {
		return reminders.LastCron(c.expression, first, until)
	}
	return time.Unix(until.Unix()/c.seconds*c.seconds, 0).UTC()
}

// count includes both ends. It stops at maxCounted.
func (c Times) count(first, last time.Time) int {
	if c.seconds == 0 {
		return reminders.CountCron(c.expression, first, last, maxCounted)
	}
	return int(min((last.Unix()-first.Unix())/c.seconds+1, maxCounted))
}

// Label returns the label of a due time.
func (c Times) Label(at time.Time) Label {
	if c.seconds%60 != 0 {
		return Label(at.Format(secondLayout))
	}
	return Label(at.Format(minuteLayout))
}

// Label is a time as it ends the id of a run. It also names the call to that run.
type Label string

// The layouts of labels, which are stored. That of triggers keeps their ids apart from those of due times.
const (
	minuteLayout  = "2006-01-02T15:04Z"
	secondLayout  = "2006-01-02T15:04:05Z"
	TriggerLayout = "2006-01-02T15:04:05.000Z"
)

// RunOf returns the id of the time's run.
func (l Label) RunOf(schedule string) string { return schedule + "/" + string(l) }

// Time is zero for the empty label.
func (l Label) Time() time.Time {
	layout := secondLayout // it also reads fractions
	if len(l) == len(minuteLayout) {
		layout = minuteLayout
	}
	at, _ := time.Parse(layout, string(l))
	return at
}

// maxExpression bounds an interval, in bytes.
const maxExpression = 256
