package incoming

import (
	"errors"
	"net"
	"net/http"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/internal/disk/filesystem"
)

// This file keeps clients from taking the file descriptors that a node needs for its data. All
// listeners of a process share one limit. Beyond it, new clients wait in the system's backlog.

// floorShare is the part of the limit that each listener may have even if others have taken it all.
// So operators and health checks get through to a node whose app is flooded.
const floorShare = 32

const (
	// A waiting listener looks for closed connections after minPause, and less often if that takes long.
	minPause     = 2 * time.Millisecond
	pausePerConn = time.Microsecond
	// minSweep is the least number of new connections between two sweeps while there is room.
	minSweep = 64
)

// A pool counts the connections of several listeners. Apps may rely on getting a *net.TCPConn, so it can't
// wrap a connection to learn of its end. It keeps them all, and sweeps out those that have been closed.
type pool struct {
	limit   int
	waiting atomic.Int32 // listeners whose next client waits

	mu        sync.Mutex
	conns     []accepted
	nextSweep int // at this number of connections
}

type accepted struct {
	conn *net.TCPConn
	by   *listener
}

func newPool(limit int) *pool { return &pool{limit: limit} }

// add counts a connection if there is room for it. Otherwise it returns when to try again.
func (p *pool) add(a accepted) (pause time.Duration) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if len(p.conns) >= min(p.nextSweep, p.limit) || a.by.isFull() {
		p.sweep()
	}
	if (len(p.conns) >= p.limit || a.by.isFull()) && a.by.open > p.limit/floorShare {
		return minPause + time.Duration(len(p.conns))*pausePerConn
	}
	p.conns = append(p.conns, a)
	a.by.open++
	return 0
}

func (p *pool) sweep() {
	p.conns = slices.DeleteFunc(p.conns, func(a accepted) bool {
		if isOpen(a.conn) {
			return false
		}
		a.by.open--
		return true
	})
	p.nextSweep = 2*len(p.conns) + minSweep
}

func isOpen(conn *net.TCPConn) bool {
	raw, err := conn.SyscallConn()
	return err == nil && raw.Control(func(uintptr) {}) == nil
}

var process = sync.OnceValue(func() *pool { return newPool(filesystem.ShareDescriptors().Connections) })

// LimitConnections puts a TCP listener under the limit. Its connections are of type [*net.TCPConn].
func LimitConnections(tcp net.Listener, m actors.Metrics) net.Listener {
	return LimitConnectionsTo(tcp, 0, m)
}

// LimitConnectionsTo also gives the listener a limit of its own, unless most is 0. It then leaves the rest to the
// others.
func LimitConnectionsTo(tcp net.Listener, most int, m actors.Metrics) net.Listener {
	return &listener{
		Listener: tcp, pool: process(), most: most, closed: make(chan struct{}),
		delayed: m.Counter("rivven_connections_delayed_total", "Clients of the app or the admin API that had to wait, because connections had taken their share of the limit of open files."),
	}
}

// TakingTurns closes each connection after its response while other clients are waiting.
func TakingTurns(next http.Handler) http.Handler { return process().takingTurns(next) }

func (p *pool) takingTurns(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if p.waiting.Load() > 0 {
			w.Header().Set("Connection", "close")
		}
		next.ServeHTTP(w, r)
	})
}

type listener struct {
	net.Listener
	pool    *pool
	delayed actors.Counter
	closed  chan struct{}
	closing sync.Once
	open    int // its part of pool.conns, under the pool's lock
	most    int // its own limit, or 0
}

func (l *listener) isFull() bool { return l.most > 0 && l.open >= l.most }

func (l *listener) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	if !l.admit(accepted{conn.(*net.TCPConn), l}) {
		return nil, errors.Join(net.ErrClosed, conn.Close())
	}
	return conn, nil
}

// admit waits until there is room for a connection. It returns false if the listener closes first.
func (l *listener) admit(a accepted) bool {
	pause := l.pool.add(a)
	if pause == 0 {
		return true
	}
	l.pool.waiting.Add(1)
	defer l.pool.waiting.Add(-1)
	l.delayed.Add(1)
	for ; pause > 0; pause = l.pool.add(a) {
		select {
		case <-time.After(pause):
		case <-l.closed:
			return false
		}
	}
	return true
}

func (l *listener) Close() error {
	l.closing.Do(func() { close(l.closed) })
	return l.Listener.Close()
}
