package quictransport

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/remote/transport"
)

// tcpTokenLabel is part of the wire format.
const tcpTokenLabel = "EXPORTER-rivven-tcp"

// tcpToken names a QUIC connection. It is exported from the connection's keys (RFC 8446 section 7.5), so only its two ends know it.
type tcpToken [32]byte

var errNoTCP = errors.New("the peer has TCP turned off")

// mayUseTCP reports whether a class is one of the heavy ones.
func mayUseTCP(class actors.Class) bool {
	return class == actors.Default || class == actors.Append || class == actors.Bulk
}

// tcpBinding ties TCP connections to a QUIC connection whose nodes have agreed on TCP.
type tcpBinding struct {
	token tcpToken
	port  uint16 // of the peer

	mu      sync.Mutex
	streams [actors.Classes]tcpStream
}

// tcpStream is the state of one stream. The dialer uses the first two fields, and the other node the rest.
type tcpStream struct {
	isOnTCP bool
	failure error // why it isn't, or nil if that hasn't been tried

	attempt uint64   // the highest that was offered
	offered *tcpConn // of that attempt, until the QUIC stream announces it
}

// AgreeOnTCP takes the TCP port from the peer's Hello, which is 0 if it has none. It must be called before Send and Receive, and on an
// accepted connection before the Hello is answered.
func (c *Connection) AgreeOnTCP(port uint16) {
	if c.t.config.TCP == nil || c.kind == transport.KindDatagram {
		return
	}
	if port == 0 {
		c.peerLacksTCP.Store(true)
		return
	}
	state := c.Conn.ConnectionState().TLS
	token, err := state.ExportKeyingMaterial(tcpTokenLabel, nil, len(tcpToken{}))
	if err != nil {
		c.fail(err) // TLS 1.3 always has an exporter
		return
	}
	b := &tcpBinding{token: tcpToken(token), port: port}
	c.tcp.Store(b)
	if c.Dialed {
		return
	}
	c.t.Mu.Lock()
	c.t.tcpOwners[b.token] = c
	c.t.Mu.Unlock()
	context.AfterFunc(c.Conn.Context(), func() {
		c.t.Mu.Lock()
		delete(c.t.tcpOwners, b.token)
		c.t.Mu.Unlock()
		b.closeOffers()
	})
}

// TCPState returns how many streams this node sends over TCP, and why others can't use it.
func (c *Connection) TCPState() (streams int, failure error) {
	if c.Dialed && c.peerLacksTCP.Load() {
		return 0, errNoTCP
	}
	b := c.tcp.Load()
	if b == nil {
		return 0, nil
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, s := range b.streams {
		if s.isOnTCP {
			streams++
		} else if s.failure != nil {
			failure = s.failure
		}
	}
	return streams, failure
}

// record notes that a stream has got a TCP connection, or why it has none.
func (b *tcpBinding) record(class actors.Class, failure error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.streams[class].isOnTCP = failure == nil
	b.streams[class].failure = failure
}

// offerTCP keeps an accepted TCP connection until its QUIC stream announces it. It replaces an earlier one, so a peer can't pile them up.
func (c *Connection) offerTCP(request tcpRequest, conn *tcpConn) error {
	if !mayUseTCP(request.class) || !slices.Contains(c.kind.Classes(), request.class) {
		return fmt.Errorf("class %s doesn't belong here", request.class)
	}
	b := c.tcp.Load()
	b.mu.Lock()
	defer b.mu.Unlock()
	if err := c.Conn.Context().Err(); err != nil {
		return err // closeOffers may have run already
	}
	s := &b.streams[request.class]
	if request.attempt <= s.attempt {
		return fmt.Errorf("attempt %d comes after %d", request.attempt, s.attempt)
	}
	if s.offered != nil {
		s.offered.close()
	}
	s.attempt, s.offered = request.attempt, conn
	return nil
}

// takeOffer returns the connection of an attempt, or nil if a later attempt has replaced it.
func (b *tcpBinding) takeOffer(class actors.Class, attempt uint64) *tcpConn {
	b.mu.Lock()
	defer b.mu.Unlock()
	s := &b.streams[class]
	if s.attempt != attempt {
		return nil
	}
	conn := s.offered
	s.offered = nil
	return conn
}

func (b *tcpBinding) closeOffers() {
	b.mu.Lock()
	defer b.mu.Unlock()
	for class := range b.streams {
		if s := &b.streams[class]; s.offered != nil {
			s.offered.close()
			s.offered = nil
		}
	}
}
