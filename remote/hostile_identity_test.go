package remote

import (
	"crypto/tls"
	"sync/atomic"
	"testing"
	"time"

	"github.com/quic-go/quic-go"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/internal/fortests/await"
	"github.com/hupe1980/rivven-cluster/remote/certs"
	"github.com/hupe1980/rivven-cluster/remote/internal/quictransport"
	"github.com/hupe1980/rivven-cluster/remote/internal/wire"
	"github.com/hupe1980/rivven-cluster/remote/transport"
)

func TestHostileCertificates(t *testing.T) {
	foreign, err := certs.NewCA("test", time.Now(), 0)
	if err != nil {
		t.Fatal(err)
	}
	elsewhere := *testCA
	elsewhere.TrustDomain = "elsewhere"
	key, err := testCA.KeyPEM()
	if err != nil {
		t.Fatal(err)
	}
	authority, err := tls.X509KeyPair(testCA.CertificatePEM(), key)
	if err != nil {
		t.Fatal(err)
	}
	for name, certificate := range map[string]*tls.Certificate{
		"none":                  nil,
		"of a foreign CA":       issue(t, foreign, 9, time.Now()),
		"of another domain":     issue(t, &elsewhere, 9, time.Now()),
		"expired":               issue(t, testCA, 9, time.Now().Add(-2*certs.DefaultNodeValidity)),
		"of the CA itself":      &authority,
		"of the good peer's CA": issue(t, foreign, 2, time.Now()), // a foreign CA that names the good peer
	} {
		t.Run(name, func(t *testing.T) {
			besiege(t, func(s *siege) {
				for range 5 {
					if code := s.turnedAway(s.dialAs(certificate, quictransport.Protocols[transport.KindMain])); code != transport.CodeCertificate {
						t.Fatalf("turned away with %s", code)
					}
				}
				s.refused(5, transport.CodeCertificate)
				s.counts(5, "failed_handshakes_total")
				if n := s.logs.FilterMessage("peer refused").Len(); n != 1 {
					t.Errorf("logged %d times, want once", n)
				}
			})
		})
	}
}

func TestHostileProtocol(t *testing.T) {
	besiege(t, func(s *siege) {
		for range 5 {
			if _, err := s.dialAs(issue(t, testCA, 9, time.Now()), "h3"); err == nil {
				t.Fatal("a foreign protocol was taken")
			}
		}
		s.refused(5, transport.CodeVersion)
	})
}

// sendsFirst opens the first stream of a new connection of node 9 and writes bytes.
func (s *siege) sendsFirst(b []byte) (*quic.Conn, *quic.Stream) {
	s.t.Helper()
	conn := rawClient(s.t, s.testNode, 9, quictransport.Protocols[transport.KindMain])
	stream, err := conn.OpenStream()
	if err != nil {
		s.t.Fatal(err)
	}
	if _, err := stream.Write(b); err != nil {
		s.t.Fatal(err)
	}
	return conn, stream
}

func (s *siege) hello(change func(*wire.Hello)) []byte {
	h := s.remote.core.Hello()
	h.NodeId, h.Address, h.GossipAddress, h.DirectoryId = 9, "127.0.0.1:9", "127.0.0.1:9", make([]byte, 16)
	change(h)
	return transport.AppendLength(wire.EncodeHello(h))
}

func TestHostileHellos(t *testing.T) {
	await.Medium(t)
	for name, c := range map[string]struct {
		bytes func(s *siege) []byte
		want  transport.Code
	}{
		"none":            {func(*siege) []byte { return nil }, transport.CodeTimeout},
		"half of it":      {func(s *siege) []byte { return s.hello(func(*wire.Hello) {})[:20] }, transport.CodeTimeout},
		"garbage":         {func(*siege) []byte { return []byte{3, 1, 2, 3} }, transport.CodeProtocol},
		"over its limit":  {func(*siege) []byte { return []byte{0x81, 0x20} }, transport.CodeFrameTooLarge},
		"no magic":        {func(s *siege) []byte { return s.hello(func(h *wire.Hello) { h.Magic = 1 }) }, transport.CodeProtocol},
		"a future wire":   {func(s *siege) []byte { return s.hello(func(h *wire.Hello) { h.WireMin, h.WireMax = 9, 9 }) }, transport.CodeVersion},
		"another cluster": {func(s *siege) []byte { return s.hello(func(h *wire.Hello) { h.ClusterId = "d" }) }, transport.CodeCluster},
		// The right CA and the wrong id: its certificate is node 9's.
		"the good peer's id": {func(s *siege) []byte { return s.hello(func(h *wire.Hello) { h.NodeId = 2 }) }, transport.CodeIdentity},
		"our own id":         {func(s *siege) []byte { return s.hello(func(h *wire.Hello) { h.NodeId = 1 }) }, transport.CodeIdentity},
		"our own address":    {func(s *siege) []byte { return s.hello(func(h *wire.Hello) { h.Address = s.address() }) }, transport.CodeAddress},
		"the good peer's address": {func(s *siege) []byte {
			return s.hello(func(h *wire.Hello) { h.Address = s.good.address() })
		}, transport.CodeAddress},
	} {
		t.Run(name, func(t *testing.T) {
			besiege(t, func(s *siege) {
				conn, _ := s.sendsFirst(c.bytes(s))
				s.served(1)
				if code := closeCode(t, conn); code != c.want {
					t.Fatalf("closed with %s, want %s", code, c.want)
				}
				s.closedHere(1, c.want)
			})
		})
	}
}

