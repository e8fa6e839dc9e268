package quictransport

import (
	"context"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"net/netip"
	"os"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/remote/certs"
	"github.com/hupe1980/rivven-cluster/remote/transport"
)

const tcpPatience = 10 * time.Second

type tally struct{ atomic.Uint64 }

func (c *tally) Add(n uint64) { c.Uint64.Add(n) }

// tcpNode is a transport with TCP, and its own handler and inbox.
type tcpNode struct {
	*Transport
	address         string
	conns           chan *Connection
	frames          chan string
	refused, failed tally
}

func (n *tcpNode) Accepted(c transport.Conn)          { n.conns <- c.(*Connection) }
func (n *tcpNode) Dialed(_ uint64, c transport.Conn)  { n.conns <- c.(*Connection) }
func (n *tcpNode) DialFailed(uint64, error)           {}
func (n *tcpNode) Found(uint64, []string, error)      {}
func (n *tcpNode) Refused(string, error)              {}
func (n *tcpNode) ConnMessage(transport.Conn, []byte) {}
func (n *tcpNode) Drained(transport.Conn)             {}
func (n *tcpNode) Closed(transport.Conn, error)       {}

func (n *tcpNode) Receive(frame []byte) error {
	n.frames <- string(frame)
	return nil
}

func (n *tcpNode) port() uint16 { return n.mainAddress().Port() }

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func newTestCA() *certs.CA { return must(certs.NewCA("test", time.Now(), 0)) }

func startTCPNode(t *testing.T, ca *certs.CA, id uint64) *tcpNode {
	n := &tcpNode{conns: make(chan *Connection, 4), frames: make(chan string, 4)}
	n.Transport = New(Config{
		Host: "127.0.0.1", TCP: &TCPConfig{OnFailure: func(uint64, error) {}}, Handshakes: 16, DatagramIdle: time.Minute,
		Certificates: certs.Static(ca.Pool(), must(ca.IssueNode(id, time.Now(), 0))), TrustDomain: "test",
		Metrics: Metrics{Retries: &tally{}, RefusedHandshakes: &n.refused, FailedHandshakes: &n.failed, DroppedDatagrams: &tally{}},
	}).(*Transport)
	n.address = must(n.Listen(n)).Main
	t.Cleanup(n.Close)
	return n
}

func await[T any](t *testing.T, c <-chan T) T {
	t.Helper()
	select {
	case v := <-c:
		return v
	case <-time.After(tcpPatience):
		t.Fatal("nothing came")
		panic("unreachable")
	}
}

// connectTo returns both ends of a main connection whose nodes have agreed on TCP.
func (n *tcpNode) connectTo(t *testing.T, peer *tcpNode) (dialed, accepted *Connection) {
	t.Helper()
	n.Dial(1, transport.KindMain, peer.address, 0)
	dialed, accepted = await(t, n.conns), await(t, peer.conns)
	dialed.AgreeOnTCP(peer.port())
	accepted.AgreeOnTCP(n.port())
	accepted.Receive(func(actors.Class) transport.Inbox { return peer })
	return dialed, accepted
}

// askAs sends a request with any certificate, or none.
func askAs(t *testing.T, to *tcpNode, certificate *tls.Certificate, protocols []string, request tcpRequest) (*tcpConn, error) {
	raw := must(net.Dial("tcp", to.address))
	t.Cleanup(func() { _ = raw.Close() })
	_ = raw.SetDeadline(time.Now().Add(tcpPatience))
	config := &tls.Config{InsecureSkipVerify: true, NextProtos: protocols, MinVersion: tls.VersionTLS13}
	if certificate != nil {
		config.Certificates = []tls.Certificate{*certificate}
	}
	conn := newTCPConn(raw, tls.Client, config)
	if _, err := conn.tls.Write(request.encode()); err != nil {
		return nil, err
	}
	_, err := conn.tls.Read(make([]byte, 1))
	return conn, err
}

func wantClosed(t *testing.T, what string, conn net.Conn) {
	t.Helper()
	_ = conn.SetReadDeadline(time.Now().Add(tcpPatience))
	if _, err := io.Copy(io.Discard, conn); errors.Is(err, os.ErrDeadlineExceeded) {
		t.Fatalf("%s stays open", what)
	}
}

func TestTCPAdmitsOnlyTheNodeOfTheConnection(t *testing.T) {
	ca := newTestCA()
	a, b := startTCPNode(t, ca, 1), startTCPNode(t, ca, 2)
	dialed, _ := a.connectTo(t, b)
	ended, endedThere := a.connectTo(t, b)
	endedThere.Close(transport.CodeRenew, "")
	await(t, ended.Conn.Context().Done())

	own := must(ca.IssueNode(1, time.Now(), 0))
	elsewhere := *ca
	elsewhere.TrustDomain = "elsewhere"
	protocols := []string{TCPProtocol}
	good := tcpRequest{token: dialed.tcp.Load().token, class: actors.Append, attempt: 1}
	for name, c := range map[string]struct {
		certificate *tls.Certificate
		protocols   []string
		request     tcpRequest
	}{
		"no certificate":           {nil, protocols, good},
		"another CA":               {must(newTestCA().IssueNode(1, time.Now(), 0)), protocols, good},
		"another trust domain":     {must(elsewhere.IssueNode(1, time.Now(), 0)), protocols, good},
		"an expired certificate":   {must(ca.IssueNode(1, time.Now().Add(-2*certs.DefaultNodeValidity), 0)), protocols, good},
		"another node":             {must(ca.IssueNode(3, time.Now(), 0)), protocols, good},
		"no protocol":              {own, nil, good},
		"a protocol of QUIC":       {own, []string{Protocols[transport.KindMain]}, good},
		"an unknown token":         {own, protocols, tcpRequest{class: actors.Append, attempt: 1}},
		"a connection that ended":  {own, protocols, tcpRequest{ended.tcp.Load().token, actors.Append, 1}},
		"the class Control":        {own, protocols, tcpRequest{good.token, actors.Control, 1}},
		"another connection's one": {own, protocols, tcpRequest{good.token, actors.Bulk, 1}},
		"an unknown class":         {own, protocols, tcpRequest{good.token, 200, 1}},
		"attempt 0":                {own, protocols, tcpRequest{good.token, actors.Append, 0}},
	} {
		if _, err := askAs(t, b, c.certificate, c.protocols, c.request); err == nil || errors.Is(err, os.ErrDeadlineExceeded) {
			t.Errorf("%s wasn't refused: %v", name, err)
		}
	}
	if _, err := askAs(t, b, own, protocols, good); err != nil {
		t.Errorf("the node itself: %v", err)
	}
	if _, err := askAs(t, b, own, protocols, good); err == nil {
		t.Error("a request was accepted twice")
	}
}

