package admin_test

import (
	"bufio"
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/hupe1980/rivven-cluster/node/client"
)

// A request that is running when draining begins is answered. A later one is refused, and its connection is closed.
func TestDrainFinishesWhatRunsAndRefusesTheRest(t *testing.T) {
	w := newWorld(t)
	kept := request{method: "GET", path: "/v1/members"}
	kept.do(t, w.url) // leaves a connection to send on
	release := w.occupy(t)

	short, cancel := context.WithCancel(t.Context())
	cancel()
	if err := w.server.Drain(short); !errors.Is(err, context.Canceled) || !strings.Contains(err.Error(), "1 requests") {
		t.Fatalf("drained while a request runs: %v", err)
	}
	put := request{method: "PUT", path: "/v1/config/k", body: `{"value":""}`}
	if res, body := put.do(t, w.url); res.StatusCode != 503 || !res.Close || !strings.Contains(body, `"shutting_down"`) {
		t.Fatalf("%s, closes the connection: %v, %s", res.Status, res.Close, body)
	}
	release()
	if err := w.server.Drain(t.Context()); err != nil {
		t.Fatal(err)
	}
	if n := w.count(); n != 4 { // what newWorld sets up
		t.Fatalf("%d commands were applied, want 4: a refused write had an effect", n)
	}
	for _, path := range []string{"/livez", "/readyz", "/metrics"} {
		if res, body := (request{method: "GET", path: path}).do(t, w.url); res.StatusCode != 200 {
			t.Errorf("%s: %s %s", path, res.Status, body)
		}
	}
}

func TestClientTakesAWriteFromADrainingNodeToAnother(t *testing.T) {
	draining, other := newWorld(t), newWorld(t)
	c, err := client.New(client.Config{Addresses: []string{draining.url, other.url}})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	if _, err := c.PutConfig(t.Context(), "k", []byte("1")); err != nil {
		t.Fatal(err)
	}
	if err := draining.server.Drain(t.Context()); err != nil {
		t.Fatal(err)
	}
	if _, err := c.PutConfig(t.Context(), "k", []byte("2")); err != nil {
		t.Fatal(err)
	}
	if got, err := other.client(t).GetConfig(t.Context(), "k"); err != nil || string(got.Value) != "2" {
		t.Fatal(got, err)
	}
}

// pipeListener is a listener with a single connection.
type pipeListener struct {
	conns  chan net.Conn
	closed chan struct{}
}

func (l *pipeListener) Accept() (net.Conn, error) {
	select {
	case c := <-l.conns:
		return c, nil
	case <-l.closed:
		return nil, net.ErrClosed
	}
}

func (l *pipeListener) Close() error   { close(l.closed); return nil }
func (l *pipeListener) Addr() net.Addr { return &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1), Port: 1} }

// A client that sends a request on an idle connection while the node drains gets an answer saying that the request was not started. If
// the connection were closed instead, the outcome would be unknown.
func TestKeptConnectionIsAnsweredWhileTheServerShutsDown(t *testing.T) {
	w := newWorld(t)
	synctest.Test(t, func(t *testing.T) {
		l := &pipeListener{conns: make(chan net.Conn, 1), closed: make(chan struct{})}
		go func() { _ = w.server.Serve(l) }()
		conn, served := net.Pipe()
		l.conns <- served
		synctest.Wait() // for the server to count the connection
		if err := w.server.Drain(t.Context()); err != nil {
			t.Fatal(err)
		}
		stopped := make(chan error)
		go func() { stopped <- w.server.Shutdown(t.Context()) }()
		synctest.Wait() // for Shutdown to wait
		go func() {
			_, _ = io.WriteString(conn, "PUT /v1/config/k HTTP/1.1\r\nHost: localhost\r\nContent-Type: application/json\r\nContent-Length: 12\r\n\r\n{\"value\":\"\"}")
		}()
		res, err := http.ReadResponse(bufio.NewReader(conn), nil)
		if err != nil || res.StatusCode != http.StatusServiceUnavailable || !res.Close {
			t.Fatalf("%+v, %v", res, err)
		}
		_ = res.Body.Close()
		_ = conn.Close()
		if err := <-stopped; err != nil {
			t.Fatal(err)
		}
	})
}
