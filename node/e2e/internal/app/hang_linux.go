package main

import (
	"context"
	"runtime"
	"unsafe"

	"golang.org/x/sys/unix"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/hupe1980/rivven-cluster/node"
)

// The route "hang" makes this process's disk writes wait in the kernel for ever. "collect" runs the garbage collector.
func init() {
	routes["hang"] = func(context.Context, *node.Node, request) (number, error) {
		return wrapperspb.Int64(0), hangIn(unix.SYS_IO_SUBMIT, unix.SYS_PWRITE64, unix.SYS_FDATASYNC, unix.SYS_FSYNC)
	}
	routes["collect"] = func(context.Context, *node.Node, request) (number, error) {
		runtime.GC()
		return wrapperspb.Int64(0), nil
	}
}

// hangIn hands some system calls of all threads to a seccomp listener that never answers.
func hangIn(calls ...uint32) error {
	filter := []unix.SockFilter{{Code: unix.BPF_LD | unix.BPF_W | unix.BPF_ABS}} // the number of the call
	for _, call := range calls {
		filter = append(filter, unix.SockFilter{Code: unix.BPF_JMP | unix.BPF_JEQ, K: call, Jf: 1},
			unix.SockFilter{Code: unix.BPF_RET, K: unix.SECCOMP_RET_USER_NOTIF})
	}
	filter = append(filter, unix.SockFilter{Code: unix.BPF_RET, K: unix.SECCOMP_RET_ALLOW})
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	if err := unix.Prctl(unix.PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0); err != nil {
		return err
	}
	const flags = unix.SECCOMP_FILTER_FLAG_NEW_LISTENER | unix.SECCOMP_FILTER_FLAG_TSYNC | unix.SECCOMP_FILTER_FLAG_TSYNC_ESRCH
	program := &unix.SockFprog{Len: uint16(len(filter)), Filter: &filter[0]}
	if _, _, errno := unix.Syscall(unix.SYS_SECCOMP, unix.SECCOMP_SET_MODE_FILTER, flags, uintptr(unsafe.Pointer(program))); errno != 0 {
		return errno
	}
	return nil
}
