package quictransport

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"strconv"
	"time"

	"github.com/quic-go/quic-go"

	"github.com/hupe1980/rivven-cluster/remote/transport"
)

// Dial connects in the background, from the socket that the transport listens on.
func (t *Transport) Dial(dial uint64, kind transport.Kind, address string, expect uint64) {
	socket := t.main
	if kind == transport.KindDatagram {
		socket = t.data
	}
	t.dial(dial, socket, kind, address, expect)
}

// DialFresh dials from a new local socket. It makes the transport a transport.FreshDialer.
func (t *Transport) DialFresh(dial uint64, kind transport.Kind, address string, expect uint64) {
	t.dial(dial, nil, kind, address, expect)
}

// dial connects from a socket. If it is nil, a new one is opened, which is closed with the connection.
func (t *Transport) dial(dial uint64, socket *quicSocket, kind transport.Kind, address string, expect uint64) {
	t.attempt(func(ctx context.Context) {
		from, release, err := t.dialSocket(socket)
		if err != nil {
			t.handler.DialFailed(dial, err)
			return
		}
		conn, err := t.connect(ctx, from, kind, address, expect)
		if err != nil {
			release()
			t.handler.DialFailed(dial, err)
			return
		}
		c := t.adopt(conn, true)
		if c == nil {
			release()
			t.handler.DialFailed(dial, errTransportClosed)
			return
		}
		c.release = release
		t.handler.Dialed(dial, c)
		c.run()
	})
}

// attempt runs f in a goroutine, with the deadline of a dial, unless the transport is closed.
func (t *Transport) attempt(f func(ctx context.Context)) {
	t.Mu.Lock()
	defer t.Mu.Unlock()
	if t.closed {
		return
	}
	t.work.Go(func() {
		ctx, cancel := context.WithTimeout(t.ctx, DialDeadline)
		defer cancel()
		f(ctx)
	})
}

// dialSocket returns the socket to dial from, and the function that releases it.
func (t *Transport) dialSocket(socket *quicSocket) (*quicSocket, func(), error) {
	if socket != nil {
		return socket, func() {}, nil
	}
	packets, err := t.bind(t.config.Host, 0)
	if err != nil {
		return nil, nil, fmt.Errorf("opening a fresh socket: %w", err)
	}
	t.reportRefusals(packets)
	fresh := &quicSocket{packets: packets, transport: &quic.Transport{Conn: packets}}
	return fresh, fresh.Close, nil
}

// Find resolves a name to all its addresses. It makes the transport a transport.Finder.
func (t *Transport) Find(find uint64, address string) {
	t.attempt(func(ctx context.Context) {
		host, port, err := net.SplitHostPort(address)
		if err != nil {
			t.handler.Found(find, nil, err)
			return
		}
		addrs, _, err := t.lookup(ctx, host, netip.Addr{})
		addresses := make([]string, 0, len(addrs))
		for _, a := range addrs {
			addresses = append(addresses, net.JoinHostPort(a.String(), port))
		}
		t.handler.Found(find, addresses, err)
	})
}

func (t *Transport) connect(ctx context.Context, socket *quicSocket, kind transport.Kind, address string, expect uint64) (*quic.Conn, error) {
	host, portText, err := net.SplitHostPort(address)
	if err != nil {
		return nil, err
	}
	port, err := strconv.ParseUint(portText, 10, 16)
	if err != nil {
		return nil, err
	}
	seen := t.names.seenAt(address, expect)
	addrs, stale, err := t.lookup(ctx, host, seen.addr)
	if err != nil {
		return nil, err
	}
	if stale && expect == 0 {
		expect = seen.node // another node may have the IP address by now
	}
	var errs []error
	for i, addr := range addrs {
		if t.config.LoopbackOnly && !addr.IsLoopback() {
			errs = append(errs, fmt.Errorf("%s is not loopback, and development certificates dial nothing else", addr))
			continue
		}
		conn, err := t.connectTo(ctx, dialTime(ctx, len(addrs)-i), socket, kind, netip.AddrPortFrom(addr.Unmap(), uint16(port)), expect)
		if err == nil {
			return conn, nil
		}
		errs = append(errs, fmt.Errorf("%s: %w", addr, CloseReason(err)))
	}
	return nil, errors.Join(errs...)
}

func (t *Transport) connectTo(ctx context.Context, limit time.Duration, socket *quicSocket, kind transport.Kind, address netip.AddrPort, expect uint64) (*quic.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	ctx, exited := context.WithCancelCause(ctx)
	defer exited(nil)
	defer t.awaitExit(address, exited)()
	conn, err := socket.transport.Dial(ctx, net.UDPAddrFromAddrPort(address), t.clientTLS(Protocols[kind], expect), forPath(t.clientConfig(kind), address.Addr()))
	if err != nil && errors.Is(context.Cause(ctx), transport.ErrExited) {
		return nil, transport.ErrExited
	}
	return conn, err
}

// dialTime returns the part of the remaining time that the next address gets.
func dialTime(ctx context.Context, left int) time.Duration {
	end, _ := ctx.Deadline()
	return time.Until(end) / time.Duration(left)
}

// resolve asks the resolver, and returns IPv4 addresses first.
func (t *Transport) resolve(ctx context.Context, host string) ([]netip.Addr, error) {
	addrs, err := t.config.Resolver(ctx, host)
	if err != nil {
		return nil, fmt.Errorf("looking %s up: %w", host, err)
	}
	if len(addrs) == 0 {
		return nil, fmt.Errorf("looking %s up: it has no address", host)
	}
	v4 := make([]netip.Addr, 0, len(addrs))
	for _, a := range addrs {
		if a = a.Unmap(); a.Is4() {
			v4 = append(v4, a)
		}
	}
	for _, a := range addrs {
		if a = a.Unmap(); !a.Is4() {
			v4 = append(v4, a)
		}
	}
	return v4, nil
}
