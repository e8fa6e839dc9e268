package quictransport

import (
	"bufio"
	"context"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"net/netip"
	"sync"
	"syscall"

	"github.com/hupe1980/rivven-cluster/remote/transport"
)

const (
	// tlsRecordBytes is the most that one TLS record carries, and tlsRecordOverhead what it adds.
	tlsRecordBytes    = 16 << 10
	tlsRecordOverhead = 22
	// readAheadBytes lets one system call read several records.
	readAheadBytes = 128 << 10
	// unsentBytesMax is how much may wait in the kernel before it is sent for the first time. Without this limit the kernel takes megabytes,
	// which leave the outbox and its metric, and later go out in a burst that ignores the limit on Bulk.
	unsentBytesMax = 64 << 10
)

func listenTCP(address netip.AddrPort) (net.Listener, error) {
	network := "tcp"
	if address.Addr().Is4() {
		network = "tcp4" // or 0.0.0.0 would include IPv6
	}
	var config net.ListenConfig
	config.SetMultipathTCP(false)
	return config.Listen(context.Background(), network, address.String())
}

// dialTCP dials from the IP address of the UDP socket, so that a firewall sees the same source for both.
func dialTCP(ctx context.Context, from netip.Addr, to netip.AddrPort) (net.Conn, error) {
	dialer := net.Dialer{Control: func(_, _ string, socket syscall.RawConn) error { return socket.Control(limitUnsent) }}
	if !from.IsUnspecified() {
		dialer.LocalAddr = net.TCPAddrFromAddrPort(netip.AddrPortFrom(from, 0))
	}
	return dialer.DialContext(ctx, "tcp", to.String())
}

// tcpConn is a TCP connection with TLS. One goroutine may read while another writes.
type tcpConn struct {
	tls    *tls.Conn
	socket *tcpSocket
}

func newTCPConn(raw net.Conn, side func(net.Conn, *tls.Config) *tls.Conn, config *tls.Config) *tcpConn {
	socket := &tcpSocket{Conn: raw, in: io.LimitReader(raw, strangerBytesMax)}
	return &tcpConn{tls: side(socket, config), socket: socket}
}

func (c *tcpConn) handshake() error {
	if err := c.tls.Handshake(); err != nil {
		return err
	}
	if c.tls.ConnectionState().NegotiatedProtocol != TCPProtocol {
		return errors.New("no protocol in common")
	}
	return nil
}

// establish lifts the limit for strangers. From now on close also discards what the kernel hasn't sent, because QUIC either sends those
// bytes again or has ended too.
func (c *tcpConn) establish(readAhead int) {
	c.socket.isEstablished = true
	c.socket.in = c.socket.Conn
	if readAhead > 0 {
		c.socket.in = bufio.NewReaderSize(c.socket.Conn, readAhead)
	}
	if tcp, ok := c.socket.Conn.(*net.TCPConn); ok {
		_ = tcp.SetLinger(0)
	}
}

// close never blocks, as the farewell of TLS could. The QUIC stream says where the data ends.
func (c *tcpConn) close() { _ = c.socket.Close() }

// write sends p with one system call, where TLS would make one for each record. The connection must be established.
func (c *tcpConn) write(p []byte) error {
	c.socket.swapGathered(transport.TakeLarge(len(p) + (len(p)/tlsRecordBytes+1)*tlsRecordOverhead)[:0])
	_, err := c.tls.Write(p)
	records := c.socket.swapGathered(nil)
	defer transport.GiveLarge(records)
	if err == nil {
		_, err = c.socket.Conn.Write(records)
	}
	return err
}

// tcpSocket lies between TLS and the system.
//
// Once it is established, its Write never blocks. TLS also writes from within a read, to send an alert, and that read would otherwise hang
// beyond its deadline if the path is silent. Such alerts are dropped, because the connection is closed next.
type tcpSocket struct {
	net.Conn
	in            io.Reader
	isEstablished bool

	mu       sync.Mutex
	gathered []byte // nil outside of tcpConn.write
}

func (s *tcpSocket) Read(p []byte) (int, error) { return s.in.Read(p) }

func (s *tcpSocket) Write(p []byte) (int, error) {
	if !s.isEstablished {
		return s.Conn.Write(p)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.gathered != nil {
		s.gathered = append(s.gathered, p...)
	}
	return len(p), nil
}

func (s *tcpSocket) swapGathered(next []byte) []byte {
	s.mu.Lock()
	defer s.mu.Unlock()
	last := s.gathered
	s.gathered = next
	return last
}
