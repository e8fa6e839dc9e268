package expiry

import (
	"testing"
	"time"
)

func TestCertificateWarningIsRepeatedDaily(t *testing.T) {
	var m Monitor
	start := time.Date(2026, 12, 1, 0, 0, 0, 0, time.UTC)
	const warning = "it expires"
	for _, c := range []struct {
		after   time.Duration
		warning string
		want    bool
	}{
		{0, "", false},
		{time.Minute, warning, true},
		{2 * time.Minute, warning, false},
		{24 * time.Hour, warning, false},
		{24*time.Hour + time.Minute, warning, true},
		{25 * time.Hour, "", false}, // renewed
		{26 * time.Hour, warning, true},
		{27 * time.Hour, "it has expired", true},
		{28 * time.Hour, "", false},
		{60 * time.Hour, "", false},
	} {
		if got := m.isDue(c.warning, start.Add(c.after)); got != c.want {
			t.Errorf("after %v, warning %q: due is %v", c.after, c.warning, got)
		}
	}
}
