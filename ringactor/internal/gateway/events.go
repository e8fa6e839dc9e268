package gateway

import (
	"cmp"
	"context"
	"encoding/json"
	"io"
	"net/http"
	"time"
)

const (
	// afterNow is the value of the parameter after that skips all earlier events.
	afterNow = "now"

	keepAliveInterval = 15 * time.Second
	writeTimeout      = 10 * time.Second
	// lastWriteTimeout is what remains for writing once the stream has ended.
	lastWriteTimeout = time.Second
	// resumeDelay is how long a resumed stream without events holds back its status, which is then
	// 410 for a lost cursor. Only a status keeps a browser from resuming again and again.
	resumeDelay = time.Second
)

// eventJSON is the data of a frame.
type eventJSON struct {
	Key      string          `json:"key"`
	Sequence uint64          `json:"sequence,string"`
	Time     time.Time       `json:"time"`
	Type     string          `json:"type"`
	Message  json.RawMessage `json:"message"`
}

// serveEvents streams the exposed events of a key, or of all keys if key is empty.
func (h *handler) serveEvents(w http.ResponseWriter, r *http.Request, k Kind, key string) *failure {
	query, f := accept(w, r, http.MethodGet, "after")
	switch {
	case f != nil:
		return f
	case len(k.Exposed.events) == 0:
		return failf(codeNotFound, "kind %s exposes no events", k.Name)
	case !h.limits.streams.take(1):
		return failf(codeBusy, "this node has %d open streams already: try again, or ask another node", h.limits.streams.most)
	}
	defer h.limits.streams.release(1)
	s := &stream{w: w, control: http.NewResponseController(w), exposed: k.Exposed}
	_ = s.control.SetReadDeadline(time.Time{}) // it would end the request

	ctx, cancel := context.WithCancel(r.Context())
	defer cancel()
	defer context.AfterFunc(h.serverContext(r), cancel)()
	defer s.hurryAfter(ctx)()

	// A browser repeats the whole request with the header.
	cursor := cmp.Or(r.Header.Get("Last-Event-ID"), query.Get("after"))
	delay := time.Duration(0)
	if cursor == afterNow {
		var err error
		if cursor, err = k.CurrentCursor(ctx); err != nil {
			return failureOf(err)
		}
		s.unsent = func() string { return cursor }
	} else if cursor != "" {
		delay = resumeDelay
	}
	if r.Method == http.MethodHead {
		s.start()
		return nil
	}
	f = s.run(ctx, follow(ctx, k, key, cursor), delay)
	if f == nil || !s.started {
		return f
	}
	s.send(ctx, s.position()+"event: end\ndata: "+string(f.encode())+"\n\n")
	return nil
}

// serverContext returns a context that ends when the request's server shuts down. Shutdown waits
// for requests and doesn't end their contexts.
func (h *handler) serverContext(r *http.Request) context.Context {
	server := serverOf(r)
	if server == nil {
		return context.Background()
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.servers[server] == nil {
		ctx, cancel := context.WithCancel(context.Background())
		server.RegisterOnShutdown(cancel)
		h.servers[server] = ctx
	}
	return h.servers[server]
}

type watched struct {
	event Event
	err   error
}

// follow watches on a goroutine of its own, which ends with ctx.
func follow(ctx context.Context, k Kind, key, cursor string) <-chan watched {
	out := make(chan watched)
	go func() {
		defer close(out)
		for e, err := range k.Watch(ctx, key, cursor) {
			select {
			case out <- watched{e, err}:
			case <-ctx.Done():
				return
			}
		}
	}()
	return out
}

// stream writes server-sent events.
type stream struct {
	w       http.ResponseWriter
	control *http.ResponseController
	exposed Exposed
	started bool
	// unsent returns the cursor if the client doesn't have it, because events were skipped.
	unsent func() string
}

// hurryAfter shortens a write that blocks when ctx ends. The handler must call the result before
// it returns, because the connection may then serve another request.
func (s *stream) hurryAfter(ctx context.Context) (stop func()) {
	done := make(chan struct{})
	cancel := context.AfterFunc(ctx, func() {
		defer close(done)
		_ = s.control.SetWriteDeadline(time.Now().Add(lastWriteTimeout))
	})
	return func() {
		if !cancel() {
			<-done
		}
		_ = s.control.SetWriteDeadline(time.Now().Add(lastWriteTimeout)) // for the end of the answer
	}
}

// run sends events, and returns why the stream ends, or nil if the client can't be told.
func (s *stream) run(ctx context.Context, events <-chan watched, delay time.Duration) *failure {
	ended := failf(codeShuttingDown, "the server has ended the stream: resume it, also at another node")
	idle := time.NewTimer(delay)
	defer idle.Stop()
	for {
		var frame string
		select {
		case <-ctx.Done():
			return ended
		case <-idle.C:
			frame = s.position() + ": keep-alive\n\n"
		case next, open := <-events:
			switch {
			case !open || ctx.Err() != nil:
				return ended
			case next.err != nil:
				return failureOf(next.err)
			case next.event.Message == nil || !s.exposed.hasEvent(next.event.Message.ProtoReflect().Type()):
				s.unsent = next.event.Cursor
				continue
			}
			var f *failure
			if frame, f = frameOf(next.event); f != nil {
				return f
			}
			s.unsent = nil
		}
		if !s.send(ctx, frame) {
			return nil
		}
		idle.Reset(keepAliveInterval)
	}
}

// position returns a frame without data that moves the client's cursor behind skipped events, so
// that it isn't lost although the client has missed nothing.
func (s *stream) position() string {
	if s.unsent == nil {
		return ""
	}
	cursor := s.unsent()
	s.unsent = nil
	return "id: " + cursor + "\n\n"
}

func frameOf(e Event) (string, *failure) {
	name := fullName(e.Message.ProtoReflect().Type())
	data, err := encode(e.Message)
	if err == nil {
		data, err = json.Marshal(eventJSON{Key: e.Key, Sequence: e.Sequence, Time: e.Time.UTC(), Type: name, Message: data})
	}
	if err != nil {
		return "", failf(codeInternal, "event %d of key %q, a %s, can't be written as JSON: %.300s; to skip it, resume after %s",
			e.Sequence, e.Key, name, causeOf(err), e.Cursor())
	}
	return "id: " + e.Cursor() + "\ndata: " + string(data) + "\n\n", nil
}

func (s *stream) start() {
	s.started = true
	s.w.Header().Set("Content-Type", "text/event-stream")
	s.w.Header().Set("X-Accel-Buffering", "no") // or nginx holds events back
	s.w.WriteHeader(http.StatusOK)
}

// send writes frames, and reports whether the client has taken them in time.
func (s *stream) send(ctx context.Context, frames string) bool {
	if !s.started {
		s.start()
	}
	// Errors mean that the connection has no deadlines.
	_ = s.control.SetWriteDeadline(time.Now().Add(writeTimeout))
	if ctx.Err() != nil { // after that line, which may have undone hurryAfter
		_ = s.control.SetWriteDeadline(time.Now().Add(lastWriteTimeout))
	}
	_, err := io.WriteString(s.w, frames)
	err = cmp.Or(err, s.control.Flush())
	_ = s.control.SetWriteDeadline(time.Time{}) // in HTTP/2 it would end an idle stream
	return err == nil
}
