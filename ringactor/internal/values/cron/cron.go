// Package cron finds the times that match a cron expression, for reminders and schedules.
package cron

import (
	"fmt"
	"strings"
	"time"
	_ "time/tzdata" // Any node may lead a partition, also one without zone files.

	"github.com/robfig/cron/v3"
)

const (
	maxCronBytes  = 256
	secondsPerDay = 24 * 60 * 60
	// cronHorizon is how far ahead the cron library searches for a matching time, in seconds.
	cronHorizon = 6 * 366 * secondsPerDay
)

// Next returns the first time that matches a cron expression and is later than after.
//
// Only a leader calls it, and the log entry contains the result. So replicas agree even if their versions or their zone
// data differ.
func Next(expression string, after time.Time) (time.Time, error) {
	c, err := parseCron(expression)
	if err != nil {
		return time.Time{}, err
	}
	next, ok := c.next(after.Unix())
	if !ok {
		return time.Time{}, fmt.Errorf("the cron expression %q has no time within five years", expression)
	}
	return time.Unix(next, 0).In(after.Location()), nil
}

// Last returns the last time of a cron expression that is after first and not after until, in UTC. It
// returns first if there is none, or the expression is invalid.
func Last(expression string, first, until time.Time) time.Time {
	c, err := parseCron(expression)
	if err != nil {
		return first.UTC()
	}
	last := first.Unix()
	for end := until.Unix(); last < end; { // no time lies in (end, until]
		middle := last + (end-last)/2
		if next, ok := c.next(middle); ok && next <= end {
			last = next
		} else {
			end = middle
		}
	}
	return time.Unix(last, 0).UTC()
}

// Count counts first and the later times of a cron expression up to and including last. It stops at limit.
func Count(expression string, first, last time.Time, limit int) int {
	c, err := parseCron(expression)
	if err != nil {
		return 1
	}
	count := 0
	for at, ok := first.Unix(), true; ok && at <= last.Unix() && count < limit; at, ok = c.next(at) {
		count++
	}
	return count
}

// calendar is a cron expression. Its methods take Unix seconds. A reading is what the zone's clocks
// show at such a time: the time plus the zone's offset.
type calendar struct {
	// readings matches what the zone's clocks show. It works in UTC, because the cron library miscounts days and hours
	// where clocks change.
	readings *cron.SpecSchedule
	zone     *time.Location
	// fixed is set if neither the minute nor the hour has a wildcard. Each matching local time then fires once, even if
	// a clock change skips or repeats it. Other expressions fire whenever the clocks show a match.
	fixed bool
}

func parseCron(expression string) (calendar, error) {
	if len(expression) > maxCronBytes {
		return calendar{}, fmt.Errorf("the cron expression has %d bytes, allowed are %d", len(expression), maxCronBytes)
	}
	// The cron library defaults to the node's own zone, so name UTC. It also panics if no space follows the zone, so
	// append one.
	full := strings.Join(withSundayAsZero(strings.Fields(expression)), " ") + " "
	if !strings.HasPrefix(full, "TZ=") && !strings.HasPrefix(full, "CRON_TZ=") {
		full = "CRON_TZ=UTC " + full
	}
	schedule, err := cron.ParseStandard(full)
	if err != nil {
		return calendar{}, fmt.Errorf("%q is no cron expression: %w", expression, err)
	}
	spec, ok := schedule.(*cron.SpecSchedule)
	if !ok || spec.Location.String() == "Local" {
		return calendar{}, fmt.Errorf("the cron expression %q has an interval or the local zone: use Every, or name the zone", expression)
	}
	if spec.Minute == 0 || spec.Hour == 0 { // The library would try every minute of five years.
		return calendar{}, fmt.Errorf("%q is no cron expression: the minute or the hour is an empty list", expression)
	}
	c := calendar{readings: spec, zone: spec.Location}
	spec.Location = time.UTC
	if fields := strings.Fields(full)[1:]; len(fields) == 1 {
		c.fixed = fields[0] != "@hourly"
	} else {
		c.fixed = !strings.ContainsAny(fields[0]+fields[1], "*?")
	}
	return c, nil
}

// next returns the expression's first time after a Unix time. It searches the periods between the zone's
// clock changes one by one.
func (c calendar) next(after int64) (int64, bool) {
	for from, offset := after+1, c.offset(after); from-after < cronHorizon; {
		match := c.readings.Next(time.Unix(from+offset-1, 0).UTC())
		if match.IsZero() {
			break
		}
		reading := match.Unix()
		at := reading - offset
		if change, ok := c.firstChange(from, at, offset); ok {
			from, offset = change, c.offset(change)
			if c.fixed && reading < change+offset { // The clocks jump over this local time.
				return change, true
			}
		} else if c.fixed && c.repeats(at) {
			from = at + 1
		} else {
			return at, true
		}
	}
	return 0, false
}

func (c calendar) offset(at int64) int64 {
	_, offset := time.Unix(at, 0).In(c.zone).Zone()
	return int64(offset)
}

// firstChange returns the first time in [from, to] at which the zone's UTC offset differs from offset. No zone changes
// twice in a day. Time.ZoneBounds is no help: it is inexact in years for which a zone has only a rule.
func (c calendar) firstChange(from, to, offset int64) (int64, bool) {
	for same := from - 1; same < to; same += secondsPerDay {
		other := min(same+secondsPerDay, to)
		if c.offset(other) == offset {
			continue
		}
		for other-same > 1 {
			if middle := same + (other-same)/2; c.offset(middle) == offset {
				same = middle
			} else {
				other = middle
			}
		}
		return other, true
	}
	return 0, false
}

// repeats reports whether the local time at a Unix time occurs for the second time, because the clocks were set back.
func (c calendar) repeats(at int64) bool {
	earlier := c.offset(at - secondsPerDay)
	back := earlier - c.offset(at)
	return back > 0 && c.offset(at-back) == earlier
}
