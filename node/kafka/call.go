package kafka

import (
	"context"
	"errors"
	"net"
	"sync"
	"time"

	"github.com/hupe1980/rivven-cluster/node/access"
)

// call is one request, from its first byte until its answer is written.
type call struct {
	server *wireServer
	route  *route
	conn   *conn
	header
	// principal is an admin if clients needn't sign in. It has no role if the client lacks a valid token.
	principal access.Principal
	// ctx ends when the client has gone. For a route that may wait it also ends when the node drains, or when others
	// need the request's memory. The handler should then answer at once, with something that makes the client ask again.
	ctx    context.Context
	cancel context.CancelFunc
	began  time.Duration
	// awake is for changes that go on when the client has gone. It ends if the process stands still, and checkFresh sets it.
	awake context.Context

	requestMemory, answerMemory claim
	// answerSize is what the handler expects the encoded answer to take, or 0.
	answerSize int
	// answerParts are recycled once the answer is encoded.
	answerParts [][]byte
	// previous is closed when the request before this one is answered, and done when this one is.
	previous, done chan struct{}
}

type header struct {
	key, version int16
	correlation  int32
	isFlexible   bool
	// clientID is users' text, so it must not reach the log or a metric.
	clientID string
}

// remote returns the client's host:port.
func (c *call) remote() string { return c.conn.remote }

// user returns the name of the client's token, or its host if it has none.
func (c *call) user() string { return c.conn.user() }

// listenerIndex says through which of the node's listeners the client has come.
func (c *call) listenerIndex() int { return c.conn.listener.index }

// connectedAt returns the time of the server's clock at which the connection was opened.
func (c *call) connectedAt() time.Duration { return c.conn.openedAt }

// closeConnection is for a failure that the response can't express. The client repeats its request on a new connection.
func (c *call) closeConnection() { c.conn.close() }

// host returns the client's IP address.
func (c *call) host() string {
	host, _, _ := net.SplitHostPort(c.conn.remote)
	return host
}

// reserve waits until there is room for a large answer. A handler calls it before it builds the answer. It fails only if ctx ends.
func (c *call) reserve(bytes int) error {
	if bytes <= allowance {
		return nil
	}
	return c.answerMemory.await(c.ctx, bytes)
}

// inParallel calls a function with each number below count, on that many goroutines, and waits for them.
func (c *call) inParallel(count int, work func(i int)) {
	var all sync.WaitGroup
	for i := range count {
		all.Go(func() {
			defer c.conn.survivePanic()
			work(i)
		})
	}
	all.Wait()
}

// claimRequest waits for the memory of the request, unless the connection's allowance covers it.
func (c *call) claimRequest(bytes int) error {
	if bytes <= allowance && len(c.conn.open) == 1 {
		return nil
	}
	return c.requestMemory.await(c.ctx, bytes)
}

func (c *call) isRedirecting() bool { return c.conn.listener.isRedirecting.Load() }

// growAnswer claims memory for an answer that is put together from several reads, and has now reached a size. Only its
// first claim waits, because nobody may wait for a pool while holding some of it.
func (c *call) growAnswer(bytes int) error {
	const copies = 2 // the parts, and their encoding
	switch {
	case c.answerMemory.bytes == 0:
		return c.reserve(copies * bytes)
	case !c.answerMemory.tryGrow(copies * bytes):
		return errNoRoomForAnswer
	}
	return nil
}

var errNoRoomForAnswer = errors.New("the node has no memory for the answer")

// boundsAtOnce is the number of jobs that one request runs at once.
const boundsAtOnce = 16

// runAll runs the jobs of a request, one for each partition or topic.
func (c *call) runAll(jobs []func()) {
	c.inParallel(min(len(jobs), boundsAtOnce), func(first int) {
		for i := first; i < len(jobs); i += boundsAtOnce {
			jobs[i]()
		}
	})
}
