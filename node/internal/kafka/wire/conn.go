package wire

import (
	"bufio"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	"github.com/hupe1980/rivven-cluster/node/internal/kafka/budget"
	"github.com/hupe1980/rivven-cluster/node/internal/kafka/meters"
)

// lingerTimeout is how long a closing connection waits for the client to close its side.
const lingerTimeout = 500 * time.Millisecond

// Conn is the connection of one client. One goroutine reads its requests, and each request gets another that writes its
// answer after that of the request before it. Several Produce requests can be open at once, but any other request runs alone.
type Conn struct {
	server   *Server
	listener *listener
	socket   net.Conn
	in       *bufio.Reader
	// remote is the client's host:port.
	remote string
	// ctx ends when the client has gone.
	ctx    context.Context
	cancel context.CancelFunc
	// userCtx is ctx with the name of the client's user. It changes only in requests that run alone.
	userCtx context.Context

	requests, answers budget.Account
	// open has an element for each request that isn't answered yet.
	open chan struct{}
	// last is the latest request. Only the reading goroutine uses it.
	last *Call
	// queueEmptyAt is the last time at which no request was known to be queued. Only the reading goroutine uses it.
	queueEmptyAt time.Time
	// The latest request was first seen at peekedAt, and came no earlier than arrivedAt. They differ while hasBacklog
	// is true (see noteArrival).
	peekedAt, arrivedAt time.Time
	hasBacklog          bool
	// awaitedFirstResponse means that the client has waited for a first answer before it sent anything else (see noteOpening).
	awaitedFirstResponse bool
	// openedAt is a time of the server's clock.
	openedAt time.Duration
	// waiting is a request that waits for events or for a group, and can be answered early.
	waiting atomic.Pointer[Call]
	// readProduce is made for the first Produce request, and keeps the order of the batches. Only the reading goroutine uses it.
	readProduce StreamReader
	// throttledUntil is a time of the server's clock, or 0 before the first request that has a rate.
	throttledUntil atomic.Int64
	session
	identity atomic.Pointer[identity]
	place    place

	// These are times of the server's clock, or 0. activeAt is when a request last came or was answered. readingSince and writingSince
	// are when the present chunk of a transfer began. unauthenticatedSince is when the client was last found without a valid token.
	activeAt, readingSince, writingSince, unauthenticatedSince atomic.Int64
	// dismissedSince is when the connection was told to end after its present request, or 0.
	dismissedSince atomic.Int64
	isClosed       atomic.Bool

	// mu keeps retire from cutting a request in two, of which the first part may already be stored.
	mu                     sync.Mutex
	isInRequest, isRetired bool
}

// A violation ends a connection, because the protocol has no answer for it.
type violation struct {
	why  meters.Reason
	text string
}

func (v *violation) Error() string { return v.text }

// Violate returns an error that ends the connection, after the earlier requests have been answered.
func Violate(why meters.Reason, format string, args ...any) error {
	return &violation{why, fmt.Sprintf(format, args...)}
}

func newConn(s *Server, l *listener, socket net.Conn) *Conn {
	c := &Conn{server: s, listener: l, socket: socket, in: bufio.NewReader(socket), remote: socket.RemoteAddr().String(), open: make(chan struct{}, maxPipelined)}
	c.ctx, c.cancel = context.WithCancel(s.ctx)
	c.userCtx = c.ctx
	c.queueEmptyAt = time.Now()
	c.openedAt = s.Now()
	c.requests.Pool = s.Requests
	c.answers.Pool = s.Answers
	c.setToNow(&c.activeAt)
	if s.Tokens.AreRequired() {
		c.setToNow(&c.unauthenticatedSince)
	}
	return c
}

func (c *Conn) setToNow(t *atomic.Int64) { t.Store(int64(c.server.Now())) }

func (c *Conn) serve() {
	defer c.close()
	defer c.survivePanic()
	err := c.beginSession()
	if err == nil {
		err = c.readRequests()
	}
	if v, ok := errors.AsType[*violation](err); ok {
		c.server.Meters.Refused(v.why, zap.String("remote", c.remote), zap.Error(v))
	} else if err != nil {
		c.noteFailedHandshake(err)
		c.cancel()
	}
	c.interrupt()
	if c.last != nil {
		<-c.last.done
	}
	if errors.Is(err, errAfterPause) {
		c.awaitGrace()
	}
	c.linger()
}

