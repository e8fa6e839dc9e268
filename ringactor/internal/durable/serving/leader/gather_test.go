package leader

import (
	"testing"
	"time"
)

// Requests wait for others only if there were others lately, and never for long.
func TestRequestsWaitForOthers(t *testing.T) {
	const took, now = ms, time.Minute
	idle, busy, applied, slow := &gathering{}, &gathering{}, &gathering{}, &gathering{}
	crowd := &gathering{}
	crowd.applied(now, took, gatherCrowd)
	busy.proposed(now)
	applied.applied(now, took, 4)
	slow.applied(now, time.Hour, 4)
	for _, c := range []struct {
		name                       string
		g                          *gathering
		after                      time.Duration
		waiting, entries, inFlight int
		want                       time.Duration
	}{
		{"the first request", idle, 0, 1, 0, 0, 0},
		{"one of four that are likely to come again", applied, 0, 1, 0, 0, took},
		{"one of four that did not come", applied, took, 1, 0, 0, 0},
		{"all four came", applied, 0, 4, 0, 0, 0},
		{"one of a crowd", crowd, 0, 1, 0, 0, 2 * took},
		{"the whole crowd came", crowd, 0, gatherCrowd, 0, 0, 0},
		{"after a slow entry", slow, 0, 1, 0, 0, gatherTimeMax},
		{"fewer than in flight", busy, time.Hour, 4, 1, 5, untilApplied},
		{"as many as in flight", busy, 0, 5, 1, 5, 2 * gatherTimeMax},
		{"as many as in flight, which take long", busy, 2 * gatherTimeMax, 5, 1, 5, 0},
		{"many", busy, 0, gatherMax, 1, gatherMax, 0},
		{"many, but too many entries are in flight", busy, time.Hour, 1000, pipelineDepth, 10, untilApplied},
	} {
		if got := c.g.left(now+c.after, c.waiting, c.entries, c.inFlight); got != c.want {
			t.Errorf("%s: wait for %v, want %v", c.name, got, c.want)
		}
	}
}
