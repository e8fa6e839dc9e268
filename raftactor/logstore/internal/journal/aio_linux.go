package journal

import (
	"errors"
	"io"
	"os"
	"runtime"
	"syscall"
	"unsafe"
)

// asyncFile writes with the kernel's asynchronous I/O, and only its goroutine waits. In a write that blocks the thread, the Go runtime may leave the thread's
// processor unused until it notices. On one or two processors no message is sent or received for so long.
type asyncFile struct {
	file    *os.File // for writes past the page cache: others would block in io_submit
	context uintptr  // of io_setup
	ended   *os.File // an eventfd, which becomes readable when a write has ended
	request controlBlock
	small   int // writes of one sector since the last larger one
}

// manySmall is the number of successive writes of one sector from which on they block the thread. They come from one client that waits for each: the node has little else to
// do meanwhile, and a blocking write is 40 µs faster.
const manySmall = 32

// controlBlock is struct iocb of linux/aio_abi.h.
type controlBlock struct {
	_        [2]uint64
	command  uint16
	_        uint16
	file     uint32
	data     uint64
	size     uint64
	at       int64
	_        uint64
	flags    uint32
	notifyFD uint32
}

// completion is struct io_event of linux/aio_abi.h.
type completion struct {
	_       [2]uint64
	written int64 // or a negative error number
	_       int64
}

const (
	commandWrite = 1 // IOCB_CMD_PWRITE
	flagNotify   = 1 // IOCB_FLAG_RESFD
)

// newAsyncFile returns f itself if the kernel has no asynchronous I/O, or doesn't allow it.
func newAsyncFile(f *os.File) directFile {
	a := &asyncFile{file: f}
	if _, _, errno := syscall.Syscall(syscall.SYS_IO_SETUP, 1, uintptr(unsafe.Pointer(&a.context)), 0); errno != 0 {
		return f
	}
	fd, _, errno := syscall.Syscall(syscall.SYS_EVENTFD2, 0, syscall.O_CLOEXEC|syscall.O_NONBLOCK, 0)
	if errno != 0 {
		a.destroy()
		return f
	}
	a.ended = os.NewFile(fd, "eventfd")
	a.request = controlBlock{command: commandWrite, file: uint32(f.Fd()), flags: flagNotify, notifyFD: uint32(fd)}
	return a
}

// WriteAt must not be called concurrently.
func (a *asyncFile) WriteAt(data []byte, at int64) (int, error) {
	if a.small++; len(data) > sectorBytes {
		a.small = 0
	}
	if a.small >= manySmall {
		runtime.Gosched() // messages that are ready leave first: while the thread waits, they may have no processor
		return a.file.WriteAt(data, at)
	}
	for done := 0; done < len(data); {
		n, err := a.write(data[done:], at+int64(done))
		if done += n; err != nil {
			return done, err
		}
	}
	return len(data), nil
}

func (a *asyncFile) write(data []byte, at int64) (int, error) {
	a.request.data, a.request.size, a.request.at = uint64(uintptr(unsafe.Pointer(unsafe.SliceData(data)))), uint64(len(data)), at
	requests := [1]*controlBlock{&a.request}
	if _, _, errno := syscall.Syscall(syscall.SYS_IO_SUBMIT, a.context, 1, uintptr(unsafe.Pointer(&requests))); errno != 0 {
		return a.file.WriteAt(data, at) // nothing was written
	}
	var count [8]byte
	_, _ = a.ended.Read(count[:]) // io_getevents waits, too, but blocks the thread
	var ended [1]completion
	for {
		_, _, errno := syscall.Syscall6(syscall.SYS_IO_GETEVENTS, a.context, 1, 1, uintptr(unsafe.Pointer(&ended)), 0, 0)
		if errno == 0 {
			break
		}
		if errno != syscall.EINTR {
			return 0, os.NewSyscallError("io_getevents", errno)
		}
	}
	runtime.KeepAlive(data)
	switch n := ended[0].written; {
	case n < 0:
		return 0, &os.PathError{Op: "write", Path: a.file.Name(), Err: syscall.Errno(-n)}
	case n == 0:
		return 0, io.ErrShortWrite
	default:
		return int(n), nil
	}
}

func (a *asyncFile) destroy() {
	_, _, _ = syscall.Syscall(syscall.SYS_IO_DESTROY, a.context, 0, 0)
}

// Close must not be called during a write.
func (a *asyncFile) Close() error {
	a.destroy()
	return errors.Join(a.ended.Close(), a.file.Close())
}
