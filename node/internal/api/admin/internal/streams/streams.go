package streams

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"sync"
	"time"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/internal/web/incoming"
)

// MaxStreams is the number of open streams.
const MaxStreams = 64

// ErrTooMany is the error of [Streams.Serve] if [MaxStreams] streams are open.
var ErrTooMany = fmt.Errorf("%d streams are open, which is the limit", MaxStreams)

// Streams are the open streams of a server. It is safe for concurrent use.
type Streams struct {
	// End ends all streams, because the server drains or shuts down. Clients continue elsewhere.
	End func()

	metrics actors.Metrics
	current *Currency
	mu      sync.Mutex
	open    int
	ending  context.Context
}

// New returns Streams without any open stream. They end when current no longer confirms them, unless that is nil.
func New(metrics actors.Metrics, current *Currency) *Streams {
	ending, end := context.WithCancel(context.Background())
	return &Streams{End: end, metrics: metrics, current: current, ending: ending}
}

// AfterEnd calls f after End, unless stop was called before.
func (s *Streams) AfterEnd(f func()) (stop func() bool) { return context.AfterFunc(s.ending, f) }

// UntilEnd returns a context that also ends with End, for a stream that is served elsewhere.
func (s *Streams) UntilEnd(ctx context.Context) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancel(ctx)
	stop := s.AfterEnd(cancel)
	return ctx, func() {
		stop()
		cancel()
	}
}

// add changes the number of open streams, and returns false if there would be too many.
func (s *Streams) add(n int) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.open+n > MaxStreams {
		return false
	}
	s.open += n
	s.metrics.Gauge("rivven_admin_streams", "Open streams of events at the admin API.").Set(float64(s.open))
	return true
}

// Stream is the answer to one request.
type Stream struct {
	streams *Streams
	out     *incoming.EventWriter
	ctx     context.Context
	follow  bool       // continue after what has already happened
	stale   chan error // gets the reason why the node may be missing something
	// unflushed is true if frames were sent since the last call of Wait.
	unflushed bool
}

// Serve calls run with a new stream. If follow is false, the stream ends after what has already happened. Before the first frame is sent,
// run may return an error, and Serve returns it without having written anything.
func (s *Streams) Serve(w http.ResponseWriter, r *http.Request, follow bool, run func(*Stream) error) error {
	if !s.add(1) {
		return ErrTooMany
	}
	defer s.add(-1)
	stream := &Stream{streams: s, out: incoming.NewEventWriter(r.Context(), w), ctx: r.Context(), follow: follow && r.Method != http.MethodHead}
	defer stream.out.Close()
	if stream.follow && s.current != nil {
		ctx, cancel := context.WithCancel(r.Context())
		defer cancel()
		stream.stale = make(chan error, 1)
		go func() {
			if reason := s.current.awaitLoss(ctx); reason != nil {
				stream.stale <- reason
			}
		}()
	}
	if err := run(stream); err != nil && !stream.out.Started() {
		return err
	}
	return nil
}

// Follows reports whether the stream goes on after what has already happened.
func (s *Stream) Follows() bool { return s.follow }

// Send writes one frame. The client continues after id if the connection is lost; a frame without an id leaves that unchanged.
func (s *Stream) Send(id string, value any) error {
	data, err := json.Marshal(value)
	if err != nil {
		return fmt.Errorf("encode an event: %w", err)
	}
	s.unflushed = true
	return s.out.Write(incoming.EventFrame{ID: id, Data: string(data)})
}

// Wait sends what is buffered, or else a heartbeat with the position that the client has reached. It returns when changed is closed or
// the next heartbeat is due: then the caller reads on. It returns false at the end of the stream.
func (s *Stream) Wait(changed <-chan struct{}, position string) bool {
	if !s.follow {
		return false
	}
	if !s.unflushed && s.out.Write(incoming.EventFrame{ID: position}) != nil || s.out.Flush() != nil {
		return false
	}
	s.unflushed = false
	heartbeat := time.NewTimer(incoming.KeepAliveInterval)
	defer heartbeat.Stop()
	select {
	case <-changed:
	case <-heartbeat.C:
	case <-s.streams.ending.Done():
		s.follow = false // the caller sends what is left
	case reason := <-s.stale:
		s.streams.metrics.Counter("rivven_admin_streams_stale_total", "Streams of the admin API that were ended because this node could not confirm that it was up to date.").Add(1)
		// The frame has no data, which older clients would take for an event.
		_ = s.out.Write(incoming.EventFrame{Event: "end", Comment: strings.Join(strings.Fields(reason.Error()), " ")}) // the stream ends anyway
		return false
	case <-s.ctx.Done():
		return false
	}
	return true
}
