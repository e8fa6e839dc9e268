// Package wire serves the connections of Kafka's clients: it reads requests within the memory budget, signs clients in, calls
// the handlers, and writes their responses in order. It knows no topic, log or group. A handler sees only its [Call].
package wire

import (
	"context"
	"maps"
	"net"
	"slices"
	"sync"
	"time"

	"go.uber.org/zap"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/internal/pacing/realtime"
	"github.com/hupe1980/rivven-cluster/node/internal/access"
	"github.com/hupe1980/rivven-cluster/node/internal/access/localsecret"
	"github.com/hupe1980/rivven-cluster/node/internal/kafka/budget"
	"github.com/hupe1980/rivven-cluster/node/internal/kafka/clock"
	"github.com/hupe1980/rivven-cluster/node/internal/kafka/meters"
)

const (
	// readyTimeout is how long a connection waits for a starting node, before its client is sent to another.
	readyTimeout = 3 * time.Second
	// acceptPause follows an error of the listener, such as a lack of file descriptors.
	acceptPause = 100 * time.Millisecond
)

// Config is what a server needs.
type Config struct {
	Routes []Route
	// Sockets belong to the server from now on.
	Sockets []net.Listener
	// Tokens and Audit may be nil.
	Tokens  *access.Tokens
	Audit   *access.Audit
	Log     *zap.Logger
	Metrics actors.Metrics
	Meters  *meters.Meters
	clock.Clock
	// MaxConnections is how many clients may be signed in at once. MaxOpen is greater, and includes the lobby.
	MaxConnections, MaxOpen int
	// ChecksUsers limits a server without tokens to the node's own user and root.
	ChecksUsers bool
	// LocalSecrets are passwords that prove the node's own user. It may be nil.
	LocalSecrets      *localsecret.Secrets
	Requests, Answers *budget.Pool
	// IsCutOff reports whether clients are better off with another node.
	IsCutOff func() bool
}

// Server owns the listeners and the connections of one node. It accepts connections from Listen on, and reads them from LetIn on.
// It never has more than MaxOpen (seats.go), and admits none after StopListening.
type Server struct {
	Config
	// ctx ends when the server is closed.
	ctx       context.Context
	byKey     map[int16]*Route
	listeners []*listener
	Pauses    Pauses
	// ready is closed once the handlers can serve.
	ready chan struct{}

	mu sync.Mutex
	// conns has the open connections. Once isClosing is set it only shrinks, and emptied is closed when it is empty.
	conns     map[*Conn]struct{}
	isClosing bool
	emptied   chan struct{}
	// Each open connection is in one of these: seated by its user, or in the lobby by its host.
	seated, lobby crowd
}

// NewServer returns a server that doesn't accept connections yet.
func NewServer(ctx context.Context, config Config) *Server {
	s := &Server{
		Config:  config,
		ctx:     ctx,
		byKey:   indexRoutes(config.Routes, config.Metrics),
		ready:   make(chan struct{}),
		conns:   map[*Conn]struct{}{},
		emptied: make(chan struct{}),
		seated:  crowd{byName: map[string]map[*Conn]struct{}{}},
		lobby:   crowd{byName: map[string]map[*Conn]struct{}{}},
	}
	for i, l := range config.Sockets {
		s.listeners = append(s.listeners, &listener{Listener: l, index: i})
	}
	return s
}

// Listen begins to accept connections. They aren't read before LetIn is called.
func (s *Server) Listen() {
	for _, l := range s.listeners {
		go s.accept(l)
	}
}

// LetIn is called once, when the handlers can serve.
func (s *Server) LetIn() { close(s.ready) }

// Admit serves a new connection from the listener with an index, or ends it if the node can take no client. It waits
// while the lobby is full.
func (s *Server) Admit(socket net.Conn, listener int) {
	c := newConn(s, s.listeners[listener], socket)
	if s.IsCutOff() {
		c.end(meters.CutOff)
		return
	}
	for !s.tryAdmit(c) {
		if !realtime.Sleep(s.ctx, lobbyPause) {
			c.close()
			return
		}
	}
}

// tryAdmit reports false if the connection has to wait.
func (s *Server) tryAdmit(c *Conn) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.isClosing {
		c.close()
		return true
	}
	if !s.makeRoomInLobby() {
		return false
	}
	s.conns[c] = struct{}{}
	s.move(c, &s.lobby, c.host())
	s.Meters.Connections.Set(float64(len(s.conns)))
	go func() {
		defer s.forget(c)
		select {
		case <-s.ready:
			c.serve()
		case <-time.After(readyTimeout):
			c.end(meters.CutOff)
		case <-c.ctx.Done():
			c.close()
		}
	}()
	return true
}

func (s *Server) forget(c *Conn) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if _, isKnown := s.conns[c]; !isKnown {
		return
	}
	s.remove(c)
	if s.isClosing && len(s.conns) == 0 {
		close(s.emptied)
	}
}

// remove stops counting a connection. The caller holds mu.
func (s *Server) remove(c *Conn) {
	delete(s.conns, c)
	s.move(c, nil, "")
	s.Meters.Connections.Set(float64(len(s.conns)))
}

// OpenConns returns a copy of the set of connections.
func (s *Server) OpenConns() []*Conn {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Collect(maps.Keys(s.conns))
}

// Sweep enforces all timeouts of connections. Deadlines on the sockets wouldn't do, because a timeout depends on whether
// others are waiting, and a TLS connection can't go on after a write has timed out.
func (s *Server) Sweep(now time.Duration) {
	s.Pauses.Check(s.ctx)
	isCutOff := s.IsCutOff()
	for _, c := range s.OpenConns() {
		if isCutOff {
			c.end(meters.CutOff)
		} else {
			c.checkTimeouts(now)
		}
	}
}
