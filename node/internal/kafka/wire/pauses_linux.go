package wire

import (
	"time"

	"golang.org/x/sys/unix"
)

// timeSuspended returns how long the machine has slept since it was booted.
func timeSuspended() (_ time.Duration, isKnown bool) {
	var awake, total unix.Timespec
	if unix.ClockGettime(unix.CLOCK_MONOTONIC, &awake) != nil || unix.ClockGettime(unix.CLOCK_BOOTTIME, &total) != nil {
		return 0, false
	}
	return time.Duration(total.Nano() - awake.Nano()), true
}
