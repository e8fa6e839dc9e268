package schedulepolicy

import (
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/hupe1980/rivven-cluster/ringactor/internal/values/cron"
)

// Times are the due times of a schedule: those of a cron expression, or the multiples of an interval since the Unix
// epoch. So they don't depend on when the schedule was set.
type Times struct {
	expression string
	IsInterval bool
	seconds    int64 // 0 unless it is a valid interval
}

// TimesOf parses a cron expression or an interval. If the text is invalid, [Times.After] returns the error.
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

// After returns the first due time after a time, in UTC.
func (c Times) After(at time.Time) (time.Time, error) {
	switch {
	case !c.IsInterval:
		return cron.Next(c.expression, at.UTC())
	case c.seconds == 0:
		return time.Time{}, fmt.Errorf(`%.100q is no interval: want whole seconds, as in "@every 10s"`, c.expression)
	}
	return time.Unix((at.Unix()/c.seconds+1)*c.seconds, 0).UTC(), nil
}

// last returns the latest due time up to and including until. first is a due time that is not after until.
func (c Times) last(first, until time.Time) time.Time {
	if c.seconds == 0 {
		return cron.Last(c.expression, first, until)
	}
	return time.Unix(until.Unix()/c.seconds*c.seconds, 0).UTC()
}

// count returns the number of due times from first to last, inclusive, but at most maxCounted.
func (c Times) count(first, last time.Time) int {
	if c.seconds == 0 {
		return cron.Count(c.expression, first, last, maxCounted)
	}
	return int(min((last.Unix()-first.Unix())/c.seconds+1, maxCounted))
}

// Label formats a due time for the id of its run. It includes seconds only if the interval isn't a whole number of minutes.
func (c Times) Label(at time.Time) Label {
	if c.seconds%60 != 0 {
		return Label(at.Format(secondLayout))
	}
	return Label(at.Format(minuteLayout))
}

// Label is a due time in the form in which it appears at the end of a run's id. It also names the call to that run.
type Label string

// The time formats of labels, which are stored and so must not change. A run that is triggered by hand has its own
// format, so that it never gets the id of a scheduled run.
const (
	minuteLayout  = "2006-01-02T15:04Z"
	secondLayout  = "2006-01-02T15:04:05Z"
	TriggerLayout = "2006-01-02T15:04:05.000Z"
)

// RunOf returns the id of the run that a schedule starts for this time.
func (l Label) RunOf(schedule string) string { return schedule + "/" + string(l) }

// Time parses the label. It returns the zero time for an empty label.
func (l Label) Time() time.Time {
	layout := secondLayout // this layout also parses fractions of a second
	if len(l) == len(minuteLayout) {
		layout = minuteLayout
	}
	at, _ := time.Parse(layout, string(l))
	return at
}

// maxExpression limits the length of an "@every" expression, in bytes.
const maxExpression = 256
