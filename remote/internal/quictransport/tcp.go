package quictransport

import (
	"context"
	"crypto/tls"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"time"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/internal/pacing/backoff"
	"github.com/hupe1980/rivven-cluster/internal/pacing/realtime"
	"github.com/hupe1980/rivven-cluster/remote/certs"
)

// This file opens TCP connections. Each belongs to one stream of one QUIC connection, and is dialed by the node that sends on that stream.
// After a handshake with the certificates and checks of QUIC, the dialer sends a tcpRequest, and the other node answers with tcpAccepted.
// switching.go describes how the stream then moves between QUIC and TCP.

// TCPProtocol is the name of TCP connections in the TLS handshake (ALPN). It is part of the wire format.
const TCPProtocol = "rivven-tcp/1"

const (
	// tcpRequestBytes is the size of a request with its padding. It fills a jumbo frame, so a path that drops large packets fails the
	// attempt before it holds up any message.
	tcpRequestBytes = 9 << 10
	tcpAccepted     = 1

	// strangerBytesMax is how much is read from a TCP connection until its request is accepted.
	strangerBytesMax = 64 << 10
	// portAttempts is how often the system is asked for a free UDP port whose number is also free for TCP.
	portAttempts = 16
)

var acceptPauses = backoff.Policy{Min: 5 * time.Millisecond, Max: time.Second}

// TCPConfig lets the streams of the classes Default, Append and Bulk use TCP.
type TCPConfig struct {
	Port int // 0 means the number of the main UDP port
	// Listen and Dial replace the system's sockets in tests. Both are optional.
	Listen func(netip.AddrPort) (net.Listener, error)
	Dial   func(ctx context.Context, from netip.Addr, to netip.AddrPort) (net.Conn, error)
	// OnFailure is called when a TCP connection to a node has failed while its QUIC connection goes on. It must not block.
	OnFailure func(node uint64, err error)
}

// tcpRequest names the stream that a TCP connection is for.
type tcpRequest struct {
	token tcpToken
	class actors.Class
	// attempt counts the stream's TCP connections from 1.
	attempt uint64
}

func (r tcpRequest) encode() []byte {
	b := make([]byte, tcpRequestBytes)
	n := copy(b, r.token[:])
	b[n] = byte(r.class)
	binary.BigEndian.PutUint64(b[n+1:], r.attempt)
	return b
}

func readTCPRequest(from io.Reader) (r tcpRequest, _ error) {
	b := make([]byte, tcpRequestBytes)
	if _, err := io.ReadFull(from, b); err != nil {
		return r, err
	}
	n := copy(r.token[:], b)
	r.class = actors.Class(b[n])
	r.attempt = binary.BigEndian.Uint64(b[n+1:])
	return r, nil
}

func (t *Transport) prepareTCP(config TCPConfig) {
	if config.Listen == nil {
		config.Listen = listenTCP
	}
	if config.Dial == nil {
		config.Dial = dialTCP
	}
	t.config.TCP = &config
	t.TCPHandshakes = NewHandshakeLimiter(t.config.Handshakes, &t.config.Metrics)
	t.tcpOwners = make(map[tcpToken]*Connection)
}

// openMain opens the main UDP socket, and the TCP port if there is one.
func (t *Transport) openMain() (err error) {
	for attempt := 1; ; attempt++ {
		if t.main, err = t.open(t.config.Host, t.config.Port); err != nil || t.config.TCP == nil {
			return err
		}
		address := t.mainAddress()
		if t.config.TCP.Port != 0 {
			address = netip.AddrPortFrom(address.Addr(), uint16(t.config.TCP.Port)) //nolint:gosec // it was validated
		}
		if t.tcpListener, err = t.config.TCP.Listen(address); err == nil {
			return nil
		}
		t.main.Close()
		if isFixed := t.config.Port != 0 || t.config.TCP.Port != 0; isFixed || attempt == portAttempts {
			return err
		}
	}
}

