package schedulepolicy

import (
	"testing"
	"time"
)

func FuzzTimes(f *testing.F) {
	for _, seed := range []string{"@every 10s", "@every 1d12h", "@every 65535d2000000h", "0 2 * * MON-7/2", "0 2 * * 7/9223372036854775807"} {
		f.Add(seed)
	}
	now := time.Date(2026, 2, 1, 0, 0, 0, 0, time.UTC)
	f.Fuzz(func(t *testing.T, expression string) {
		if next, err := TimesOf(expression).After(now); err == nil && !next.After(now) {
			t.Errorf("%q is next due at %v", expression, next)
		}
	})
}
