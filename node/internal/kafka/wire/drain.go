package wire

import (
	"context"
	"slices"
	"time"

	"github.com/hupe1980/rivven-cluster/internal/pacing/realtime"
)

const (
	// drainNotice is how long a draining node serves as usual, so that the other nodes and balancers stop sending clients to it.
	drainNotice = time.Second
	// drainRedirect is how long it then tells its clients to go elsewhere, before it closes their connections.
	drainRedirect = time.Second
)

// StopAccepting drains a listener whose address all nodes share. Only a new connection can lead its clients to another node.
func (s *Server) StopAccepting(ctx context.Context, listener int) {
	l := s.listeners[listener]
	_ = l.Close() // nothing is lost if that fails
	if len(s.connsOf(l)) > 0 {
		realtime.Sleep(ctx, drainNotice)
	}
}

// Redirect drains a listener whose clients know other brokers. After a notice, its requests get errors that send them there.
func (s *Server) Redirect(ctx context.Context, listener int) {
	l := s.listeners[listener]
	realtime.Sleep(ctx, drainNotice)
	l.isRedirecting.Store(true)
	conns := s.connsOf(l)
	for _, c := range conns {
		c.interrupt()
	}
	if len(conns) > 0 {
		realtime.Sleep(ctx, drainRedirect)
	}
}

func (s *Server) connsOf(l *listener) []*Conn {
	return slices.DeleteFunc(s.OpenConns(), func(c *Conn) bool { return c.listener != l })
}

// RetireAll closes each connection between two requests. It returns when all have ended, or when ctx ends.
func (s *Server) RetireAll(ctx context.Context) {
	s.StopListening()
	for _, c := range s.OpenConns() {
		c.retire()
	}
	select {
	case <-s.emptied:
	case <-ctx.Done():
	}
}

// CloseAll ends all connections at once.
func (s *Server) CloseAll() {
	for _, c := range s.OpenConns() {
		c.close()
	}
}

// StopListening closes the listeners, and admits no further connection. It may be repeated.
func (s *Server) StopListening() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.isClosing {
		return
	}
	s.isClosing = true
	for _, l := range s.listeners {
		_ = l.Close() // nothing is lost if that fails
	}
	if len(s.conns) == 0 {
		close(s.emptied)
	}
}
