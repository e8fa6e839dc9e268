//go:build unix

package live

import (
	"time"

	"golang.org/x/sys/unix"
)

// ProcessorTime returns the processor time that the process has used, and false if that is unknown.
func (*Env) ProcessorTime() (time.Duration, bool) {
	var usage unix.Rusage
	err := unix.Getrusage(unix.RUSAGE_SELF, &usage)
	return time.Duration(usage.Utime.Nano() + usage.Stime.Nano()), err == nil
}
