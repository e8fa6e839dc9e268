package quictransport

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/quic-go/quic-go"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/remote/certs"
	"github.com/hupe1980/rivven-cluster/remote/internal/shorten"
	"github.com/hupe1980/rivven-cluster/remote/transport"
)

const (
	DialDeadline  = 3 * time.Second
	handshakeIdle = 3 * time.Second
	KeepAlive     = 3 * time.Second
	MainIdle      = 10 * time.Second

	PartialDeadline = 30 * time.Second

	// The first stream and three other streams fit into the connection's window together, so a stream that isn't read doesn't block the
	// others.
	streamWindow    = 512 << 10
	streamWindowMax = 6 << 20
	connWindow      = 4 * streamWindow
	connWindowMax   = 4 * streamWindowMax
	UniStreamsMax   = 3
	bidiStreamsMax  = 1

	// mtuMin is the smallest MTU that a path may have. Connections begin with packets of that size,
	// because a path may drop larger ones without a report, and then probe for more.
	mtuMin      = 1280
	headersIPv4 = 20 + 8 // with that of UDP
	headersIPv6 = 40 + 8
)

// Protocols are the names of the kinds of connections in the TLS handshake (ALPN).
var Protocols = map[transport.Kind]string{transport.KindMain: "rivven-main/1", transport.KindBulk: "rivven-bulk/1", transport.KindDatagram: "rivven-datagram/1"}

func kindOfProtocol(protocol string) (transport.Kind, bool) {
	for kind := transport.Kind(0); kind < transport.Kinds; kind++ {
		if Protocols[kind] == protocol {
			return kind, true
		}
	}
	return 0, false
}

// Config is the configuration of a transport. Gossip, TCP, Resolver, ResetKey and Listen are optional.
type Config struct {
	Host string // the address to listen on
	Port int    // 0 selects a free one
	// Gossip gives datagram connections a UDP socket of their own; nil shares the main one.
	Gossip       *HostPort
	TCP          *TCPConfig
	LoopbackOnly bool // refuse to dial other addresses; required for development certificates
	Resolver     transport.Resolver
	Listen       func(*net.UDPAddr) (net.PacketConn, error) // nil opens a UDP socket
	Certificates certs.Source
	TrustDomain  string
	ResetKey     *[32]byte     // stays the same after a restart, so that the new process can reset the connections of the old one
	BulkRate     int           // of each connection, in bytes per second; 0 means no limit
	DatagramIdle time.Duration // the idle timeout of datagram connections
	Handshakes   int           // the limit of concurrent ones, for QUIC and for TCP each
	Metrics      Metrics
	// OnCertificateFault is called at handshakes that use the previous certificates because the newest files are invalid.
	OnCertificateFault func(error)
	// OnReadError is called when a read of a socket has failed and is repeated. OnFailure is called when a socket that
	// listens has failed for good, which ends its connections. Both are optional, and must not block.
	OnReadError, OnFailure func(error)
}

// HostPort is an address to listen on.
type HostPort struct {
	Host string
	Port int
}

// Metrics count handshakes, and what was dropped or has failed.
type Metrics struct {
	Retries           actors.Counter
	RefusedHandshakes actors.Counter
	FailedHandshakes  actors.Counter
	DroppedDatagrams  actors.Counter
	UnsentPackets     actors.Counter // optional
	StaleLookups      actors.Counter // optional
}

var errTransportClosed = errors.New("the transport is closed")

// Transport is a transport.Transport over QUIC. One UDP socket, or two, both listen and dial.
type Transport struct {
	config Config

	handler    transport.Handler
	main, data *quicSocket
	ctx        context.Context
	cancel     context.CancelFunc
	work       sync.WaitGroup
	sequence   atomic.Uint64
	aborted    atomic.Bool // CloseSockets was called
	Handshakes *HandshakeLimiter
	names      names

	tcpListener net.Listener // nil without TCP
	// TCPHandshakes is separate, so that a flood on the TCP port doesn't shut QUIC out.
	TCPHandshakes *HandshakeLimiter

	Mu        sync.Mutex
	Conns     map[*Connection]struct{}
	tcpOwners map[tcpToken]*Connection // the accepted connections whose streams may use TCP
	exits     exits
	closed    bool
}

