package tiering

import (
	"testing"
	"time"
)

func TestTheTimeUntilADiskIsFullIsRounded(t *testing.T) {
	for d, want := range map[time.Duration]string{
		0:                               "a second",
		90 * time.Second:                "90 seconds",
		100*time.Minute + 6*time.Second: "100 minutes",
		47*time.Hour + 5*time.Minute:    "47 hours",
		48 * time.Hour:                  "2 days",
		715*time.Hour + 5*time.Minute:   "30 days",
	} {
		if got := roughly(d); got != want {
			t.Errorf("%v is %q, want %q", d, got, want)
		}
	}
}