func (t *Transport) mainAddress() netip.AddrPort {
	address := t.main.packets.LocalAddr().(*net.UDPAddr).AddrPort()
	return netip.AddrPortFrom(address.Addr().Unmap(), address.Port())
}

func (t *Transport) closeTCP() {
	if t.tcpListener != nil {
		_ = t.tcpListener.Close()
	}
}

// serveTCP accepts connections until the port is closed. Other errors, such as a lack of file descriptors, may pass, and QUIC carries the
// streams meanwhile.
func (t *Transport) serveTCP() {
	config := t.serverTLS(TCPProtocol)
	var pause time.Duration
	for {
		conn, err := t.tcpListener.Accept()
		if errors.Is(err, net.ErrClosed) {
			return
		}
		if err != nil {
			t.config.OnReadError(err)
			pause = acceptPauses.After(pause)
			if !realtime.Sleep(t.ctx, pause) {
				return
			}
			continue
		}
		pause = 0
		host := hostOf(conn.RemoteAddr())
		if t.TCPHandshakes.Begin(host) != nil {
			_ = conn.Close()
			continue
		}
		t.work.Go(func() {
			defer t.TCPHandshakes.End(host)
			if err := t.admitTCP(conn, config); err != nil {
				t.config.Metrics.FailedHandshakes.Add(1)
				_ = conn.Close()
			}
		})
	}
}

// admitTCP authenticates an accepted connection, and hands it to the QUIC connection that its request names.
func (t *Transport) admitTCP(raw net.Conn, config *tls.Config) error {
	ctx, cancel := context.WithTimeout(t.ctx, DialDeadline)
	defer cancel()
	keepOpen := context.AfterFunc(ctx, func() { _ = raw.Close() })
	defer keepOpen()

	conn := newTCPConn(raw, tls.Server, config)
	if err := conn.handshake(); err != nil {
		return err
	}
	_, node, err := certs.NodeOf(conn.tls.ConnectionState().PeerCertificates[0])
	if err != nil {
		return err
	}
	request, err := readTCPRequest(conn.tls)
	if err != nil {
		return err
	}
	t.Mu.Lock()
	owner := t.tcpOwners[request.token]
	t.Mu.Unlock()
	if owner == nil || owner.node != node {
		return errors.New("the request names no QUIC connection of its node")
	}
	conn.establish(readAheadBytes)
	if err := owner.offerTCP(request, conn); err != nil {
		return err
	}
	return conn.write([]byte{tcpAccepted})
}

// dialTCP opens a TCP connection to the IP address at which the peer has answered over QUIC.
func (c *Connection) dialTCP(ctx context.Context, request tcpRequest) (*tcpConn, error) {
	ctx, cancel := context.WithTimeout(ctx, DialDeadline)
	defer cancel()
	address := netip.AddrPortFrom(c.remote().Addr(), c.tcp.Load().port)
	raw, err := c.t.config.TCP.Dial(ctx, c.t.mainAddress().Addr(), address)
	if err != nil {
		return nil, err
	}
	keepOpen := context.AfterFunc(ctx, func() { _ = raw.Close() })
	config := c.t.clientTLS(TCPProtocol, c.node)
	config.DynamicRecordSizingDisabled = true
	conn := newTCPConn(raw, tls.Client, config)
	err = conn.ask(request)
	if !keepOpen() {
		err = ctx.Err()
	}
	if err != nil {
		_ = raw.Close()
		return nil, fmt.Errorf("handshake with %s: %w", address, err)
	}
	conn.establish(0)
	return conn, nil
}

// ask sends the request only after the handshake has shown that the expected node answers, so no other learns the token.
func (c *tcpConn) ask(request tcpRequest) error {
	if err := c.handshake(); err != nil {
		return err
	}
	if _, err := c.tls.Write(request.encode()); err != nil {
		return err
	}
	var answer [1]byte
	if _, err := io.ReadFull(c.tls, answer[:]); err != nil {
		return err
	}
	if answer[0] != tcpAccepted {
		return fmt.Errorf("the answer is %d", answer[0])
	}
	return nil
}