type quicSocket struct {
	packets   net.PacketConn
	transport *quic.Transport
	listener  *quic.Listener
}

// New returns a transport. It opens nothing before Listen.
func New(config Config) transport.Transport {
	t := &Transport{config: config, Handshakes: NewHandshakeLimiter(config.Handshakes, &config.Metrics), Conns: make(map[*Connection]struct{})}
	t.exits = exits{checks: make(map[netip.AddrPort]struct{}), dials: make(map[*dialing]struct{})}
	t.names = names{hosts: map[string]*hostEntry{}, peers: map[string]seenPeer{}}
	for _, c := range []*actors.Counter{&t.config.Metrics.UnsentPackets, &t.config.Metrics.StaleLookups} {
		if *c == nil {
			*c = actors.NoMetrics.Counter("", "")
		}
	}
	for _, f := range []*func(error){&t.config.OnReadError, &t.config.OnFailure} {
		if *f == nil {
			*f = func(error) {}
		}
	}
	if t.config.Resolver == nil {
		t.config.Resolver = func(ctx context.Context, host string) ([]netip.Addr, error) {
			return net.DefaultResolver.LookupNetIP(ctx, "ip", host)
		}
	}
	if t.config.Listen == nil {
		t.config.Listen = listenUDP
	}
	if config.TCP != nil {
		t.prepareTCP(*config.TCP)
	}
	t.ctx, t.cancel = context.WithCancel(context.Background())
	return t
}

// Listen opens the sockets and accepts connections.
func (t *Transport) Listen(h transport.Handler) (transport.Endpoints, error) {
	t.handler = h
	err := t.openMain()
	if err != nil {
		return transport.Endpoints{}, err
	}
	t.data = t.main
	if t.config.Gossip != nil {
		if t.data, err = t.open(t.config.Gossip.Host, t.config.Gossip.Port); err != nil {
			t.main.Close()
			t.closeTCP()
			return transport.Endpoints{}, err
		}
	}
	t.serve(t.main)
	if t.data != t.main {
		t.serve(t.data)
	}
	if t.tcpListener != nil {
		t.work.Go(t.serveTCP)
	}
	return transport.Endpoints{Main: t.addressOf(t.main, t.config.Host), Gossip: t.addressOf(t.data, t.gossipHost())}, nil
}

func (t *Transport) gossipHost() string {
	if t.config.Gossip != nil {
		return t.config.Gossip.Host
	}
	return t.config.Host
}

// addressOf returns a socket's address with the configured host.
func (t *Transport) addressOf(s *quicSocket, host string) string {
	return net.JoinHostPort(host, strconv.Itoa(s.packets.LocalAddr().(*net.UDPAddr).Port))
}

func (t *Transport) open(host string, port int) (*quicSocket, error) {
	packets, err := t.bind(host, port)
	if err != nil {
		return nil, err
	}
	s := &quicSocket{packets: packets, transport: &quic.Transport{
		Conn: packets, ConnContext: t.onHandshake,
		VerifySourceAddress: t.Handshakes.MustProve,
	}}
	t.reportRefusals(packets)
	if t.config.ResetKey != nil {
		key := quic.StatelessResetKey(*t.config.ResetKey)
		s.transport.StatelessResetKey = &key
	}
	serverTLS := t.serverTLS(Protocols[transport.KindMain], Protocols[transport.KindBulk], Protocols[transport.KindDatagram])
	if s.listener, err = s.transport.Listen(serverTLS, t.serverConfig()); err != nil {
		s.Close()
		return nil, err
	}
	return s, nil
}

func (t *Transport) bind(host string, port int) (net.PacketConn, error) {
	address := &net.UDPAddr{Port: port}
	if host != "" {
		addrs, _, err := t.lookup(t.ctx, host, netip.Addr{})
		if err != nil {
			return nil, err
		}
		address = net.UDPAddrFromAddrPort(netip.AddrPortFrom(addrs[0], uint16(port))) //nolint:gosec // it was validated
	}
	packets, err := t.config.Listen(address)
	if err != nil {
		return nil, err
	}
	return tolerateLosses(packets, t.config.Metrics.UnsentPackets, t.config.OnReadError), nil
}

