package quictransport

import (
	"encoding/binary"
	"net"
	"os"
	"strconv"
	"sync"
	"syscall"
	"unsafe"

	"golang.org/x/net/ipv4"
	"golang.org/x/sys/unix"
)

// An ordinary system call wakes the runtime's monitor thread, which then polls every 20 µs in case the call blocks. A node
// that is often idle for a moment pays for that with each packet. So the socket makes raw calls, of which the runtime
// knows nothing. That is safe only because they never block: a raw call that waited would hold up the garbage collector,
// and with it the whole process. The calls run inside syscall.RawConn, which keeps the descriptor open and does the waiting.

// socketAddress is a struct sockaddr_in or sockaddr_in6.
type socketAddress struct {
	family uint16
	port   [2]byte
	ip4    [4]byte // the flow label in IPv6
	ip6    [16]byte
	scope  uint32
}

// point lets a header refer to the address, one buffer and its control messages.
func (a *socketAddress) point(h *unix.Msghdr, vector *unix.Iovec, data, control []byte) {
	vector.Base = unsafe.SliceData(data)
	vector.SetLen(len(data))
	*h = unix.Msghdr{Name: (*byte)(unsafe.Pointer(a)), Namelen: unix.SizeofSockaddrInet6, Iov: vector, Iovlen: 1, Control: unsafe.SliceData(control)}
	h.SetControllen(len(control))
}

// rawReader reads several messages with one call. Only one goroutine may use it.
type rawReader struct {
	raw      syscall.RawConn
	messages [groMessages]ipv4.Message
	zones    map[uint32]string // the names of this machine's interfaces

	// The arguments and results of receive are fields, so that a call allocates nothing.
	call    func(fd uintptr) bool
	senders [groMessages]socketAddress
	vectors [groMessages]unix.Iovec
	headers [groMessages]struct { // struct mmsghdr
		unix.Msghdr
		size uint32
	}
	flags, count uintptr
	errno        syscall.Errno
}

func newRawReader(raw syscall.RawConn) *rawReader {
	r := &rawReader{raw: raw, zones: map[uint32]string{0: ""}}
	r.call = r.receive
	for i := range r.messages {
		r.messages[i] = ipv4.Message{Buffers: [][]byte{make([]byte, groBytes)}, OOB: make([]byte, groControl)}
	}
	return r
}

// read waits for at least one message. The buffers are valid until the next call.
func (r *rawReader) read(flags int) ([]ipv4.Message, error) {
	r.flags = uintptr(flags | unix.MSG_DONTWAIT)
	for i, m := range &r.messages {
		r.senders[i].point(&r.headers[i].Msghdr, &r.vectors[i], m.Buffers[0], m.OOB)
	}
	if err := r.raw.Read(r.call); err != nil {
		return nil, err
	}
	if r.errno != 0 {
		return nil, &net.OpError{Op: "read", Net: "udp", Err: os.NewSyscallError("recvmmsg", r.errno)}
	}
	for i := range r.count {
		m, h := &r.messages[i], &r.headers[i]
		m.N, m.NN, m.Flags, m.Addr = int(h.size), int(h.Controllen), int(h.Flags), r.decode(r.senders[i])
	}
	return r.messages[:r.count], nil
}

func (r *rawReader) receive(fd uintptr) (done bool) {
	for r.errno = unix.EINTR; r.errno == unix.EINTR; {
		r.count, _, r.errno = syscall.RawSyscall6(unix.SYS_RECVMMSG, fd, uintptr(unsafe.Pointer(&r.headers)), groMessages, r.flags, 0, 0)
	}
	return r.errno != unix.EAGAIN
}

func (r *rawReader) decode(a socketAddress) *net.UDPAddr {
	port := int(binary.BigEndian.Uint16(a.port[:]))
	if a.family == unix.AF_INET {
		return &net.UDPAddr{IP: a.ip4[:], Port: port}
	}
	zone, isKnown := r.zones[a.scope]
	if !isKnown {
		zone = strconv.Itoa(int(a.scope))
		if link, err := net.InterfaceByIndex(int(a.scope)); err == nil {
			zone = link.Name
		}
		r.zones[a.scope] = zone
	}
	return &net.UDPAddr{IP: a.ip6[:], Port: port, Zone: zone}
}

// rawWriter sends packets. It is safe for concurrent use.
type rawWriter struct {
	conn   *net.UDPConn
	raw    syscall.RawConn
	isIPv4 bool // otherwise the socket is for IPv6, and perhaps for mapped IPv4 addresses too

	mu       sync.Mutex // guards the arguments and the result of send
	call     func(fd uintptr) bool
	receiver socketAddress
	vector   unix.Iovec
	header   unix.Msghdr
	errno    syscall.Errno
}

func newRawWriter(conn *net.UDPConn, raw syscall.RawConn) *rawWriter {
	local, _ := conn.LocalAddr().(*net.UDPAddr)
	w := &rawWriter{conn: conn, raw: raw, isIPv4: local.AddrPort().Addr().Is4()}
	w.call = w.send
	return w
}

// write behaves like [net.UDPConn.WriteMsgUDP]. It returns the same errors too, because quic-go looks into them.
func (w *rawWriter) write(b, oob []byte, to *net.UDPAddr) (n, oobn int, err error) {
	ip := to.AddrPort().Addr().Unmap()
	if !ip.IsValid() || ip.IsUnspecified() || ip.Zone() != "" || w.isIPv4 && !ip.Is4() {
		return w.conn.WriteMsgUDP(b, oob, to)
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.isIPv4 {
		w.receiver = socketAddress{family: unix.AF_INET, ip4: ip.As4()}
	} else {
		w.receiver = socketAddress{family: unix.AF_INET6, ip6: ip.As16()}
	}
	binary.BigEndian.PutUint16(w.receiver.port[:], uint16(to.Port))
	w.receiver.point(&w.header, &w.vector, b, oob)
	if err := w.raw.Write(w.call); err != nil {
		return 0, 0, err
	}
	if w.errno != 0 {
		return 0, 0, &net.OpError{Op: "write", Net: "udp", Source: w.conn.LocalAddr(), Addr: to, Err: os.NewSyscallError("sendmsg", w.errno)}
	}
	return len(b), len(oob), nil
}

func (w *rawWriter) send(fd uintptr) (done bool) {
	for w.errno = unix.EINTR; w.errno == unix.EINTR; {
		_, _, w.errno = syscall.RawSyscall(unix.SYS_SENDMSG, fd, uintptr(unsafe.Pointer(&w.header)), unix.MSG_DONTWAIT)
	}
	return w.errno != unix.EAGAIN
}
