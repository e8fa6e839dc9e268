package gateway

import (
	"cmp"
	"context"
	"encoding/json"
	"net/http"
	"time"

	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/hupe1980/rivven-cluster/internal/web/incoming"
)

const (
	// afterNow, as in "?after=now", starts a stream with the next event that is published.
	afterNow = "now"

	// resumeDelay is how long a resumed stream waits for an event or error before it sends HTTP status 200. Until then
	// it can answer 410 if the events after the cursor are gone. Only an error status stops a browser from
	// reconnecting.
	resumeDelay = time.Second
)

// eventJSON is the JSON in the data field of one server-sent event.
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

	ctx, cancel := context.WithCancel(r.Context())
	defer cancel()
	defer context.AfterFunc(h.serverContext(r), cancel)()
	if request := incoming.StopOf(ctx); request != nil {
		request.EndsItself.Store(true)
	}
	s := &stream{out: incoming.NewEventWriter(ctx, w), exposed: k.Exposed}
	defer s.out.Close()

	// A browser resumes by repeating the original URL with Last-Event-ID, so the header wins.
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
		s.out.Start()
		return nil
	}
	f = s.run(ctx, follow(ctx, k, key, cursor), delay)
	if f == nil || !s.out.Started() {
		return f
	}
	s.send(incoming.EventFrame{Event: "end", Data: string(f.encode())})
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

// follow runs a watch on its own goroutine until ctx ends, and returns a channel with its events.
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

// stream sends the exposed events of a watch.
type stream struct {
	out     *incoming.EventWriter
	exposed Exposed
	// unsent returns the cursor that the client has yet to get because events were skipped. It is nil if there is none.
	unsent func() string
}

// run sends events and keep-alives, the first keep-alive after delay. It returns why the stream has ended, or nil if a
// write to the client has failed.
func (s *stream) run(ctx context.Context, events <-chan watched, delay time.Duration) *failure {
	ended := failf(codeShuttingDown, "the server has ended the stream: resume it, also at another node")
	idle := time.NewTimer(delay)
	defer idle.Stop()
	for {
		frame := incoming.EventFrame{Comment: "keep-alive"}
		select {
		case <-ctx.Done():
			return ended
		case <-idle.C:
		case next, open := <-events:
			switch {
			case !open || ctx.Err() != nil:
				return ended
			case next.err != nil:
				return failureOf(next.err)
			case next.event.Idle:
				s.unsent = next.event.Cursor
			case next.event.Message == nil || !s.exposed.hasEvent(next.event.Message.ProtoReflect().Type()):
				s.unsent = next.event.Cursor
				continue
			default:
				var f *failure
				if frame, f = frameOf(next.event, s.exposed.event(next.event.Message.ProtoReflect().Type())); f != nil {
					return f
				}
				s.unsent = nil
			}
		}
		if !s.send(frame) {
			return nil
		}
		idle.Reset(incoming.KeepAliveInterval)
	}
}

func frameOf(e Event, exposed protoreflect.MessageType) (incoming.EventFrame, *failure) {
	name := fullName(e.Message.ProtoReflect().Type())
	data, err := encodeAs(exposed, e.Message)
	if err == nil {
		data, err = json.Marshal(eventJSON{Key: e.Key, Sequence: e.Sequence, Time: e.Time.UTC(), Type: name, Message: data})
	}
	if err != nil {
		return incoming.EventFrame{}, failf(codeInternal, "event %d of key %q, a %s, can't be written as JSON: %.300s; to skip it, resume after %s",
			e.Sequence, e.Key, name, causeOf(err), e.Cursor())
	}
	return incoming.EventFrame{ID: e.Cursor(), Data: string(data)}, nil
}

// send writes a frame, and reports whether the client has taken it in time. If events were skipped, a frame without
// data comes first and moves the client's cursor past them. Otherwise the cursor could become too old to resume from,
// although the client has missed nothing.
func (s *stream) send(frame incoming.EventFrame) bool {
	if s.unsent != nil {
		position := incoming.EventFrame{ID: s.unsent()}
		if s.unsent = nil; s.out.Write(position) != nil {
			return false
		}
	}
	return s.out.Write(frame) == nil && s.out.Flush() == nil
}
