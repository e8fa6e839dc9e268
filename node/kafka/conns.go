package kafka

import (
	"context"
	"maps"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/node/access"
)

const (
	// joinPatience is how long a connection waits for a starting node, before its client is sent to another.
	joinPatience = 3 * time.Second
	// acceptPause follows an error of the listener, such as a lack of file descriptors.
	acceptPause = 100 * time.Millisecond
)

// wireConfig is what a server needs.
type wireConfig struct {
	routes []route
	// sockets belong to the server from now on.
	sockets []net.Listener
	// Tokens is nil if clients don't have to sign in. Audit may be nil.
	Tokens  *access.Tokens
	Audit   *access.Audit
	Metrics actors.Metrics
	meters  *meters
	clock
	requests, answers *pool
	// isCutOff reports whether clients are better off with another node.
	isCutOff func() bool
}

// wireServer owns the listeners and the connections of one node.
type wireServer struct {
	wireConfig
	// ctx ends when the server is closed.
	ctx       context.Context
	byKey     map[int16]*route
	listeners []*listener
	pauses    pauses
	// joined is closed once the handlers can serve.
	joined chan struct{}

	mu sync.Mutex
	// conns has the open connections. Once isClosing is set it only shrinks, and emptied is closed when it is empty.
	conns     map[*conn]struct{}
	isClosing bool
	emptied   chan struct{}
}

// newWireServer returns a server that doesn't accept connections yet.
func newWireServer(ctx context.Context, config wireConfig) *wireServer {
	s := &wireServer{
		wireConfig: config,
		ctx:        ctx,
		byKey:      indexRoutes(config.routes, config.Metrics),
		joined:     make(chan struct{}),
		conns:      map[*conn]struct{}{},
		emptied:    make(chan struct{}),
	}
	for i, l := range config.sockets {
		s.listeners = append(s.listeners, &listener{Listener: l, index: i})
	}
	return s
}

// listen begins to accept connections. They aren't read before letIn is called.
func (s *wireServer) listen() {
	for _, l := range s.listeners {
		go s.accept(l)
	}
}

// letIn is called once, when the handlers can serve.
func (s *wireServer) letIn() { close(s.joined) }

// admit serves a new connection from the listener with an index, or ends it if the node can take no client.
func (s *wireServer) admit(socket net.Conn, listener int) {
	c := newConn(s, s.listeners[listener], socket)
	if s.isCutOff() {
		c.end(cutOff)
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case s.isClosing:
		c.close()
	case len(s.conns) >= maxConnections && !s.evictStranger():
		c.end(tooManyConnections)
	default:
		s.conns[c] = struct{}{}
		s.meters.connections.Set(float64(len(s.conns)))
		go func() {
			defer s.forget(c)
			select {
			case <-s.joined:
				c.serve()
			case <-time.After(joinPatience):
				c.end(cutOff)
			case <-c.ctx.Done():
				c.close()
			}
		}()
	}
}

// evictStranger ends the connection that has gone longest without signing in, so that those who have no token can't keep
// out those who do. The caller holds mu.
func (s *wireServer) evictStranger() bool {
	var oldest *conn
	for c := range s.conns {
		if since := c.strangerSince.Load(); since != 0 && (oldest == nil || since < oldest.strangerSince.Load()) {
			oldest = c
		}
	}
	if oldest == nil {
		return false
	}
	oldest.end(tooManyConnections)
	delete(s.conns, oldest)
	return true
}

func (s *wireServer) forget(c *conn) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if _, isKnown := s.conns[c]; !isKnown {
		return
	}
	delete(s.conns, c)
	s.meters.connections.Set(float64(len(s.conns)))
	if s.isClosing && len(s.conns) == 0 {
		close(s.emptied)
	}
}

func (s *wireServer) openConns() []*conn {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Collect(maps.Keys(s.conns))
}

// sweep enforces all timeouts of connections. Deadlines on the sockets wouldn't do, because a timeout depends on whether
// others are waiting, and a TLS connection can't go on after a write has timed out.
func (s *wireServer) sweep(now time.Duration) {
	s.pauses.check(s.ctx)
	isCutOff := s.isCutOff()
	for _, c := range s.openConns() {
		if isCutOff {
			c.end(cutOff)
		} else {
			c.checkTimeouts(now)
		}
	}
}