// readRequests returns nil once the connection is retired.
func (c *Conn) readRequests() error {
	for {
		since := time.Now()
		_, err := c.in.Peek(1)
		c.noteSilence(since)
		c.noteArrival(since)
		if !c.setInRequest(err == nil) {
			return nil
		}
		if err != nil {
			return err
		}
		c.setToNow(&c.activeAt)
		if err := c.readRequest(); err != nil {
			return err
		}
		if !c.setInRequest(false) {
			return nil
		}
	}
}

// setInRequest reports whether the connection may go on.
func (c *Conn) setInRequest(is bool) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.isInRequest = is
	return !c.isRetired
}

// retire closes the connection once the requests that it has begun to read are answered.
func (c *Conn) retire() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.isRetired = true
	if !c.isInRequest {
		_ = c.socket.SetReadDeadline(time.Now()) // it fails only if the socket is closed
	}
	c.interrupt()
}

// interrupt ends the wait of the present request, which then answers with what it has.
func (c *Conn) interrupt() {
	if call := c.waiting.Load(); call != nil {
		call.cancel()
	}
}

// linger lets the last answers arrive. Closing a socket with unread requests resets it, and the client may lose them.
func (c *Conn) linger() {
	half, ok := c.socket.(interface{ CloseWrite() error })
	if ok && c.ctx.Err() == nil && half.CloseWrite() == nil && c.socket.SetReadDeadline(time.Now().Add(lingerTimeout)) == nil {
		_, _ = io.Copy(io.Discard, c.in) // any end will do
	}
}

// close never blocks. It reports whether the connection was open.
func (c *Conn) close() bool {
	if c.isClosed.Swap(true) {
		return false
	}
	c.cancel()
	_ = c.bareSocket().Close() // nothing more can be done for this client
	return true
}

// bareSocket leaves out TLS, whose own Close waits for a client that doesn't read.
func (c *Conn) bareSocket() net.Conn {
	if secure, ok := c.socket.(*tls.Conn); ok {
		return secure.NetConn()
	}
	return c.socket
}

// end closes the connection because it has met a limit.
func (c *Conn) end(why meters.Reason) {
	// These reasons pass, and hit new connections. franz-go tries again after a reset, but it takes an orderly end before the
	// first answer for a wrong setting, and fails its records.
	if tcp, ok := c.bareSocket().(*net.TCPConn); ok && (why == meters.CutOff || why == meters.TooManyConnections) {
		_ = tcp.SetLinger(0) // it fails if the connection is already closed
	}
	if c.close() {
		c.server.Meters.Refused(why, zap.String("remote", c.remote), zap.String("user", c.user()))
	}
}

// survivePanic is deferred wherever a client's input is handled, so that a bug costs only that client's connection.
func (c *Conn) survivePanic() {
	if cause := recover(); cause != nil {
		c.close()
		c.server.Meters.Refused(meters.Panicked, zap.String("remote", c.remote), zap.Any("panic", cause), zap.Stack("stack"))
	}
}

func (c *Conn) checkTimeouts(now time.Duration) {
	exceeds := func(since *atomic.Int64, limit time.Duration) bool {
		t := time.Duration(since.Load())
		return t != 0 && now-t > limit
	}
	isInTheWay := c.requests.IsInTheWay() || c.answers.IsInTheWay()
	isStalled := exceeds(&c.readingSince, StallTimeout) || exceeds(&c.writingSince, StallTimeout)
	switch waiting := c.waiting.Load(); {
	case exceeds(&c.unauthenticatedSince, SignInTimeout):
		c.end(meters.NotSignedIn)
	case exceeds(&c.dismissedSince, SignInTimeout):
		c.close()
	case c.dismissedSince.Load() == 0 && c.hasExpired():
		c.dismiss(meters.Expired)
	case isInTheWay && isStalled:
		c.end(meters.Stalled)
	case waiting == nil && exceeds(&c.activeAt, IdleTimeout):
		c.end(meters.Idle)
	case waiting != nil && isInTheWay && now-waiting.Began > StallTimeout:
		waiting.cancel()
	}
}

// write sends an answer in up to eight chunks, so that the sweep can tell a slow client from one that stands still.
func (c *Conn) write(answer ...[]byte) error {
	defer c.writingSince.Store(0)
	rest := Pieces(answer)
	for size := chunkOf(rest.Size()); len(rest) > 0; {
		c.setToNow(&c.writingSince)
		chunk := rest.cut(size)
		if _, err := chunk.WriteTo(c.socket); err != nil {
			return err
		}
	}
	return nil
}

// chunkOf returns how much of a message must move within StallTimeout.
func chunkOf(size int) int { return max(size/8+1, 32<<10) }
