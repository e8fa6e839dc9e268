package incoming

import (
	"context"
	"io"
	"net/http"
	"strings"
	"time"
)

// This file writes server-sent events: https://html.spec.whatwg.org/multipage/server-sent-events.html.

const (
	// KeepAliveInterval is the longest pause between two frames, so that both sides notice a lost
	// connection and proxies keep an idle one.
	KeepAliveInterval = 15 * time.Second
	// WriteTimeout is how long a client may take no data.
	WriteTimeout = 10 * time.Second
	// LastWriteTimeout is what remains for writing once the stream has ended.
	LastWriteTimeout = time.Second
)

// EventFrame is one block of a stream. Empty fields are left out, and no field may contain a line break.
type EventFrame struct {
	ID      string // the client resumes after it
	Event   string // the name; clients call a frame without one "message"
	Data    string
	Comment string
}

func (f EventFrame) String() string {
	var b strings.Builder
	for _, line := range [...][2]string{{"id: ", f.ID}, {"event: ", f.Event}, {"data: ", f.Data}, {": ", f.Comment}} {
		if line[1] != "" {
			b.WriteString(line[0] + line[1] + "\n")
		}
	}
	return b.String() + "\n"
}

// EventWriter answers one request. It writes nothing before the first frame, so until then the handler
// can still answer with an error.
//
// It ignores the errors of setting deadlines, which only say that the connection has none.
type EventWriter struct {
	w       http.ResponseWriter
	control *http.ResponseController
	ctx     context.Context
	started bool

	unwatch func() bool
	hurried chan struct{}
}

// NewEventWriter returns the writer of a stream that ends with ctx. The handler must call Close before
// it returns, because the connection may then serve another request.
func NewEventWriter(ctx context.Context, w http.ResponseWriter) *EventWriter {
	s := &EventWriter{w: w, control: http.NewResponseController(w), ctx: ctx, hurried: make(chan struct{})}
	_ = s.control.SetReadDeadline(time.Time{}) // it would end the request
	s.unwatch = context.AfterFunc(ctx, func() {
		defer close(s.hurried)
		s.allow(LastWriteTimeout) // shortens a write that blocks
	})
	return s
}

func (s *EventWriter) allow(d time.Duration) { _ = s.control.SetWriteDeadline(time.Now().Add(d)) }

// Started reports whether the status was written.
func (s *EventWriter) Started() bool { return s.started }

// Start writes the status and the headers, unless that was done.
func (s *EventWriter) Start() {
	if s.started {
		return
	}
	s.started = true
	s.w.Header().Set("Content-Type", "text/event-stream")
	s.w.Header().Set("Cache-Control", "no-store")
	s.w.Header().Set("X-Accel-Buffering", "no") // or nginx holds events back
	s.w.WriteHeader(http.StatusOK)
}

// Write adds a frame, which may stay in a buffer until Flush. It fails if the client is gone or too slow.
func (s *EventWriter) Write(f EventFrame) error {
	s.Start()
	s.beginWrite()
	_, err := io.WriteString(s.w, f.String())
	return err
}

// Flush sends the frames that were written. Call it before waiting for the next ones.
func (s *EventWriter) Flush() error {
	s.Start()
	s.beginWrite()
	err := s.control.Flush()
	_ = s.control.SetWriteDeadline(time.Time{}) // in HTTP/2 it would end an idle stream
	return err
}

func (s *EventWriter) beginWrite() {
	s.allow(WriteTimeout)
	if s.ctx.Err() != nil { // checked last, because the line above may have undone the shorter deadline
		s.allow(LastWriteTimeout)
	}
}

// Close leaves the server some time for the end of the answer.
func (s *EventWriter) Close() {
	if !s.unwatch() {
		<-s.hurried
	}
	s.beginWrite()
}
