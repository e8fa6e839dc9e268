package admin

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"sync"
	"time"

	"github.com/hupe1980/rivven-cluster/actors/live"
	"github.com/hupe1980/rivven-cluster/node/client"
)

// Drain refuses every new request to the API with the code shutting_down, and returns once the running requests are answered. It
// returns an error if ctx ends first. Streams of events end at once. Health, metrics and profiles are served until Shutdown.
//
// From then on, each answer closes its connection. Idle connections stay open for at least minDrainTime, because a client may be
// sending a request on one of them, and could not tell whether a request on a closed connection had an effect.
func (s *Server) Drain(ctx context.Context) error {
	drained := s.requests.drain()
	s.streams.End()
	select {
	case <-drained:
		return nil
	case <-ctx.Done():
		return fmt.Errorf("%d requests still run: %w", s.requests.count(), ctx.Err())
	}
}

// minDrainTime is how long idle connections stay open after Drain was called. It is longer than the round trips and pauses of clients.
const minDrainTime = 500 * time.Millisecond

// waitForConnections returns when no client is connected, or minDrainTime after Drain was called.
func (s *Server) waitForConnections(ctx context.Context) {
	if !s.requests.draining() {
		return
	}
	ctx, cancel := context.WithDeadline(ctx, s.requests.since.Add(minDrainTime))
	defer cancel()
	for s.connections.Load() > 0 && live.Sleep(ctx, nil, 5*time.Millisecond) == nil {
	}
}

func (s *Server) countConnections(_ net.Conn, state http.ConnState) {
	switch state {
	case http.StateNew:
		s.connections.Add(1)
	case http.StateClosed, http.StateHijacked:
		s.connections.Add(-1)
	}
}

// requests counts the running requests. It accepts no more after drain was called.
type requests struct {
	mu      sync.Mutex
	running int
	drained chan struct{} // closed when draining and no request runs; nil before drain
	since   time.Time     // when draining began
}

func (r *requests) begin() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.drained != nil {
		return false
	}
	r.running++
	return true
}

func (r *requests) end() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.running--
	if r.running == 0 && r.drained != nil {
		close(r.drained)
	}
}

func (r *requests) drain() <-chan struct{} {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.drained == nil {
		r.drained, r.since = make(chan struct{}), time.Now()
		if r.running == 0 {
			close(r.drained)
		}
	}
	return r.drained
}

func (r *requests) draining() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.drained != nil
}

func (r *requests) count() int {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.running
}

// trackRequest counts a request while it is served, and refuses it if the server drains.
func (s *Server) trackRequest(next handler) handler {
	return func(w http.ResponseWriter, r *http.Request) error {
		if !s.requests.begin() {
			s.countRefusal(client.CodeShuttingDown)
			return &client.Error{Code: client.CodeShuttingDown, Message: fmt.Sprintf("node %d is shutting down and did not start the request: ask another node", s.cfg.Self.ID)}
		}
		defer s.requests.end()
		return next(w, r)
	}
}
