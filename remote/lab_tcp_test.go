package remote

import (
	"context"
	"net"
	"net/netip"
	"sync"
	"syscall"
	"time"

	"github.com/hupe1980/rivven-cluster/remote/internal/quictransport"
)

// tcpFault is what the lab does to TCP alone.
type tcpFault int

const (
	tcpWorks      tcpFault = iota
	tcpFiltered            // dials get no answer, and what is written is lost
	tcpLosesAcks           // only what the dialer writes arrives
	tcpLosesData           // only what the other end writes arrives
	tcpHangs               // writes block
	tcpLosesLarge          // as on a path with too small an MTU
	tcpFaults
)

// tcpByteTime gives each TCP connection 100 MB/s.
const tcpByteTime = 10 * time.Nanosecond

// labTCP is the lab's network for TCP. The lab's mutex guards it.
type labTCP struct {
	listeners map[netip.AddrPort]*labListener
	open      map[*labConn]struct{} // both ends
	fault     tcpFault
	written   int
}

// connectTCP lets a remote use the lab's TCP, if it has TCP at all.
func (l *lab) connectTCP(c *Config) {
	if c.tcp != nil {
		c.tcp = &quictransport.TCPConfig{Port: c.tcp.Port, Listen: l.listenTCP, Dial: l.dialTCP}
	}
}

func (l *lab) breakTCP(fault tcpFault) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.tcp.fault = fault
}

// tcpConns returns the ends of TCP connections that are open.
func (l *lab) tcpConns() (conns []*labConn) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for c := range l.tcp.open {
		conns = append(conns, c)
	}
	return conns
}

func (l *lab) tcpFailures() float64 { return l.metrics.read("rivven_remote_tcp_failures_total") }

func (l *lab) tcpBytes() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.tcp.written
}

func (l *lab) listenTCP(address netip.AddrPort) (net.Listener, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	listener := &labListener{address: address, dialed: make(chan net.Conn), closed: make(chan struct{})}
	listener.close = sync.OnceFunc(func() { close(listener.closed) })
	l.tcp.listeners[address] = listener
	return listener, nil
}

func (l *lab) dialTCP(ctx context.Context, from netip.Addr, to netip.AddrPort) (net.Conn, error) {
	l.mu.Lock()
	listener, fault := l.tcp.listeners[to], l.tcp.fault
	l.mu.Unlock()
	if listener == nil || fault == tcpFiltered {
		<-ctx.Done()
		return nil, ctx.Err()
	}
	near, far := net.Pipe()
	own := netip.AddrPortFrom(from, to.Port()) // all nodes have the same port, by which the lab cuts them off
	accepted := l.newConn(far, to, own, false)
	select {
	case listener.dialed <- accepted:
		return l.newConn(near, own, to, true), nil
	case <-listener.closed:
		_ = accepted.Close()
		return nil, syscall.ECONNREFUSED
	}
}

type labListener struct {
	address netip.AddrPort
	dialed  chan net.Conn
	closed  chan struct{}
	close   func()
}

func (l *labListener) Accept() (net.Conn, error) {
	select {
	case c := <-l.dialed:
		return c, nil
	case <-l.closed:
		return nil, net.ErrClosed
	}
}

func (l *labListener) Close() error {
	l.close()
	return nil
}

func (l *labListener) Addr() net.Addr { return net.TCPAddrFromAddrPort(l.address) }

type labConn struct {
	net.Conn
	lab       *lab
	own, peer netip.AddrPort
	isDialer  bool
	closed    chan struct{}
}

func (l *lab) newConn(pipe net.Conn, own, peer netip.AddrPort, isDialer bool) *labConn {
	c := &labConn{Conn: pipe, lab: l, own: own, peer: peer, isDialer: isDialer, closed: make(chan struct{})}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.tcp.open[c] = struct{}{}
	return c
}

func (c *labConn) RemoteAddr() net.Addr { return net.TCPAddrFromAddrPort(c.peer) }

func (c *labConn) Write(p []byte) (int, error) {
	pass(time.Duration(len(p)) * tcpByteTime)
	l := c.lab
	l.mu.Lock()
	fault := l.tcp.fault
	isCut := l.deaf[c.own.String()] || l.deaf[c.peer.String()] || l.mute[c.own.String()]
	l.tcp.written += len(p)
	l.mu.Unlock()
	switch {
	case isCut && !l.sparesTCP.Load(), fault == tcpFiltered, fault == tcpLosesAcks && !c.isDialer, fault == tcpLosesData && c.isDialer,
		fault == tcpLosesLarge && len(p) > 4000:
		return len(p), nil
	case fault == tcpHangs:
		n, _ := c.Conn.Write(p[:len(p)/2])
		<-c.closed
		return n, net.ErrClosed
	}
	return c.Conn.Write(p)
}

func (c *labConn) Close() error {
	c.lab.mu.Lock()
	defer c.lab.mu.Unlock()
	if _, isOpen := c.lab.tcp.open[c]; isOpen {
		delete(c.lab.tcp.open, c)
		close(c.closed)
	}
	return c.Conn.Close()
}
