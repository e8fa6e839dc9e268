//go:build unix

package child

import (
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// supervisorName is the first argument of a supervisor. The others are the descriptors for orders
// and for reports, the path of the command, and the command's arguments.
const supervisorName = "job-supervisor"

// order is a line of JSON to the supervisor. The first one has Start and Deadline.
type order struct {
	Start    *startOrder
	Deadline *sharedDeadline
	Sweep    *sweepOrder

	Signal syscall.Signal
	// GroupHasIt means that Signal was sent to the whole process group of the supervisor's parent.
	GroupHasIt bool
}

type startOrder struct {
	Grace    time.Duration
	OwnGroup bool // Otherwise the command stays in the process group of the supervisor's parent.
}

// sweepOrder answers the report that the command has exited, and begins the grace period.
type sweepOrder struct {
	GroupSignal syscall.Signal // a signal that the group has got, and whose order is still to come
}

// report is a line of JSON from the supervisor. There is one when the command has started, one if it
// exits and leaves processes behind, and a last one with End.
type report struct {
	Command    int // the process id
	StartError syscall.Errno
	End        *endReport
}

type endReport struct {
	Code    int
	Expired bool
}

// sharedDeadline is a [Deadline] on the system's monotonic clock. Unlike a duration, it stays right
// if either process is suspended while the order is on its way.
type sharedDeadline struct{ Terminate, Kill time.Duration }

func onSharedClock(d Deadline) *sharedDeadline {
	now := sharedClock() // It is read first, so that a pause can only make the deadline earlier.
	return &sharedDeadline{Terminate: now + time.Until(d.Terminate), Kill: now + time.Until(d.Kill)}
}

func sharedClock() time.Duration {
	var now unix.Timespec
	_ = unix.ClockGettime(unix.CLOCK_MONOTONIC, &now) // Every system has this clock.
	return time.Duration(now.Nano())
}
