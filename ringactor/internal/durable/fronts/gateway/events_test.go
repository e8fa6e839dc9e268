package gateway

import (
	"context"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/internal/fortests/await"
	"github.com/hupe1980/rivven-cluster/internal/web/incoming"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/fronts/gateway/testpb"
)

const (
	keepAlive = ": keep-alive\n\n"
	endFrame  = "event: end\ndata: {\"code\":"
)

// client follows a stream in virtual time.
type client struct {
	*httptest.ResponseRecorder
	mu     sync.Mutex
	cancel context.CancelFunc
}

func (c *client) Write(b []byte) (int, error) { return c.WriteString(string(b)) }

func (c *client) WriteString(s string) (int, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.ResponseRecorder.WriteString(s)
}

func (c *cart) open(t *testing.T, path string, headers ...string) *client {
	ctx, cancel := context.WithCancel(t.Context())
	out := &client{ResponseRecorder: httptest.NewRecorder(), cancel: cancel}
	go c.ServeHTTP(out, newRequest("GET", "/v1/kinds/cart/"+path, "", headers...).WithContext(ctx))
	return out
}

// read returns what arrives within a time.
func (c *client) read(d time.Duration) string {
	<-time.After(d)
	synctest.Wait()
	c.mu.Lock()
	defer c.mu.Unlock()
	return string(c.Body.Next(c.Body.Len()))
}

func (c *client) expect(t *testing.T, d time.Duration, want string) {
	t.Helper()
	if got := c.read(d); got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestStreamHasExposedEventsAndKeepAlives(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		kind := newCart()
		c := kind.open(t, "keys/a%2Fb/events")
		c.expect(t, time.Millisecond, keepAlive)
		kind.publish(1, &testpb.Add{Sku: "not exposed"})
		kind.publish(2, &testpb.Added{Total: 7})
		c.expect(t, 0, "id: c2\n"+`data: {"key":"a\nb","sequence":"2","time":"1970-01-01T00:01:00Z","type":"rivven.gatewaytest.Added","message":{"total":"7"}}`+"\n\n")
		c.expect(t, incoming.KeepAliveInterval, keepAlive)
		kind.publish(3, &testpb.Add{})
		c.expect(t, incoming.KeepAliveInterval, "id: c3\n\n"+keepAlive)
		kind.publish(4, nil)
		kind.events <- watched{err: partition.ErrCursorLost}
		c.expect(t, 0, "id: c4\n\n"+endFrame+`"cursor_lost","message":"the cursor can't be continued"}`+"\n\n")
		if c.Code != 200 || c.Header().Get("Content-Type") != "text/event-stream" || kind.watches[0] != "a/b " {
			t.Errorf("status %d, header %v, watched %q", c.Code, c.Header(), kind.watches)
		}
		kind.expectReleased(t)
	})
}

func TestStreamsResume(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for _, c := range []struct{ path, header, watched, first string }{
			{"events?after=c1", "", " c1", keepAlive},
			{"events?after=now", "c2", " c2", keepAlive},
			{"keys/k/events?after=now", "", "k latest", "id: latest\n\n" + keepAlive},
		} {
			kind := newCart()
			kind.open(t, c.path, "Last-Event-ID", c.header).expect(t, resumeDelay, c.first)
			if kind.watches[0] != c.watched {
				t.Errorf("%s watches %q, want %q", c.path, kind.watches, c.watched)
			}
		}
	})
}

func TestBadCursorsGetAStatus(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		kind := newCart()
		for err, want := range map[error]code{partition.ErrCursorLost: codeCursorLost, partition.ErrInvalid: codeInvalid} {
			time.AfterFunc(resumeDelay-time.Millisecond, func() { kind.events <- watched{err: err} })
			expectFailure(t, kind.do(newRequest("GET", "/v1/kinds/cart/events?after=c1", "")), statuses[want], want, err.Error())
		}
	})
}

func TestEventThatIsNoJSONEndsTheStream(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		kind := newCart()
		c := kind.open(t, "events")
		c.expect(t, time.Millisecond, keepAlive)
		kind.publish(1, &testpb.Everything{Time: &timestamppb.Timestamp{Nanos: -1}})
		if got := c.read(0); !strings.HasPrefix(got, endFrame+`"internal"`) || !strings.Contains(got, "resume after c1") {
			t.Errorf("got %q", got)
		}
	})
}

func TestStreamsAreLimited(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		kind := newCart()
		kind.limits.streams.most = 1
		first := kind.open(t, "events")
		synctest.Wait()
		expectFailure(t, kind.do(newRequest("GET", "/v1/kinds/cart/events", "")), 503, codeBusy, "1 open streams")
		first.cancel()
		synctest.Wait()
		if w := kind.do(newRequest("HEAD", "/v1/kinds/cart/events", "")); w.Code != 200 {
			t.Errorf("after the first stream has ended: %d %s", w.Code, w.Body)
		}
		kind.expectReleased(t)
	})
}

func TestShutdownEndsStreams(t *testing.T) {
	for _, http2 := range []bool{false, true} {
		kind := newCart()
		server := httptest.NewUnstartedServer(kind)
		server.EnableHTTP2 = http2
		server.StartTLS()
		defer server.Close()
		res, err := server.Client().Get(server.URL + "/v1/kinds/cart/events")
		if err != nil {
			t.Fatal(err)
		}
		stopped := make(chan error)
		go func() { stopped <- server.Config.Shutdown(t.Context()) }()
		// The body ends with an error if this machine took longer than incoming.LastWriteTimeout.
		if body, err := io.ReadAll(res.Body); err == nil && !strings.HasPrefix(string(body), keepAlive+endFrame+`"shutting_down"`) {
			t.Errorf("HTTP/2 %t: the stream has %q", http2, body)
		}
		if err := await.Value(t, stopped); err != nil {
			t.Error(err)
		}
		kind.expectReleased(t)
	}
}

// stalled is a connection that takes one frame, and no more until its deadline.
type stalled struct {
	http.ResponseWriter
	frames  int
	expired *time.Timer
}

func (s *stalled) Flush() {}

func (s *stalled) SetWriteDeadline(at time.Time) error {
	s.expired.Reset(time.Until(at))
	return nil
}

func (s *stalled) Write(b []byte) (int, error) {
	if s.frames++; s.frames == 1 {
		return len(b), nil
	}
	<-s.expired.C
	return 0, os.ErrDeadlineExceeded
}

func TestStalledClientIsDropped(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for ends, want := range map[time.Duration]time.Duration{time.Hour: incoming.WriteTimeout, 2 * time.Second: 2*time.Second + incoming.LastWriteTimeout} {
			kind, start := newCart(), time.Now()
			ctx, cancel := context.WithTimeout(t.Context(), ends)
			kind.publish(1, &testpb.Added{})
			kind.publish(2, &testpb.Added{})
			kind.ServeHTTP(&stalled{ResponseWriter: httptest.NewRecorder(), expired: time.NewTimer(time.Hour)}, newRequest("GET", "/v1/kinds/cart/events", "").WithContext(ctx))
			cancel()
			if got := time.Since(start); got != want {
				t.Errorf("the stream ended after %v of virtual time, want %v", got, want)
			}
		}
	})
}
