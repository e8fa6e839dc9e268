package distance

import (
	"errors"
	"fmt"
	"runtime"
	"slices"
	"time"

	"golang.org/x/sys/unix"
)

// Impose delays the packets and syncs of this process and of all that it starts, until it ends. The process must
// be root, in a new network namespace whose loopback is still off. It needs Linux 6.2 and the program ip.
func Impose(d Distance) (*Meter, error) {
	m := &Meter{}
	l, err := openLink(d.RoundTrip / 2)
	if err != nil {
		return nil, fmt.Errorf("delaying packets: %w", err)
	}
	lines := []delayLine{l}
	if d.Sync > 0 {
		s, err := trapSyncs(d.Sync, &m.syncs)
		if err != nil {
			return nil, fmt.Errorf("delaying syncs: %w", err)
		}
		lines = append(lines, s)
	}
	go func() { panic(fmt.Errorf("the relay has failed, so nothing more can be measured: %w", relay(lines))) }()
	return m, m.startProbe()
}

// A delayLine holds everything that arrives on a file descriptor for the same time, so the order is kept.
type delayLine interface {
	// source returns the file descriptor, or -1 while the line is full.
	source() int
	// take holds the next arrival. The source is readable.
	take() error
	// release lets go of what is due. It returns when the next arrival is due, or zero if the line is empty.
	release() (time.Time, error)
}

// relay serves the lines until one fails. It waits in ppoll, because Go's timers can be a millisecond late.
func relay(lines []delayLine) error {
	runtime.LockOSThread()
	// A cable doesn't get longer when the processors are busy. If the priority is refused, the meter shows the effect.
	_ = unix.SchedSetAttr(0, &unix.SchedAttr{Policy: unix.SCHED_FIFO, Priority: 1, Flags: unix.SCHED_FLAG_RESET_ON_FORK}, 0)
	sources, deadlines := make([]unix.PollFd, len(lines)), make([]time.Time, 0, len(lines))
	for {
		deadlines = deadlines[:0]
		for i, line := range lines {
			if sources[i].Revents != 0 {
				if err := line.take(); err != nil {
					return err
				}
			}
			due, err := line.release()
			if err != nil {
				return err
			}
			if !due.IsZero() {
				deadlines = append(deadlines, due)
			}
			sources[i] = unix.PollFd{Fd: int32(line.source()), Events: unix.POLLIN}
		}
		wait := time.Hour
		if len(deadlines) > 0 {
			wait = max(0, time.Until(slices.MinFunc(deadlines, time.Time.Compare)))
		}
		timeout := unix.NsecToTimespec(wait.Nanoseconds())
		if _, err := unix.Ppoll(sources, &timeout, nil); err != nil && !errors.Is(err, unix.EINTR) {
			return err
		}
	}
}
