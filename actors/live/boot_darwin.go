package live

import (
	"time"

	"golang.org/x/sys/unix"
)

// BootClock reports whether [Env.Boot] counts the time that the machine was suspended.
const BootClock = true

// On Darwin, CLOCK_MONOTONIC continues while the machine is suspended (clock_gettime(3)).
func bootTime() time.Duration {
	var ts unix.Timespec
	if err := unix.ClockGettime(unix.CLOCK_MONOTONIC, &ts); err != nil {
		panic("live: CLOCK_MONOTONIC: " + err.Error())
	}
	return time.Duration(ts.Nano())
}
