package durable

import (
	"math"
	"time"
)

const (
	// pipelineDepth is how many entries of a partition may be in flight.
	pipelineDepth = 4
	// gatherMax requests don't wait for others while an entry is in flight.
	gatherMax = 16
	// gatherTimeMax limits for how long requests wait for others after an entry.
	gatherTimeMax = 10 * time.Millisecond
	// untilApplied means that requests wait until an entry in flight is applied.
	untilApplied = time.Duration(math.MaxInt64)
)

// gathering decides for how long requests wait for others, to share an entry with them: an entry costs each replica more than a request in it. After an entry was applied, its
// callers have their answers and often ask again at once. So the next entry waits until there are as many requests as before, but not for longer than the last entry took.
type gathering struct {
	time  time.Duration // that the last entry took, within gatherTimeMax
	open  int           // how many requests had no answer when it was applied
	until time.Duration // when the wait ends
}

func (g *gathering) proposed(now time.Duration) { g.until = now + 2*g.time }

func (g *gathering) applied(now, took time.Duration, open int) {
	g.time, g.open = min(took, gatherTimeMax), open
	g.until = now + g.time
}

// left returns how much longer a number of requests waits while entries with others are in flight.
func (g *gathering) left(now time.Duration, waiting, entries, inFlight int) time.Duration {
	switch {
	case entries >= pipelineDepth || waiting < inFlight:
		return untilApplied
	case inFlight == 0 && waiting >= g.open, inFlight > 0 && waiting >= gatherMax:
		return 0
	}
	return max(g.until-now, 0)
}
