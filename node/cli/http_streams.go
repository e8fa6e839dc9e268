package cli

import (
	"context"
	"io"
	"net/http"
	"strings"
	"sync"
	"time"

	"github.com/hupe1980/rivven-cluster/internal/web/incoming"
)

// downloadGrace is for how long a stream that is not one of server-sent events may go on. It may be
// a download that ends by itself.
const downloadGrace = 10 * time.Second

// endingStreams cancels the requests whose responses are streams once server has ended.
func endingStreams(server context.Context, next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		request := &incoming.Stop{Server: server}
		ctx, cancel := context.WithCancel(incoming.WithStop(r.Context(), request))
		defer cancel()
		if plain, ok := w.(http1Writer); ok { // unless the app has put TLS with HTTP/2 on its listener
			detector := &streamDetector{http1Writer: plain, request: request, cancel: cancel}
			defer detector.close()
			w = detector
		}
		inner := r.WithContext(ctx)
		next.ServeHTTP(w, inner)
		r.MultipartForm = inner.MultipartForm // the server removes its temporary files
	})
}

// http1Writer is the writer of a server without TLS. Handlers may assert any of its interfaces.
type http1Writer interface {
	http.ResponseWriter
	http.Hijacker
	io.ReaderFrom
	io.StringWriter
	FlushError() error
	SetWriteDeadline(time.Time) error
	CloseNotify() <-chan bool
}

// streamDetector takes a response for a stream if it is flushed and has no Content-Length.
type streamDetector struct {
	http1Writer
	request *incoming.Stop
	cancel  context.CancelFunc

	first   sync.Once
	unwatch func() bool // nil unless the response is a stream
}

// Unwrap lets http.ResponseController reach the connection.
func (s *streamDetector) Unwrap() http.ResponseWriter { return s.http1Writer }

func (s *streamDetector) Flush() { _ = s.FlushError() }

func (s *streamDetector) FlushError() error {
	s.first.Do(func() {
		if s.Header().Get("Content-Length") == "" && !s.request.EndsItself.Load() {
			grace := downloadGrace
			if strings.HasPrefix(s.Header().Get("Content-Type"), "text/event-stream") {
				grace = 0
			}
			s.unwatch = context.AfterFunc(s.request.Server, func() { s.endAfter(grace) })
		}
	})
	return s.http1Writer.FlushError()
}

func (s *streamDetector) endAfter(grace time.Duration) {
	_ = s.SetWriteDeadline(time.Now().Add(grace + incoming.LastWriteTimeout)) // for a client that takes no data
	time.AfterFunc(grace, s.cancel)
}

func (s *streamDetector) close() {
	if s.unwatch != nil {
		s.unwatch()
	}
}
