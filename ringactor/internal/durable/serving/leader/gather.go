package leader

import (
	"math"
	"time"
)

const (
	// gatherMax is the number of waiting requests that is enough for a new entry while another entry is in flight.
	gatherMax = 64
	// gatherCrowd is the number of open requests at which the wait to fill an entry doubles, because so many callers
	// need longer to send their next requests than a commit takes.
	gatherCrowd = 16
	// gatherTimeMax caps the commit time from which the wait to fill an entry is derived. Requests wait at most twice as long.
	gatherTimeMax = 10 * time.Millisecond
	// gatherTimeFar is the wait to fill an entry while the replicas are far away. It gives callers in other zones time
	// to send their next requests.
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
	distance distance      // the latency of commits
	last     time.Duration // when the last entry was proposed
	bytes    int           // the size of the entries in flight

	open  int           // unanswered requests when the last entry was applied
	until time.Duration // when requests stop waiting to share an entry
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

// spaces reports whether entries are proposed at even intervals, instead of waiting for earlier entries to commit.
// That always pays between regions, but between zones only with few open requests.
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

// left returns how much longer the waiting requests are held back to share an entry. entries is the number of entries
// in flight, and inFlight the number of requests in them.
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
