package kafka

import (
	"context"
	"slices"
	"time"
)

const (
	// drainNotice is how long a draining node serves as usual, so that the other nodes and balancers stop sending clients to it.
	drainNotice = time.Second
	// drainRedirect is how long it then tells its clients to go elsewhere, before it closes their connections.
	drainRedirect = time.Second
)

// stopAccepting drains a listener whose address all nodes share. Only a new connection can lead its clients to another node.
func (s *wireServer) stopAccepting(ctx context.Context, listener int) {
	l := s.listeners[listener]
	_ = l.Close() // nothing is lost if that fails
	if len(s.connsOf(l)) > 0 {
		sleep(ctx, drainNotice)
	}
}

// redirect drains a listener whose clients know other brokers. After a notice, its requests get errors that send them there.
func (s *wireServer) redirect(ctx context.Context, listener int) {
	l := s.listeners[listener]
	sleep(ctx, drainNotice)
	l.isRedirecting.Store(true)
	conns := s.connsOf(l)
	for _, c := range conns {
		c.interrupt()
	}
	if len(conns) > 0 {
		sleep(ctx, drainRedirect)
	}
}

func (s *wireServer) connsOf(l *listener) []*conn {
	return slices.DeleteFunc(s.openConns(), func(c *conn) bool { return c.listener != l })
}

// retireAll closes each connection between two requests. It returns when all have ended, or when ctx ends.
func (s *wireServer) retireAll(ctx context.Context) {
	s.stopListening()
	for _, c := range s.openConns() {
		c.retire()
	}
	select {
	case <-s.emptied:
	case <-ctx.Done():
	}
}

// closeAll ends all connections at once.
func (s *wireServer) closeAll() {
	for _, c := range s.openConns() {
		c.close()
	}
}

// stopListening closes the listeners, and admits no further connection. It may be repeated.
func (s *wireServer) stopListening() {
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
