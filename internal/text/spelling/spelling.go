// Package spelling reads the times, durations and sizes that people type, so that all flags, settings and queries take the same ones.
package spelling

import (
	"cmp"
	"errors"
	"math"
	"regexp"
	"strconv"
	"strings"
	"time"
)

var (
	errDuration = errors.New("want a duration with the unit ms, s, m, h, d or w, such as 90s, 1h30m or 7d")
	// ErrTime is the error of [Time].
	ErrTime = errors.New("want a time with its zone such as 2026-03-01T12:00:00Z, a day in UTC such as 2026-03-01, or how long ago it was, such as 2h or 7d")

	errSize = errors.New("want a size with the unit B, kB, MB, GB, TB, KiB, MiB, GiB or TiB, such as 500MiB or 10GB")
	errHuge = errors.New("want a size of less than 8,388,608 TiB")

	withDays  = regexp.MustCompile(`^([-+]?)([0-9.]+)d([0-9.].*)?$`)
	withWeeks = regexp.MustCompile(`^([0-9.]+)w([0-9.].*)?$`)
	withUnit  = regexp.MustCompile(`^([0-9]+(?:\.[0-9]+)?) ?([A-Za-z]*)$`)

	// lowerUnits leaves out M, which could mean months.
	lowerUnits = strings.NewReplacer("W", "w", "D", "d", "H", "h", "S", "s")
	sizeUnits  = map[string]float64{"": 1, "b": 1, "kb": 1e3, "mb": 1e6, "gb": 1e9, "tb": 1e12, "kib": 1 << 10, "mib": 1 << 20, "gib": 1 << 30, "tib": 1 << 40}
)

// Duration is time.ParseDuration with leading weeks and days of 24 hours, and with units in upper case.
// Topics store such texts, so a further spelling needs a feature level there.
func Duration(text string) (time.Duration, error) {
	text = lowerUnits.Replace(strings.TrimSpace(text))
	parts := withWeeks.FindStringSubmatch(text)
	if parts == nil {
		return durationWithDays(text)
	}
	seventh, badWeeks := durationWithDays(parts[1] + "d")
	rest, badRest := durationWithDays(cmp.Or(parts[2], "0"))
	if badWeeks != nil || badRest != nil || seventh > (math.MaxInt64-rest)/7 {
		return 0, errDuration
	}
	return 7*seventh + rest, nil
}

func durationWithDays(text string) (time.Duration, error) {
	if parts := withDays.FindStringSubmatch(text); parts != nil {
		hours, err := time.ParseDuration(parts[2] + "h")
		if err != nil || hours > math.MaxInt64/24 {
			return 0, errDuration
		}
		text = parts[1] + (24 * hours).String() + parts[3]
	}
	d, err := time.ParseDuration(text)
	if err != nil {
		return 0, errDuration
	}
	return d, nil
}

// Time reads RFC 3339, also with a space and without seconds, the start of a day in UTC, or how long before now it was.
// It refuses a time of day without a zone, because a server doesn't know where its caller is.
func Time(text string, now time.Time) (time.Time, error) {
	if ago, err := Duration(text); err == nil && ago >= 0 {
		return now.Add(-ago), nil
	}
	for _, layout := range []string{time.RFC3339Nano, "2006-01-02T15:04Z07:00", time.DateOnly} {
		if t, err := time.Parse(layout, likeRFC3339(text)); err == nil {
			return t, nil
		}
	}
	return time.Time{}, ErrTime
}

// LocalTime is [Time] for commands, which run where their user is. A time of day without a zone is in the zone of now.
func LocalTime(text string, now time.Time) (time.Time, error) {
	for _, layout := range []string{"2006-01-02T15:04:05", "2006-01-02T15:04"} {
		if t, err := time.ParseInLocation(layout, likeRFC3339(text), now.Location()); err == nil {
			return t, nil
		}
	}
	return Time(text, now)
}

func likeRFC3339(text string) string {
	return strings.ToUpper(strings.Replace(strings.TrimSpace(text), " ", "T", 1))
}

// Size reads a number of bytes, which may have a unit such as MB or MiB. It refuses M and G, which could mean either.
func Size(text string) (int64, error) {
	parts := withUnit.FindStringSubmatch(strings.TrimSpace(text))
	if parts == nil {
		return 0, errSize
	}
	unit, known := sizeUnits[strings.ToLower(parts[2])]
	if !known {
		return 0, errSize
	}
	number, err := strconv.ParseFloat(parts[1], 64)
	if err != nil || number*unit >= math.MaxInt64 {
		return 0, errHuge
	}
	return int64(math.Round(number * unit)), nil
}
