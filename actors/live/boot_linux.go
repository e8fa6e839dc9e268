package live

import (
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"
)

// BootClock reports whether [Env.Boot] counts the time that the machine was suspended.
const BootClock = true

func bootTime() time.Duration { return systemBootClock.now() }

var (
	processStart    = time.Now()
	systemBootClock = bootClock{
		goClocks: func() (wall, monotonic time.Duration) {
			now := time.Now()
			return time.Duration(now.UnixNano()), now.Sub(processStart)
		},
		bootClock: func() time.Duration {
			var ts unix.Timespec
			if err := unix.ClockGettime(unix.CLOCK_BOOTTIME, &ts); err != nil {
				panic("live: CLOCK_BOOTTIME: " + err.Error())
			}
			return time.Duration(ts.Nano())
		},
	}
)

// clockTolerance is how much the difference between the wall clock and the monotonic clock may change without a reason.
const clockTolerance = time.Millisecond

// bootClock computes CLOCK_BOOTTIME from the clocks that Go reads without a system call. A system call for each reading took a tenth of a busy node's processor time.
//
// CLOCK_BOOTTIME is the monotonic clock and the time in suspension. A suspension changes the difference between the wall clock and the monotonic clock by the same
// time. As long as that difference stays the same, so does the offset of CLOCK_BOOTTIME. Safe for concurrent use.
type bootClock struct {
	goClocks  func() (wall, monotonic time.Duration)
	bootClock func() time.Duration // the system call

	mu      sync.Mutex // held while offsets are measured
	offsets atomic.Pointer[clockOffsets]
}

// clockOffsets are the differences between two clocks and the monotonic clock.
type clockOffsets struct{ wall, boot time.Duration }

func (c *bootClock) now() time.Duration {
	for {
		wall, monotonic := c.goClocks()
		if known := c.offsets.Load(); known != nil && (wall-monotonic-known.wall).Abs() <= clockTolerance {
			return monotonic + known.boot
		}
		c.measure()
	}
}

// measure updates the offsets. This goroutine may be interrupted between two readings, so a measured offset can be too small, but never too large. The largest one
// counts, which also means that the clock never goes back.
func (c *bootClock) measure() {
	c.mu.Lock()
	defer c.mu.Unlock()
	var updated clockOffsets
	if known := c.offsets.Load(); known != nil {
		updated.boot = known.boot
	}
	for range 3 {
		wall, monotonic := c.goClocks()
		updated.wall = wall - monotonic
		boot := c.bootClock()
		_, monotonic = c.goClocks()
		updated.boot = max(updated.boot, boot-monotonic)
	}
	c.offsets.Store(&updated)
}
