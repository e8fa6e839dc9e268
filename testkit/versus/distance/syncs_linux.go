package distance

import (
	"encoding/binary"
	"errors"
	"fmt"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

// syncTrap is the delay line for syncs, as seccomp_unotify(2) describes it. It holds at most one for each thread.
// The real sync follows the delay.
type syncTrap struct {
	listener int
	delay    time.Duration
	held     []heldSync
	released *series
}

type heldSync struct {
	id    uint64
	since time.Time
}

// notification is struct seccomp_notif of linux/seccomp.h.
type notification struct {
	id uint64
	_  [72]byte
}

// response is struct seccomp_notif_resp.
type response struct {
	id    uint64
	_     [12]byte
	flags uint32
}

// syncFilter reports fsync and fdatasync to the listener. A write to a file with O_DSYNC would be durable without
// either call, and a filter can't tell it from other writes. So opening such a file fails. Opening one with O_SYNC
// counts as one sync, because JetStream does that for small files that it writes at once.
func syncFilter() []unix.SockFilter {
	const (
		load    = unix.BPF_LD | unix.BPF_W | unix.BPF_ABS
		ifEqual = unix.BPF_JMP | unix.BPF_JEQ | unix.BPF_K
		ifSet   = unix.BPF_JMP | unix.BPF_JSET | unix.BPF_K
		answer  = unix.BPF_RET | unix.BPF_K

		callNumber, thirdArgument = 0, 32 // offsets in struct seccomp_data
	)
	openFlags := uint32(thirdArgument)
	if isBigEndian := binary.NativeEndian.Uint16([]byte{0, 1}) == 1; isBigEndian {
		openFlags += 4
	}
	return []unix.SockFilter{ // Jt and Jf are the lines to skip if a condition is true or false
		{Code: load, K: callNumber},
		{Code: ifEqual, K: unix.SYS_FSYNC, Jt: 4},
		{Code: ifEqual, K: unix.SYS_FDATASYNC, Jt: 3},
		{Code: ifEqual, K: unix.SYS_OPENAT, Jf: 5},
		{Code: load, K: openFlags},
		{Code: ifSet, K: unix.O_SYNC &^ unix.O_DSYNC, Jf: 1},
		{Code: answer, K: unix.SECCOMP_RET_USER_NOTIF},
		{Code: ifSet, K: unix.O_DSYNC, Jf: 1},
		{Code: answer, K: unix.SECCOMP_RET_ERRNO | uint32(unix.EINVAL)},
		{Code: answer, K: unix.SECCOMP_RET_ALLOW},
	}
}

func trapSyncs(delay time.Duration, released *series) (*syncTrap, error) {
	const (
		allThreads = unix.SECCOMP_FILTER_FLAG_TSYNC | unix.SECCOMP_FILTER_FLAG_TSYNC_ESRCH
		// Without the last flag, every signal would start the delay again.
		flags = allThreads | unix.SECCOMP_FILTER_FLAG_NEW_LISTENER | unix.SECCOMP_FILTER_FLAG_WAIT_KILLABLE_RECV
	)
	filter := syncFilter()
	program := unix.SockFprog{Len: uint16(len(filter)), Filter: &filter[0]}
	listener, _, errno := unix.Syscall(unix.SYS_SECCOMP, unix.SECCOMP_SET_MODE_FILTER, flags, uintptr(unsafe.Pointer(&program)))
	if errno != 0 {
		return nil, fmt.Errorf("installing a seccomp filter: %w", errno)
	}
	return &syncTrap{listener: int(listener), delay: delay, released: released}, nil
}

func (s *syncTrap) source() int { return s.listener }

func (s *syncTrap) take() error {
	var n notification
	waits, err := s.control(unix.SECCOMP_IOCTL_NOTIF_RECV, unsafe.Pointer(&n))
	if waits {
		s.held = append(s.held, heldSync{id: n.id, since: time.Now()})
	}
	return err
}

func (s *syncTrap) release() (time.Time, error) {
	for now := time.Now(); len(s.held) > 0; s.held = s.held[1:] {
		next := s.held[0]
		if due := next.since.Add(s.delay); due.After(now) {
			return due, nil
		}
		s.released.add(next.since)
		proceed := response{id: next.id, flags: unix.SECCOMP_USER_NOTIF_FLAG_CONTINUE}
		if _, err := s.control(unix.SECCOMP_IOCTL_NOTIF_SEND, unsafe.Pointer(&proceed)); err != nil {
			return time.Time{}, err
		}
	}
	return time.Time{}, nil
}

// control makes a request about a sync, and reports whether its thread was still waiting.
func (s *syncTrap) control(request uintptr, argument unsafe.Pointer) (bool, error) {
	for {
		_, _, errno := unix.Syscall(unix.SYS_IOCTL, uintptr(s.listener), request, uintptr(argument))
		if errno == 0 || errors.Is(errno, unix.ENOENT) {
			return errno == 0, nil
		}
		if !errors.Is(errno, unix.EINTR) {
			return false, fmt.Errorf("holding a sync: %w", errno)
		}
	}
}
