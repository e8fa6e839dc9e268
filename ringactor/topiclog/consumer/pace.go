package consumer

import (
	"time"

	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/storage"
)

const (
	// callTime is how long a call of the app's function should take.
	callTime = time.Second
	// From one call to the next, a page grows at most by maxGrowth. If it only fits thanks to the estimate of the fixed
	// cost, which may be wrong, it grows at most by maxGuessedGrowth.
	maxGrowth, maxGuessedGrowth = 64, 4
	// maxProbeGap limits the calls with a single event between two attempts with a pair.
	maxProbeGap = 256
)

// pace decides how many events a call gets. Pages that are too large time out and repeat their effects. Pages that are too
// small starve a function that has a high fixed cost, such as an upload. So pace takes the time for a single event as the fixed
// cost, and lets a call take half as long again if that is more than callTime.
type pace struct {
	timeout time.Duration
	limit   int
	// fixed is at least the fixed cost of a call, or 0 if that isn't known.
	fixed time.Duration
	// wasExcused means that the last call took a little too long. Shrinking for each such call would let jitter wear the pages down.
	wasExcused bool
	// Only a call with two events can tell a slow event from a slow call. untilProbe counts down the calls before the next
	// such probe, and probeGap grows with each probe that took too long.
	untilProbe, probeGap int
}

func newPace(timeout time.Duration) pace { return pace{timeout: timeout, limit: 1} }

func (p *pace) target() time.Duration {
	target := max(callTime, p.fixed+p.fixed/2)
	if p.fixed < p.timeout {
		target = min(target, p.fixed+(p.timeout-p.fixed)/4)
	}
	return target
}

// observe learns from a successful call.
func (p *pace) observe(count int, took time.Duration) {
	switch {
	case count == 1:
		p.fixed = took
	case took < p.fixed/2: // the function has changed, as after a cold start
		p.fixed = 0
	default:
		p.fixed = min(p.fixed, took)
	}
	target := p.target()
	fitting := min(scale(count, took, target), max(p.limit, count*maxGrowth))
	p.wasExcused = !p.wasExcused && took > target && took < 2*target && count > 2
	switch {
	case p.wasExcused:
		p.limit = count
	case took > target:
		p.shrink(fitting)
	case count > 1:
		guess := 1 + scale(count-1, took-p.fixed, target-p.fixed)
		p.limit = max(fitting, min(guess, max(p.limit, count*maxGuessedGrowth)))
		p.untilProbe, p.probeGap = 0, 0
	case p.untilProbe > 0:
		p.limit = max(fitting, 1)
		p.untilProbe--
	default:
		p.limit = max(fitting, 2)
	}
}

func (p *pace) shrink(limit int) {
	p.limit = max(limit, 1)
	if p.limit == 1 {
		p.untilProbe = p.probeGap
		p.probeGap = min(4*p.probeGap+4, maxProbeGap)
	}
}

// scale returns how many events fit into a time, if count of them took another.
func scale(count int, took, available time.Duration) int {
	return int(min(float64(count)*float64(available)/float64(max(took, 1)), storage.MaxEvents))
}
