package quictransport

import (
	"errors"
	"net"
	"slices"
	"syscall"

	"golang.org/x/net/ipv4"

	"github.com/hupe1980/rivven-cluster/actors"
)

// The error numbers of Windows sockets, which package syscall doesn't name.
const (
	wsaMessageSize syscall.Errno = 10040
	wsaNetDown     syscall.Errno = 10050
	wsaNetUnreach  syscall.Errno = 10051
	wsaNetReset    syscall.Errno = 10052
	wsaConnReset   syscall.Errno = 10054
	wsaNoBuffers   syscall.Errno = 10055
	wsaConnRefused syscall.Errno = 10061
	wsaHostDown    syscall.Errno = 10064
	wsaHostUnreach syscall.Errno = 10065
)

// longHeader is set in the first byte of the packets of a handshake (RFC 9000 section 17.2).
const longHeader = 0x80

// losses turns send errors that may pass into lost packets, which QUIC sends again. quic-go would
// close the connection.
type losses struct{ unsent actors.Counter }

func (l *losses) countLosses(unsent actors.Counter) { l.unsent = unsent }

// isLoss reports whether an error of a send counts as the loss of the packet.
func (l *losses) isLoss(packet []byte, err error) bool {
	number, ok := errors.AsType[syscall.Errno](err)
	if !ok || l.unsent == nil {
		return false
	}
	switch number {
	case syscall.ENOBUFS, syscall.ENOMEM, syscall.ECONNREFUSED, wsaNoBuffers:
	case syscall.EPERM, syscall.EACCES, syscall.EADDRNOTAVAIL, syscall.ENETDOWN, syscall.ENETUNREACH,
		syscall.EHOSTDOWN, syscall.EHOSTUNREACH, wsaNetDown, wsaNetUnreach, wsaHostUnreach:
		if len(packet) > 0 && packet[0]&longHeader != 0 {
			return false // the dial names the cause, and tries the next address at once
		}
	default:
		return false
	}
	l.unsent.Add(1)
	return true
}

// tolerateLosses returns a socket that returns no errors that may pass. It tells onReadError about those of reads.
func tolerateLosses(packets net.PacketConn, unsent actors.Counter, onReadError func(error)) net.PacketConn {
	switch c := packets.(type) {
	case *net.UDPConn:
		return &plainConn{c, losses{unsent}, ipv4.NewPacketConn(c), onReadError}
	case interface{ countLosses(actors.Counter) }:
		c.countLosses(unsent)
	}
	return packets
}

// plainConn is a socket without offload.
type plainConn struct {
	*net.UDPConn
	losses
	batch       *ipv4.PacketConn
	onReadError func(error)
}

// WriteMsgUDP sends a packet.
func (c *plainConn) WriteMsgUDP(b, oob []byte, to *net.UDPAddr) (n, oobn int, err error) {
	if n, oobn, err = c.UDPConn.WriteMsgUDP(b, oob, to); c.isLoss(b, err) {
		return len(b), len(oob), nil
	}
	if size, rest := refusedSegments(err, oob); size > 0 {
		return len(b), len(oob), sendEach(c.WriteMsgUDP, b, size, rest, to)
	}
	return n, oobn, err
}

// sendEach sends the packets of a segmented send one by one. quic-go does that only after EIO, and with a data race.
func sendEach(write func(b, oob []byte, to *net.UDPAddr) (int, int, error), b []byte, size int, oob []byte, to *net.UDPAddr) error {
	for packet := range slices.Chunk(b, size) {
		if _, _, err := write(packet, oob, to); err != nil {
			return err
		}
	}
	return nil
}

// WriteTo sends a packet on systems without control messages.
func (c *plainConn) WriteTo(b []byte, to net.Addr) (n int, err error) {
	if n, err = c.UDPConn.WriteTo(b, to); c.isLoss(b, err) {
		return len(b), nil
	}
	return n, err
}
