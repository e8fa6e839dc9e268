// Package spelling reads the times, durations and sizes that people type, so that all flags, settings and queries take the same ones.
package spelling

import (
	"errors"
	"math"
	"regexp"
	"strconv"
	"strings"
	"time"
)

var (
	errDuration = errors.New("want a duration with the unit ms, s, m, h or d, such as 90s, 1h30m or 7d")
	// ErrTime is the error of [Time].
	ErrTime = errors.New("want a time with its zone such as 2026-03-01T12:00:00Z, a day in UTC such as 2026-03-01, or how long ago it was, such as 2h or 7d")

	errSize = errors.New("want a size with the unit B, kB, MB, GB, TB, KiB, MiB, GiB or TiB, such as 500MiB or 10GB")
	errHuge = errors.New("want a size of less than 8,388,608 TiB")

	withDays = regexp.MustCompile(`^([-+]?)([0-9.]+)d([0-9.].*)?$`)
	withUnit = regexp.MustCompile(`^([0-9]+(?:\.[0-9]+)?) ?([A-Za-z]*)$`)

	sizeUnits = map[string]float64{"": 1, "b": 1, "kb": 1e3, "mb": 1e6, "gb": 1e9, "tb": 1e12, "kib": 1 << 10, "mib": 1 << 20, "gib": 1 << 30, "tib": 1 << 40}
)

// Duration is time.ParseDuration with a leading number of days, each of 24 hours.
func Duration(text string) (time.Duration, error) {
	text = strings.TrimSpace(text)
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
func Time(text string, now time.Time) (time.Time, error) {
	if ago, err := Duration(text); err == nil && ago >= 0 {
		return now.Add(-ago), nil
	}
	text = strings.ToUpper(strings.Replace(strings.TrimSpace(text), " ", "T", 1))
	for _, layout := range []string{time.RFC3339Nano, "2006-01-02T15:04Z07:00", time.DateOnly} {
		if t, err := time.Parse(layout, text); err == nil {
			return t, nil
		}
	}
	return time.Time{}, ErrTime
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
