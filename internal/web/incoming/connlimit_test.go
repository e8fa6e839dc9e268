package incoming

import (
	"net"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/hupe1980/rivven-cluster/internal/fortests/await"
)

type signal chan struct{}

func (s signal) Add(uint64) { s <- struct{}{} }

// port is a listener that accepts all that it may. Its last connection is nil.
type port struct {
	*listener
	accepted chan net.Conn
	waits    chan struct{}
}

func listen(t *testing.T, p *pool) port { return listenForAtMost(t, p, 0) }

func listenForAtMost(t *testing.T, p *pool, most int) port {
	tcp, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	waits := make(signal, 10)
	l := port{&listener{Listener: tcp, pool: p, most: most, delayed: waits, closed: make(chan struct{})}, make(chan net.Conn, 10), waits}
	t.Cleanup(func() { _ = l.Close() })
	go func() {
		for {
			conn, err := l.Accept()
			if l.accepted <- conn; err != nil {
				return
			}
		}
	}()
	return l
}

func (l port) dial(t *testing.T) {
	conn, err := net.Dial("tcp", l.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = conn.Close() })
}

func TestClientsBeyondTheLimitWaitForTheirTurn(t *testing.T) {
	p := newPool(2)
	keepsAlive := func() bool {
		w := httptest.NewRecorder()
		p.takingTurns(http.NotFoundHandler()).ServeHTTP(w, nil)
		return w.Header().Get("Connection") == ""
	}
	app, admin := listen(t, p), listen(t, p)
	for range 4 {
		app.dial(t)
	}
	if await.Value(t, app.waits); len(app.accepted) != 2 || keepsAlive() {
		t.Fatalf("%d clients were accepted, and they may stay: %v", len(app.accepted), keepsAlive())
	}
	first := (<-app.accepted).(*net.TCPConn) // as apps may assert
	for range 2 {
		_ = first.Close()
	}
	if await.Value(t, app.waits); len(app.accepted) != 2 {
		t.Fatalf("%d connections are open after one has made room", len(app.accepted))
	}
	admin.dial(t)
	if await.Value(t, admin.accepted) == nil {
		t.Error("the other listener accepts nobody")
	}
	<-app.accepted
	<-app.accepted
	if err := app.Close(); err != nil || await.Value(t, app.accepted) != nil || !keepsAlive() {
		t.Errorf("a client still waits at a closed listener: %v", err)
	}
}

func TestAListenerWithItsOwnLimitLeavesTheRestToOthers(t *testing.T) {
	p := newPool(5)
	admin, kafka := listenForAtMost(t, p, 2), listen(t, p)
	for range 5 {
		admin.dial(t)
	}
	if await.Value(t, admin.waits); len(admin.accepted) != 2 {
		t.Fatalf("%d clients were accepted", len(admin.accepted))
	}
	for range 3 {
		kafka.dial(t)
		await.Value(t, kafka.accepted)
	}
	_ = (<-admin.accepted).Close()
	<-admin.accepted
	if await.Value(t, admin.accepted) == nil {
		t.Error("the next client doesn't get its turn")
	}
}
