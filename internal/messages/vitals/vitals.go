// Package vitals has the signs of health that the parts of a node report.
//
// The log store, the logs of topics and the router supply measurements to the checkup, which decides whether the node is slower than its
// peers. The server of a partition tells the status and the hosting whether it handles requests.
package vitals

import "time"

// TakeCalls asks the router how many requests the app has made since the last such message. The answer is a [Calls].
// Local message.
type TakeCalls struct{}

// Calls answers [TakeCalls].
type Calls uint64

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

// Busy returns the time that all syncs took together.
func (d *Disk) Busy() time.Duration { return time.Duration(d.seconds * float64(time.Second)) }

// SyncTime returns the mean duration of the syncs, weighted by their durations. A long sync holds up
// more writes than a short one, so a plain mean would hide a disk that stalls.
func (d *Disk) SyncTime() time.Duration {
	if d.seconds == 0 {
		return 0
	}
	return time.Duration(d.squares / d.seconds * float64(time.Second))
}
