package gateway

import (
	"context"
	"encoding/json"
	"iter"
	"net/http"
	"net/http/httptest"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/fronts/gateway/testpb"
)

// cart is a kind whose answers and events a test chooses.
type cart struct {
	*handler
	answer func() (proto.Message, error)
	events chan watched

	mu       sync.Mutex
	requests []received
	watches  []string // key and cursor
}

type received struct {
	key, id string
	message proto.Message
}

func typeOf(m proto.Message) protoreflect.MessageType { return m.ProtoReflect().Type() }

func newCart() *cart {
	c := &cart{events: make(chan watched, 8), answer: func() (proto.Message, error) { return &testpb.Added{}, nil }}
	added := typeOf(&testpb.Added{})
	k := Kind{
		Name: "cart",
		Exposed: Exposed{}.WithMessage(typeOf(&testpb.Add{}), added).WithMessage(typeOf(&testpb.Everything_Add{}), added).
			WithMessage(typeOf(&testpb.Everything{}), typeOf(&testpb.Everything{})).WithEvent(added).WithEvent(typeOf(&testpb.Everything{})),
		Request: func(_ context.Context, key, id string, m proto.Message) (proto.Message, error) {
			c.mu.Lock()
			c.requests = append(c.requests, received{key, id, m})
			c.mu.Unlock()
			return c.answer()
		},
		Watch:         c.watch,
		CurrentCursor: func(context.Context) (string, error) { return "latest", nil },
	}
	quiet := Kind{Name: "quiet", Exposed: Exposed{}.WithMessage(added, added)}
	c.handler = New(c, actors.NoMetrics, []Kind{k, quiet, {Name: "hidden"}}).(*handler)
	return c
}

func (c *cart) watch(ctx context.Context, key, cursor string) iter.Seq2[Event, error] {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.watches = append(c.watches, key+" "+cursor)
	return func(yield func(Event, error) bool) {
		for {
			select {
			case <-ctx.Done():
				yield(Event{}, ctx.Err())
				return
			case next := <-c.events:
				if !yield(next.event, next.err) || next.err != nil {
					return
				}
			}
		}
	}
}

func (c *cart) publish(sequence int, m proto.Message) {
	cursor := func() string { return "c" + strconv.Itoa(sequence) }
	c.events <- watched{event: Event{Key: "a\nb", Sequence: uint64(sequence), Time: time.Unix(60, 0), Message: m, Cursor: cursor}}
}

const addPath = "/v1/kinds/cart/keys/k/Add"

// newRequest returns a request with a JSON body. The headers are names and values.
func newRequest(method, path, body string, headers ...string) *http.Request {
	r := httptest.NewRequest(method, path, strings.NewReader(body))
	r.Header.Set("Content-Type", "application/json")
	for i := 0; i < len(headers); i += 2 {
		r.Header[http.CanonicalHeaderKey(headers[i])] = strings.Split(headers[i+1], "\n")
	}
	return r
}

func (c *cart) do(r *http.Request) *httptest.ResponseRecorder {
	w := httptest.NewRecorder()
	c.ServeHTTP(w, r)
	return w
}

func expectFailure(t *testing.T, w *httptest.ResponseRecorder, status int, c code, text string) failure {
	t.Helper()
	var f failure
	if err := json.Unmarshal(w.Body.Bytes(), &f); err != nil || w.Code != status || f.Code != c || !strings.Contains(f.Message, text) {
		t.Errorf("got %d %.500s, want %d with the code %s and %q", w.Code, w.Body, status, c, text)
	}
	return f
}

// expectReleased checks that all that the cart's requests took is free again.
func (c *cart) expectReleased(t *testing.T) {
	t.Helper()
	usedMu.Lock()
	defer usedMu.Unlock()
	for a, n := range used {
		if a.node == c {
			t.Errorf("%d %s are still in use", n, a.name)
		}
	}
}