func (s *quicSocket) Close() {
	if s.listener != nil {
		_ = s.listener.Close()
	}
	_ = s.transport.Close()
	_ = s.packets.Close()
}

// serverConfig is the same for all kinds, because the kind of a connection is known only after its handshake. The idle timeout is the
// shorter one of both nodes, so the dialer decides it.
func (t *Transport) serverConfig() *quic.Config {
	c := baseConfig()
	c.MaxIdleTimeout = t.config.DatagramIdle
	c.EnableDatagrams = true
	listener := c.Clone()
	listener.GetConfigForClient = func(client *quic.ClientInfo) (*quic.Config, error) {
		from, _ := client.RemoteAddr.(*net.UDPAddr)
		return forPath(c.Clone(), from.AddrPort().Addr()), nil
	}
	return listener
}

// forPath sets the size of the first packets to a peer.
func forPath(c *quic.Config, peer netip.Addr) *quic.Config {
	c.InitialPacketSize = mtuMin - headersIPv6
	if peer.Unmap().Is4() {
		c.InitialPacketSize = mtuMin - headersIPv4
	}
	return c
}

func baseConfig() *quic.Config {
	return &quic.Config{
		HandshakeIdleTimeout:           handshakeIdle,
		InitialStreamReceiveWindow:     streamWindow,
		MaxStreamReceiveWindow:         streamWindowMax,
		InitialConnectionReceiveWindow: connWindow,
		MaxConnectionReceiveWindow:     connWindowMax,
		MaxIncomingStreams:             bidiStreamsMax,
		MaxIncomingUniStreams:          UniStreamsMax,
	}
}

func (t *Transport) clientConfig(kind transport.Kind) *quic.Config {
	c := baseConfig()
	c.MaxIncomingStreams, c.MaxIncomingUniStreams = -1, -1
	if kind == transport.KindDatagram {
		c.MaxIdleTimeout = t.config.DatagramIdle
		c.EnableDatagrams = true
		return c
	}
	c.MaxIdleTimeout = MainIdle
	c.KeepAlivePeriod = KeepAlive
	return c
}

func (t *Transport) serverTLS(protocols ...string) *tls.Config {
	base := &tls.Config{
		MinVersion:             tls.VersionTLS13,
		ClientAuth:             tls.RequireAnyClientCert, // verify checks it, so that its reason can be named
		SessionTicketsDisabled: true,
		NextProtos:             protocols,
		GetCertificate:         func(*tls.ClientHelloInfo) (*tls.Certificate, error) { return t.certificate() },
	}
	base.GetConfigForClient = func(hello *tls.ClientHelloInfo) (*tls.Config, error) {
		conf := base.Clone()
		conf.GetConfigForClient = nil
		remote := hello.Conn.RemoteAddr().String()
		conf.VerifyConnection = func(state tls.ConnectionState) error {
			err := t.verify(state.PeerCertificates, 0)
			if err != nil {
				t.handler.Refused(remote, err)
			}
			return err
		}
		return conf, nil
	}
	return base
}

func (t *Transport) clientTLS(protocol string, expect uint64) *tls.Config {
	return &tls.Config{
		MinVersion:           tls.VersionTLS13,
		ServerName:           "rivven",
		InsecureSkipVerify:   true, //nolint:gosec // VerifyConnection checks the chain and the SPIFFE id; host names say nothing here
		NextProtos:           []string{protocol},
		GetClientCertificate: func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return t.certificate() },
		VerifyConnection:     func(state tls.ConnectionState) error { return t.verify(state.PeerCertificates, expect) },
	}
}

// certificate returns the certificate of this node, and reports if newer files are invalid.
func (t *Transport) certificate() (*tls.Certificate, error) {
	pair, err := t.config.Certificates.Certificate()
	fault := err
	if fault == nil && t.config.Certificates.Fault != nil {
		fault = t.config.Certificates.Fault()
	}
	if fault != nil {
		t.config.OnCertificateFault(fault)
	}
	return pair, err
}

func (t *Transport) verify(chain []*x509.Certificate, expect uint64) error {
	roots, err := t.config.Certificates.Roots()
	if err != nil {
		return fmt.Errorf("reading the CA: %w", err)
	}
	_, err = certs.VerifyPeer(chain, roots, t.config.TrustDomain, expect, time.Now())
	return err
}

