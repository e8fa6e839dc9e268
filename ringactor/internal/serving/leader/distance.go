package leader

import "time"

const (
	// A quorum that always needs zonesAway is in other zones or has slow disks. A quorum that needs regionsAway
	// takes longer than any wait for other requests.
	zonesAway   = 3 * time.Millisecond
	regionsAway = 2 * gatherTimeMax
	// distancePeriod is for how long a quorum must stay slower before its distance grows.
	distancePeriod = 10 * time.Second

	// Between pipelineDepth and maxDepth entries of a partition may be in flight, depending on the distance.
	pipelineDepth = 4
	maxDepth      = 16
	// windowBytes is the size of pipelineDepth full entries. A window grows with the distance only while it holds
	// less, so a distant leader needs no more memory than a near one.
	windowBytes = 2 << 20
)

// distance estimates the time that the network and the disks need to answer a leader. It is a minimum, because load
// only adds to that time, and wider windows would make a busy processor busier. The zero value is no distance.
type distance struct {
	least time.Duration
	// floor is the shortest time in the present period, without the time that the server has spent in the handler.
	floor     time.Duration
	periodEnd time.Duration
}

// note adds the time that an answer took. The server has worked for a part of that time, and couldn't receive it then.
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

// spacing returns the time between two entries with which the depth lasts until the first one is applied.
func (d *distance) spacing() time.Duration { return d.least / time.Duration(d.depth()-2) }
