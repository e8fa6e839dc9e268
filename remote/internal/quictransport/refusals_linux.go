package quictransport

import (
	"encoding/binary"
	"errors"
	"net"
	"net/netip"
	"os"
	"sync/atomic"
	"syscall"
	"time"
)

const (
	recvErr4 = 11 // IP_RECVERR of linux/in.h
	recvErr6 = 25 // IPV6_RECVERR of linux/in6.h

	refusalsAtOnce   = 64 // reports that one call reads
	pendingErrorsMax = 4  // of earlier packets, which a call that sends may get
)

// refusals reads the reports of a socket about packets that another machine has refused (ICMP). The kernel also returns such a report as the error of the
// next call that reads or sends, whatever that call is about.
type refusals struct {
	raw  syscall.RawConn // nil: the kernel does not report them
	call atomic.Pointer[func(netip.AddrPort)]
}

// OnRefused sets the function that is called with the address of each packet to a port on which no process listens. It must not block.
func (c *groConn) OnRefused(f func(netip.AddrPort)) { c.refusals.call.Store(&f) }

func (r *refusals) enable(conn *net.UDPConn) {
	raw, err := conn.SyscallConn()
	if err != nil {
		return
	}
	_ = raw.Control(func(fd uintptr) {
		err4 := syscall.SetsockoptInt(int(fd), syscall.IPPROTO_IP, recvErr4, 1)
		err6 := syscall.SetsockoptInt(int(fd), syscall.IPPROTO_IPV6, recvErr6, 1)
		if err4 == nil || err6 == nil {
			r.raw = raw
		}
	})
}

// WriteMsgUDP sends a packet. It tries again after errors that may be about earlier packets.
func (c *groConn) WriteMsgUDP(b, oob []byte, to *net.UDPAddr) (n, oobn int, err error) {
	for range pendingErrorsMax {
		n, oobn, err = c.UDPConn.WriteMsgUDP(b, oob, to)
		if err == nil || !c.refusals.mayBeEarlier(err) {
			break
		}
		c.refusals.report()
	}
	if c.isLoss(b, err) {
		return len(b), len(oob), nil
	}
	if size, rest := refusedSegments(err, oob); size > 0 {
		return len(b), len(oob), sendEach(c.WriteMsgUDP, b, size, rest, to)
	}
	return n, oobn, err
}

// mayBeEarlier reports whether an error may be about a packet that was sent before.
func (r *refusals) mayBeEarlier(err error) bool {
	var number syscall.Errno
	if r.raw == nil || !errors.As(err, &number) {
		return false
	}
	switch number {
	case syscall.ECONNREFUSED, syscall.EHOSTUNREACH, syscall.ENETUNREACH, syscall.EHOSTDOWN, syscall.ENONET, syscall.EPROTO, syscall.ENOPROTOOPT,
		syscall.EMSGSIZE, syscall.EACCES, syscall.EOPNOTSUPP:
		return true
	}
	return false
}

// wait handles an error while reading, and reports whether to read again. failures counts the errors in a row.
// No number of them ends the reading: a node whose peers are all down receives nothing else, and quic-go never reads again after an error.
func (r *refusals) wait(err error, failures int) bool {
	if r.raw == nil || errors.Is(err, net.ErrClosed) || errors.Is(err, os.ErrDeadlineExceeded) {
		return false
	}
	r.report()
	if failures > quickRetries {
		time.Sleep(time.Millisecond)
	}
	return true
}

// report reads what the kernel has reported.
func (r *refusals) report() {
	var refused []netip.AddrPort
	_ = r.raw.Control(func(fd uintptr) {
		var packet [1]byte
		var control [256]byte
		for range refusalsAtOnce {
			_, n, _, to, err := syscall.Recvmsg(int(fd), packet[:], control[:], syscall.MSG_ERRQUEUE|syscall.MSG_DONTWAIT)
			if err != nil {
				return
			}
			if address := addressOf(to); address.IsValid() && isRefusal(control[:n]) {
				refused = append(refused, address)
			}
		}
	})
	if call := r.call.Load(); call != nil {
		for _, address := range refused {
			(*call)(address)
		}
	}
}

// isRefusal reports whether a report says that no process listens on a port. It begins with the error number and the origin (struct sock_extended_err).
func isRefusal(control []byte) bool {
	messages, err := syscall.ParseSocketControlMessage(control)
	if err != nil {
		return false
	}
	const originICMP, originICMP6 = 2, 3
	for _, m := range messages {
		isReport := m.Header.Level == syscall.IPPROTO_IP && m.Header.Type == recvErr4 || m.Header.Level == syscall.IPPROTO_IPV6 && m.Header.Type == recvErr6
		if isReport && len(m.Data) >= 8 && (m.Data[4] == originICMP || m.Data[4] == originICMP6) {
			return syscall.Errno(binary.NativeEndian.Uint32(m.Data)) == syscall.ECONNREFUSED
		}
	}
	return false
}

func addressOf(to syscall.Sockaddr) netip.AddrPort {
	switch to := to.(type) {
	case *syscall.SockaddrInet4:
		return netip.AddrPortFrom(netip.AddrFrom4(to.Addr), uint16(to.Port)) //nolint:gosec // it is a port
	case *syscall.SockaddrInet6:
		return netip.AddrPortFrom(netip.AddrFrom16(to.Addr).Unmap(), uint16(to.Port)) //nolint:gosec // it is a port
	}
	return netip.AddrPort{}
}