// A peer that sends several Hellos, or connection messages without end, is disconnected.
func TestHostileConnMessages(t *testing.T) {
	besiege(t, func(s *siege) {
		conn, stream := s.sendsFirst(s.hello(func(*wire.Hello) {}))
		if _, err := stream.Read(make([]byte, 1000)); err != nil {
			t.Fatal(err)
		}
		for conn.Context().Err() == nil {
			_, _ = stream.Write(transport.AppendLength(wire.EncodeGoAwayAck()))
		}
		if code := closeCode(t, conn); code != transport.CodeProtocol {
			t.Fatalf("closed with %s", code)
		}
		s.closedHere(1, transport.CodeProtocol)
	})
}

// TLS sessions are not resumed: each connection checks the certificates before it carries data.
func TestNoResumption(t *testing.T) {
	n := startNode(t, 1)
	cache := &ticketCounter{ClientSessionCache: tls.NewLRUClientSessionCache(10)}
	conf := &tls.Config{
		InsecureSkipVerify: true, NextProtos: []string{quictransport.Protocols[transport.KindMain]}, MinVersion: tls.VersionTLS13, ServerName: "rivven",
		Certificates: []tls.Certificate{*issue(t, testCA, 9, time.Now())}, ClientSessionCache: cache,
	}
	for range 2 {
		conn, err := quic.DialAddrEarly(t.Context(), n.address(), conf, nil)
		if err != nil {
			t.Fatal(err)
		}
		helloAs9(t, n, conn) // whatever the server hands out has come with its answer
		state := conn.ConnectionState()
		if state.Used0RTT || state.TLS.DidResume {
			t.Errorf("0-RTT %v, resumed %v", state.Used0RTT, state.TLS.DidResume)
		}
		_ = conn.CloseWithError(0, "")
	}
	if n := cache.tickets.Load(); n != 0 {
		t.Errorf("%d session tickets were handed out", n)
	}
}

type ticketCounter struct {
	tls.ClientSessionCache
	tickets atomic.Int64
}

func (c *ticketCounter) Put(key string, state *tls.ClientSessionState) {
	c.tickets.Add(1)
	c.ClientSessionCache.Put(key, state)
}

// A node with a valid certificate claims the address of a member that is unreachable. It gets none of the member's messages.
func TestHostileAddressClaim(t *testing.T) {
	besiege(t, func(s *siege) {
		verdict := func(alive bool) {
			s.Root.Send(s.remote.manager, &actors.PeerLiveness{NodeID: 5, Address: "127.0.0.1:9", Alive: alive})
		}
		announced := make(chan *PeerRefusedEvent, 100)
		subscription := s.EventStream.Subscribe(func(event any) {
			if refused, ok := event.(*PeerRefusedEvent); ok {
				announced <- refused
			}
		})
		defer s.EventStream.Unsubscribe(subscription)
		verdict(true)
		for _, kind := range []transport.Kind{transport.KindMain, transport.KindBulk, transport.KindDatagram} {
			conn := rawClient(t, s.testNode, 9, quictransport.Protocols[kind])
			stream, err := conn.OpenStream()
			if err != nil {
				t.Fatal(err)
			}
			if _, err := stream.Write(s.hello(func(*wire.Hello) {})); err != nil {
				t.Fatal(err)
			}
			if code := closeCode(t, conn); code != transport.CodeAddress {
				t.Fatalf("%s: closed with %s", kind, code)
			}
		}
		s.closedHere(3, transport.CodeAddress)
		s.refused(3, transport.CodeAddress)
		if e := <-announced; e.NodeID != 9 || e.Code != transport.CodeAddress || e.ByPeer || len(announced) != 0 {
			t.Errorf("announced %+v and %d more, want one", e, len(announced))
		}
		status, err := s.remote.Status(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		for _, p := range status.Peers {
			if p.Info != nil && p.Info.NodeID == 9 {
				t.Errorf("node 9 has a session: %+v", p)
			}
		}
		verdict(false)
		saysHello(t, s.testNode, transport.KindMain)
	})
}
