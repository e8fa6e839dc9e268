// Package vitals connects the checkup of a node, which decides whether the node is slower than its peers,
// with the parts that supply its measurements and act on its verdict.
package vitals

import "time"

// TagSlow is the member tag of a node that is much slower than its peers. Its value is the cause.
const TagSlow = "cluster$slow"

// TakeDisk asks the log store what it has written since the last such request. The answer is a [*Disk]. Local message.
type TakeDisk struct{}

// Disk sums up a number of syncs.
type Disk struct {
	Syncs int
	Bytes uint64

	seconds, squares float64
}

// AddSync counts a sync.
func (d *Disk) AddSync(took time.Duration) {
	d.Syncs++
	d.seconds += took.Seconds()
	d.squares += took.Seconds() * took.Seconds()
}

// SyncTime returns the mean duration of the syncs, weighted by their durations. A long sync holds up
// more writes than a short one, so a plain mean would hide a disk that stalls.
func (d *Disk) SyncTime() time.Duration {
	if d.seconds == 0 {
		return 0
	}
	return time.Duration(d.squares / d.seconds * float64(time.Second))
}