func (t *Transport) serve(s *quicSocket) {
	t.work.Go(func() {
		for {
			conn, err := s.listener.Accept(t.ctx)
			if err != nil {
				if t.ctx.Err() == nil && !t.aborted.Load() {
					t.config.OnFailure(fmt.Errorf("the UDP socket on %s has failed: %w", s.packets.LocalAddr(), err))
				}
				return
			}
			if done, ok := conn.Context().Value(handshakeKey{}).(func()); ok {
				done()
			}
			if c := t.adopt(conn, false); c != nil {
				t.handler.Accepted(c)
				c.run()
			}
		}
	})
}

// adopt accepts a connection after its handshake.
func (t *Transport) adopt(conn *quic.Conn, dialed bool) *Connection {
	state := conn.ConnectionState().TLS
	kind, known := kindOfProtocol(state.NegotiatedProtocol)
	var node uint64
	var err error
	if len(state.PeerCertificates) > 0 {
		_, node, err = certs.NodeOf(state.PeerCertificates[0])
	}
	if !known || node == 0 || err != nil {
		_ = conn.CloseWithError(quic.ApplicationErrorCode(transport.CodeProtocol), "no protocol in common")
		return nil
	}
	c := newQUICConn(t, conn, kind, node, dialed)
	t.Mu.Lock()
	if t.closed {
		t.Mu.Unlock() // the connection's last packet may be refused, and onRefused needs the lock
		_ = conn.CloseWithError(quic.ApplicationErrorCode(transport.CodeShutdown), "the node is stopping")
		return nil
	}
	t.Conns[c] = struct{}{}
	t.work.Add(1)
	t.Mu.Unlock()
	return c
}

// CloseSockets ends all connections without another packet, as the end of the process would. Close must follow.
func (t *Transport) CloseSockets() {
	t.aborted.Store(true)
	_ = t.main.packets.Close()
	_ = t.data.packets.Close() // it may be the same one
	t.closeTCP()
}

// Close closes all connections and waits for their goroutines.
func (t *Transport) Close() {
	t.Mu.Lock()
	if t.closed {
		t.Mu.Unlock()
		return
	}
	t.closed = true
	conns := make([]*Connection, 0, len(t.Conns))
	for c := range t.Conns {
		conns = append(conns, c)
	}
	t.Mu.Unlock()
	for _, c := range conns {
		c.Close(transport.CodeShutdown, "the node is stopping")
	}
	t.cancel()
	t.closeTCP()
	t.work.Wait()
	if t.data != nil && t.data != t.main {
		t.data.Close()
	}
	if t.main != nil {
		t.main.Close()
	}
}

// alertNoProtocol is the TLS alert no_application_protocol (RFC 7301 section 3.2) as QUIC carries it.
const alertNoProtocol quic.TransportErrorCode = 0x100 + 120

// CloseReason returns the error for the end of a connection. It is a CloseError if one of the nodes closed it.
func CloseReason(err error) error {
	var application *quic.ApplicationError
	if errors.As(err, &application) {
		return &transport.CloseError{Code: transport.Code(application.ErrorCode), Reason: shorten.Text(application.ErrorMessage), Remote: application.Remote}
	}
	var certificate *certs.CertificateError
	if errors.As(err, &certificate) {
		return &transport.CloseError{Code: transport.CodeCertificate, Reason: certificate.Error()}
	}
	var transportErr *quic.TransportError
	if errors.As(err, &transportErr) && transportErr.ErrorCode == alertNoProtocol {
		return &transport.CloseError{Code: transport.CodeVersion, Reason: "no protocol in common", Remote: transportErr.Remote}
	}
	if errors.As(err, &transportErr) && transportErr.ErrorCode.IsCryptoError() {
		reason := transportErr.Error()
		if transportErr.Remote {
			reason = "it refused this node's certificate: " + transportErr.ErrorCode.Message()
		}
		return &transport.CloseError{Code: transport.CodeCertificate, Reason: shorten.Text(reason), Remote: transportErr.Remote}
	}
	return err
}
