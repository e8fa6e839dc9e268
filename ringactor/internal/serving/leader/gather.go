package leader

import (
	"math"
	"time"
)

const (
	// gatherMax requests don't wait for others while an entry is in flight.
	gatherMax = 64
	// gatherCrowd is the number of open requests from which on they wait twice as long for others:
	// so many callers need longer to ask again than an entry takes.
	gatherCrowd = 16
	// gatherTimeMax limits the time of an entry that counts. Requests wait for at most twice that.
	gatherTimeMax = 10 * time.Millisecond
	// gatherTimeFar replaces that limit while entries are spaced. It lets callers in other zones ask again.
	gatherTimeFar = 2 * time.Millisecond
	// untilApplied means that requests wait until an entry in flight is applied.
	untilApplied = time.Duration(math.MaxInt64)
)

// gathering decides for how long requests wait for others, to share an entry with them: an entry
// costs each replica more than a request in it. After an entry was applied, its callers have their
// answers and often ask again at once. So the next entry waits until there are as many requests as
// before, for a time that depends on how long the last entry took.
//
// If the replicas are far away, an entry in flight leaves the processors idle. Requests then don't wait
// for it, and their entries are spaced evenly over the time of a commit.
type gathering struct {
	distance distance      // of commits
	last     time.Duration // when the last entry was proposed
	bytes    int           // of the entries in flight

	open  int           // how many requests had no answer when it was applied
	until time.Duration // when the wait ends
	// perSlice is how many requests have filled the time slice of the last batch, or 0 if it had time left.
	// No more than that could share an entry.
	perSlice int
}

func (g *gathering) filled(requests int, took time.Duration) {
	g.perSlice = 0
	if took >= timeSlice {
		g.perSlice = requests
	}
}

func (g *gathering) proposed(now time.Duration) { g.last, g.until = now, now+2*gatherTimeMax }

// spaces reports whether the entries for so many open requests are spaced. Between zones a crowd is faster together.
func (g *gathering) spaces(open int) bool {
	return g.distance.spansRegions() || g.distance.spansZones() && open < gatherCrowd
}

func (g *gathering) depth() int {
	if g.bytes >= windowBytes {
		return pipelineDepth
	}
	return g.distance.depth()
}

func (g *gathering) applied(now, took time.Duration, open int) {
	wait := min(took, gatherTimeMax)
	if g.spaces(open) {
		wait = gatherTimeFar
	} else if open >= gatherCrowd {
		wait *= 2
	}
	g.open, g.until = open, now+wait
}

// left returns how much longer a number of requests waits while entries with others are in flight.
func (g *gathering) left(now time.Duration, waiting, entries, inFlight int) time.Duration {
	switch {
	case entries >= g.depth():
		return untilApplied
	case g.perSlice > 0 && waiting >= g.perSlice:
		return 0
	case entries > 0 && g.spaces(max(g.open, waiting+inFlight)):
		return max(g.last+g.distance.spacing()-now, 0)
	case waiting < inFlight:
		return untilApplied
	case inFlight == 0 && waiting >= g.open, inFlight > 0 && waiting >= gatherMax:
		return 0
	}
	return max(g.until-now, 0)
}
