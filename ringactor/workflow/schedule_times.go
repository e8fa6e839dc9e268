package workflow

import (
	"fmt"
	"strings"
	"time"

	"github.com/hupe1980/rivven-cluster/ringactor/internal/sorts/reminders"
)

// dueTimes are the times of a cron expression, or the multiples of an interval since the Unix epoch. So they
// don't depend on when the schedule was set.
type dueTimes struct {
	expression string
	isInterval bool
	seconds    int64 // 0 unless it is a valid interval
}

func dueTimesOf(expression string) dueTimes {
	text, isInterval := strings.CutPrefix(strings.TrimSpace(expression), "@every")
	c := dueTimes{expression: expression, isInterval: isInterval}
	if d, err := time.ParseDuration(strings.TrimSpace(text)); isInterval && err == nil && d > 0 && d%time.Second == 0 && len(expression) <= maxName {
		c.seconds = int64(d / time.Second)
	}
	return c
}

// after returns the first due time after a time, in UTC.
func (c dueTimes) after(at time.Time) (time.Time, error) {
	switch {
	case !c.isInterval:
		return reminders.NextCron(c.expression, at.UTC())
	case c.seconds == 0:
		return time.Time{}, fmt.Errorf(`%.100q is no interval: want whole seconds, as in "@every 10s"`, c.expression)
	}
	return time.Unix((at.Unix()/c.seconds+1)*c.seconds, 0).UTC(), nil
}

// last returns the latest due time up to and including until. first is a due time that is not after until.
func (c dueTimes) last(first, until time.Time) time.Time {
	if c.seconds == 0 {
		return reminders.LastCron(c.expression, first, until)
	}
	return time.Unix(until.Unix()/c.seconds*c.seconds, 0).UTC()
}

// count includes both ends. It stops at maxCounted.
func (c dueTimes) count(first, last time.Time) int {
	if c.seconds == 0 {
		return reminders.CountCron(c.expression, first, last, maxCounted)
	}
	return int(min((last.Unix()-first.Unix())/c.seconds+1, maxCounted))
}

func (c dueTimes) label(at time.Time) dueLabel {
	if c.seconds%60 != 0 {
		return dueLabel(at.Format(secondLayout))
	}
	return dueLabel(at.Format(minuteLayout))
}

// dueLabel is a time as it ends the id of a run. It also names the call to that run.
type dueLabel string

// The layouts of labels, which are stored. That of triggers keeps their ids apart from those of due times.
const (
	minuteLayout  = "2006-01-02T15:04Z"
	secondLayout  = "2006-01-02T15:04:05Z"
	triggerLayout = "2006-01-02T15:04:05.000Z"
)

func (l dueLabel) runOf(schedule string) string { return schedule + "/" + string(l) }

// time is zero for the empty label.
func (l dueLabel) time() time.Time {
	layout := secondLayout // it also reads fractions
	if len(l) == len(minuteLayout) {
		layout = minuteLayout
	}
	at, _ := time.Parse(layout, string(l))
	return at
}
