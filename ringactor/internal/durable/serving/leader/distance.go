package leader

import "time"

const (
	// If even the fastest commit takes zonesAway, the replicas are in other zones or have slow disks. From regionsAway
	// on, a commit takes longer than requests ever wait to share an entry.
	zonesAway   = 3 * time.Millisecond
	regionsAway = 2 * gatherTimeMax
	// distancePeriod is how long all answers of a quorum must stay slower before the estimate of its latency rises.
	distancePeriod = 10 * time.Second

	// Between pipelineDepth and maxDepth entries of a partition may be in flight, depending on the latency of commits.
	pipelineDepth = 4
	maxDepth      = 16
	// windowBytes is the size of pipelineDepth full entries. More entries than that are put in flight only while their
	// total size is smaller, so a leader with distant replicas needs no extra memory.
	windowBytes = 2 << 20
)

// distance estimates the latency of a leader's quorum, as caused by the network and the disks. It tracks the minimum,
// because load only adds to that time, and more entries in flight would make a busy processor busier. The zero value
// means no latency.
type distance struct {
	least time.Duration
	// floor is the shortest time in the present period, without the time that the server has spent in the handler.
	floor     time.Duration
	periodEnd time.Duration
}

// note records how long a quorum took to answer. worked is the part of that time in which the server ran handlers, and
// so couldn't receive the answer.
func (d *distance) note(now, took, worked time.Duration) {
	waited := max(took-worked, 0)
	if d.periodEnd == 0 || waited < d.floor {
		d.floor = waited
	}
	d.least = min(d.least, took)
	if now >= d.periodEnd {
		d.least, d.floor, d.periodEnd = max(d.least, d.floor), waited, now+distancePeriod
	}
}

func (d *distance) spansZones() bool   { return d.least >= zonesAway }
func (d *distance) spansRegions() bool { return d.least >= regionsAway }

// depth returns how many entries may be in flight.
func (d *distance) depth() int { return min(max(int(d.least/zonesAway), pipelineDepth), maxDepth) }

// spacing returns the interval between proposals that spreads the allowed entries in flight over the time of one commit.
func (d *distance) spacing() time.Duration { return d.least / time.Duration(d.depth()-2) }
