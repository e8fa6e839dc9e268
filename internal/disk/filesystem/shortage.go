package filesystem

import (
	"errors"
	"syscall"
)

// ErrInDoubt is wrapped by the error of a failed sync. The system may have dropped what it couldn't
// write, so a second sync would succeed without making it durable.
var ErrInDoubt = errors.New("it is unknown what has reached the disk")

// A Shortage is something that the system denies a process for a while. It says nothing about the
// content of a file, so the operation may be repeated. Its text tells an operator what is lacking.
type Shortage string

// The shortages.
const (
	NoSpace       Shortage = "the disk is full"
	NoDescriptors Shortage = "the process is out of file descriptors"
	NoMemory      Shortage = "the system is out of memory"
	NoAccess      Shortage = "access to the data directory is denied"
)

// ShortageOf returns the shortage that has caused an error, or "" if the error has another cause or
// wraps [ErrInDoubt].
func ShortageOf(err error) Shortage {
	errno, ok := errors.AsType[syscall.Errno](err)
	if !ok || errors.Is(err, ErrInDoubt) {
		return ""
	}
	switch errno {
	case syscall.ENOSPC, syscall.EDQUOT:
		return NoSpace
	case syscall.EMFILE, syscall.ENFILE:
		return NoDescriptors
	case syscall.ENOMEM:
		return NoMemory
	case syscall.EACCES, syscall.EPERM:
		return NoAccess
	}
	return nativeShortage(errno)
}

// IsShortage reports whether an operation has failed because of any [Shortage].
func IsShortage(err error) bool { return ShortageOf(err) != "" }

// IsNoSpace reports whether a write failed because the disk or the quota is full.
func IsNoSpace(err error) bool { return ShortageOf(err) == NoSpace }

// Descriptors says how a process shares out its limit of open files. The rest is for snapshots,
// files that are being written, and the app.
type Descriptors struct {
	Segments    int // of state files
	Logs        int // of the logs of topics
	Connections int // that all listeners together have accepted
}

// manyDescriptors stands for a limit that is higher or unknown.
const manyDescriptors = 1 << 24

// ShareDescriptors divides the present limit of this process.
func ShareDescriptors() Descriptors {
	limit := descriptorLimit()
	segments := min(limit/4, 4096)
	// A busy log whose file has to be closed pays a sync for it. So logs also get half of what state files don't need.
	logs := min(segments/2+(limit-4*segments)/2, 1<<16)
	return Descriptors{Segments: segments, Logs: logs, Connections: limit - segments - segments/2 - logs}
}
