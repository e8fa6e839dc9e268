package consumer

import (
	"math"
	"time"

	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/storage"
)

const (
	// spread is the factor by which the times of equal calls may differ.
	spread = 5
	// maxGrowth limits how much larger a page is than the one before.
	maxGrowth = 64
	// timingInterval is how many full pages of a steady size come between two calls with a single event.
	timingInterval = 8
	// pairCycle is the number of calls after which the attempts with two events become frequent again.
	pairCycle = 128
)

// pace decides how many events a call gets. A call should be so short that it fits into a handover and into its timeout
// even if it is slow. But that would starve a function whose calls are slow whatever their size, such as an upload. So a
// page that has taken little longer than a single event may grow until it takes five times as long.
type pace struct {
	usual, timeout time.Duration
	limit          int
	// single is the running mean of the calls with one event.
	single time.Duration
	// steady counts the full pages since a single event was last timed, and alone counts the calls with a limit of one.
	steady, alone int
}

func newPace(handover, timeout time.Duration) pace {
	return pace{usual: min(defaultHandover, handover, timeout) / spread, timeout: timeout, limit: 1}
}

// next returns the most events that the next call gets.
func (p *pace) next() int {
	if p.steady >= timingInterval {
		return 1
	}
	return p.limit
}

// observe learns from a successful call.
func (p *pace) observe(count int, took time.Duration) {
	if p.single == 0 || count == 2 && took < p.single/spread { // the first call may have been a cold start
		p.single = took
	}
	if count == 1 {
		p.single = (p.single + took) / 2
		p.steady = 0
		if p.limit > 1 { // this call says nothing about larger pages
			return
		}
	}
	target, round := p.usual, math.Floor
	// The root lies halfway between a cost for each call and a cost for each event, so chance rarely crosses it.
	if count > 1 && float64(took) < float64(p.single)*math.Sqrt(float64(count)) {
		target = max(target, min(p.single*time.Duration(min(count, spread)), p.single/2+p.timeout/2))
		round = math.Ceil
		p.alone = 0
	}
	fitting := int(min(round(float64(count)*float64(target)/float64(max(took, 1))), float64(count*maxGrowth), storage.MaxEvents))
	if count == p.limit && fitting < 2*count {
		p.steady++
	}
	if took > target || fitting > p.limit {
		p.limit = max(fitting, 1)
	}
	if count == 1 && p.limit == 1 { // only a pair tells a slow call from a slow event, so calls 1, 2, 4, 8 and so on are followed by one
		p.alone = p.alone%pairCycle + 1
		if p.alone&(p.alone-1) == 0 {
			p.limit = 2
		}
	}
}
