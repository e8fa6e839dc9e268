package live

import (
	"time"

	"golang.org/x/sys/windows"
)

// ProcessorTime returns the processor time that the process has used, and false if that is unknown.
func (*Env) ProcessorTime() (time.Duration, bool) {
	var created, exited, kernel, user windows.Filetime
	err := windows.GetProcessTimes(windows.CurrentProcess(), &created, &exited, &kernel, &user)
	length := func(t windows.Filetime) time.Duration { // in units of 100 ns
		return (time.Duration(t.HighDateTime)<<32 | time.Duration(t.LowDateTime)) * 100
	}
	return length(kernel) + length(user), err == nil
}