func TestTCPDialsOnlyTheNodeOfTheConnection(t *testing.T) {
	ca := newTestCA()
	a, b := startTCPNode(t, ca, 1), startTCPNode(t, ca, 2)
	dialed, _ := a.connectTo(t, b)
	for name, other := range map[string]*tcpNode{"another node": startTCPNode(t, ca, 3), "another CA": startTCPNode(t, newTestCA(), 2)} {
		dialed.AgreeOnTCP(other.port())
		_, err := dialed.dialTCP(t.Context(), tcpRequest{dialed.tcp.Load().token, actors.Append, 1})
		if _, ok := errors.AsType[*certs.CertificateError](err); !ok {
			t.Errorf("%s got the token: %v", name, err)
		}
	}
}

func TestTCPIsReadOnlyWhileItsStreamSaysSo(t *testing.T) {
	ca := newTestCA()
	a, b := startTCPNode(t, ca, 1), startTCPNode(t, ca, 2)
	dialed, accepted := a.connectTo(t, b)
	dial := func(class actors.Class, attempt uint64, frame string) *tcpConn {
		conn := must(dialed.dialTCP(t.Context(), tcpRequest{dialed.tcp.Load().token, class, attempt}))
		t.Cleanup(conn.close)
		_ = conn.write(transport.AppendLength([]byte(frame)))
		return conn
	}
	replaced := dial(actors.Append, 1, "replaced")
	used := dial(actors.Append, 2, "second")
	unannounced := dial(actors.Default, 1, "unannounced")
	wantClosed(t, "a connection that was replaced", replaced.socket.Conn)

	first := transport.AppendLength([]byte("first"))
	records := []byte{byte(actors.Append) | switchingFlag}
	records = record{recordToQUIC, 0}.appendTo(record{recordToTCP, 1}.appendTo(records))
	records = append(record{recordData, uint64(len(first))}.appendTo(records), first...)
	must(must(dialed.Conn.OpenUniStream()).Write(record{recordToTCP, 2}.appendTo(records)))
	for _, want := range []string{"first", "second"} {
		if got := await(t, b.frames); got != want {
			t.Fatalf("got %q, want %q", got, want)
		}
	}
	accepted.Close(transport.CodeBlocked, "")
	_ = used.write(transport.AppendLength([]byte("late")))
	wantClosed(t, "the connection in use", used.socket.Conn)
	wantClosed(t, "a connection that wasn't announced", unannounced.socket.Conn)
	if b.Close(); len(b.frames) > 0 {
		t.Errorf("%q was delivered", <-b.frames)
	}
}

func TestSwitchingStreamNeedsAnAgreement(t *testing.T) {
	ca := newTestCA()
	a, b := startTCPNode(t, ca, 1), startTCPNode(t, ca, 2)
	a.Dial(1, transport.KindMain, b.address, 2)
	dialed := await(t, a.conns)
	await(t, b.conns).Receive(func(actors.Class) transport.Inbox { return b })
	must(must(dialed.Conn.OpenUniStream()).Write([]byte{byte(actors.Append) | switchingFlag}))
	await(t, dialed.Conn.Context().Done())
	if reason := CloseReason(context.Cause(dialed.Conn.Context())); !strings.Contains(reason.Error(), "(protocol)") {
		t.Errorf("it ended with %v", reason)
	}
}

func TestStrangersOnTCPAreBounded(t *testing.T) {
	t.Parallel() // it waits for the deadline of a handshake
	ca := newTestCA()
	a, b := startTCPNode(t, ca, 1), startTCPNode(t, ca, 2)
	var silent []net.Conn
	for range b.TCPHandshakes.HostMax() + 1 {
		conn := must(dialTCP(t.Context(), netip.IPv4Unspecified(), b.mainAddress()))
		t.Cleanup(func() { _ = conn.Close() })
		silent = append(silent, conn)
	}
	wantClosed(t, "the connection beyond the limit", silent[len(silent)-1])
	if refused := b.refused.Load(); refused != 1 {
		t.Errorf("%d handshakes were refused, want 1", refused)
	}
	dialed, _ := a.connectTo(t, b) // from the same host
	for _, conn := range silent {
		wantClosed(t, "a silent connection", conn)
	}
	for deadline := time.Now().Add(tcpPatience); ; {
		conn, err := dialed.dialTCP(t.Context(), tcpRequest{dialed.tcp.Load().token, actors.Append, 1})
		if err == nil {
			conn.close()
			return
		}
		if time.Now().After(deadline) {
			t.Fatalf("the strangers have kept their places: %v", err)
		}
	}
}
