package cli

import (
	"time"

	"github.com/hupe1980/rivven-cluster/internal/text/spelling"
)

// ParseDuration lets an app's own commands read a duration as the built-in ones do. It accepts what
// [time.ParseDuration] does, and also weeks and days of 24 hours, as in "2w" or "1d12h".
func ParseDuration(text string) (time.Duration, error) { return spelling.Duration(text) }

// ParseTime lets an app's own commands read a time as the built-in ones do. It accepts a duration before now, a date
// for the start of that day in UTC, and RFC 3339, also with a space and without seconds. A time of day without a
// zone is in the location of now.
func ParseTime(text string, now time.Time) (time.Time, error) { return spelling.LocalTime(text, now) }
