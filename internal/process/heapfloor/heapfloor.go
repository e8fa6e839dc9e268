// Package heapfloor keeps the garbage collector from running all the time in a busy process with a small heap.
//
// By default Go collects whenever the heap has doubled, so a node with 10 MiB of live data collects after every 10 MiB
// that it allocates. The floor raises GOGC, so that the heap may grow by up to 64 MiB between two collections:
//
//	live heap   GOGC   collected at
//	    4 MiB   1600         68 MiB
//	   16 MiB    400         80 MiB
//	   64 MiB    100        128 MiB, as by default
//
// An idle process keeps the default, and so stays small. A large unused allocation would be simpler, but it would
// count towards GOMEMLIMIT, show in all heap metrics, and let an idle process grow too.
//
// The collector belongs to the whole process, so only a function that stands for main may call [Start].
package heapfloor

import (
	"os"
	"runtime/debug"
	"runtime/metrics"
	"sync"
	"time"
)

const (
	floor = 64 << 20
	// minMemory is what a process must have to afford the floor. It leaves room for a live heap that multiplies
	// within one interval, while GOGC is still high.
	minMemory = 16 * floor
	interval  = 100 * time.Millisecond
	// A process is busy for idleIntervals after each interval in which it has allocated busyBytes.
	busyBytes, idleIntervals = 1 << 20, 100
	// maxPercent makes the runtime's own minimum, which is 4 MiB for each 100 percent, equal to the floor.
	defaultPercent, maxPercent = 100, 1600
)

var (
	// mu makes a change of GOGC and of raisedTo one step.
	mu sync.Mutex
	// raisedTo is the GOGC that the floor has last set.
	raisedTo = defaultPercent
)

// Start keeps the floor until the process ends, or until other code sets GOGC. memory is the most that the process may
// use, or 0 if that is unknown. Start does nothing if the user has set GOGC, or if the memory is below 1 GiB.
func Start(memory uint64) {
	if os.Getenv("GOGC") != "" || 0 < memory && memory < minMemory {
		return
	}
	go func() {
		var p policy
		for range time.Tick(interval) {
			if !set(p.percent(read("/gc/heap/allocs:bytes"), read("/gc/heap/live:bytes")+read("/gc/scan/stack:bytes"))) {
				return
			}
		}
	}()
}

// GCPercent returns GOGC as it would be without the floor, which is what a large heap gets. It is negative for "off".
func GCPercent() int {
	mu.Lock()
	defer mu.Unlock()
	if now := currentPercent(); now != raisedTo {
		return now
	}
	return defaultPercent
}

// set reports false, and changes nothing, if other code has set GOGC.
func set(percent int) bool {
	mu.Lock()
	defer mu.Unlock()
	if currentPercent() != raisedTo {
		return false
	}
	if percent != raisedTo { // each change stops the world
		debug.SetGCPercent(percent)
		raisedTo = percent
	}
	return true
}

func currentPercent() int { return int(int64(read("/gc/gogc:percent"))) } //nolint:gosec // "off" is stored as -1

func read(name string) uint64 {
	sample := []metrics.Sample{{Name: name}}
	metrics.Read(sample)
	return sample[0].Value.Uint64()
}

// policy chooses GOGC for each interval.
type policy struct {
	allocated uint64
	// busyFor is the number of intervals until the process counts as idle.
	busyFor int
}

// percent takes the bytes that the process has ever allocated, and those that the last collection has scanned or kept.
func (p *policy) percent(allocated, live uint64) int {
	p.busyFor = max(p.busyFor-1, 0)
	if allocated-p.allocated >= busyBytes {
		p.busyFor = idleIntervals
	}
	p.allocated = allocated
	if p.busyFor == 0 {
		return defaultPercent
	}
	const step = 25 // so that a steady heap causes no changes
	percent := min(100*floor/max(live, 1), maxPercent) / step * step
	return max(int(percent), defaultPercent)
}
