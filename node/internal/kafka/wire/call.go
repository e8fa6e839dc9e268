package wire

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/hupe1980/rivven-cluster/node/internal/access"
	"github.com/hupe1980/rivven-cluster/node/internal/kafka/budget"
)

// Call is one request, from its first byte until its answer is written. It is all that a handler sees of the connection.
//
// Its two claims are given back when it ends, whatever the handler does. Answers leave in the order of their requests.
type Call struct {
	server *Server
	route  *Route
	conn   *Conn
	header
	// Principal is an admin if clients needn't sign in. It has no role if the client lacks a valid token.
	Principal access.Principal
	// Ctx ends when the client has gone. For a route that may wait it also ends when the node drains, or when others
	// need the request's memory. The handler should then answer at once, with something that makes the client ask again.
	Ctx    context.Context
	cancel context.CancelFunc
	// Began is when the request's header was read, by the server's clock.
	Began time.Duration
	// arrivedAt is the earliest time at which the request can have reached the node.
	arrivedAt time.Time
	// Awake is for changes that go on when the client has gone. It ends if the process stands still, and CheckFresh sets it.
	Awake context.Context

	RequestMemory, AnswerMemory budget.Claim
	// AnswerSize is what the handler expects the encoded answer to take, or 0.
	AnswerSize int
	// AnswerParts are recycled once the answer no longer refers to them.
	AnswerParts [][]byte
	// Records has the batches for the partitions of a Fetch response, whose own field RecordBatches is ignored.
	Records map[*kmsg.FetchResponseTopicPartition]Pieces
	// previous is closed when the request before this one is answered, and done when this one is.
	previous, done chan struct{}
}

type header struct {
	key, Version int16
	correlation  int32
	isFlexible   bool
	// ClientID is users' text, so it must not reach the log or a metric.
	ClientID string
}

// Remote returns the client's host:port.
func (c *Call) Remote() string { return c.conn.remote }

// User returns the name of the client's token, or its host if it has none.
func (c *Call) User() string { return c.conn.user() }

// ListenerIndex says through which of the node's listeners the client has come.
func (c *Call) ListenerIndex() int { return c.conn.listener.index }

// ConnectedAt returns the time of the server's clock at which the connection was opened.
func (c *Call) ConnectedAt() time.Duration { return c.conn.openedAt }

// Connection returns a context that ends with the connection. All of its calls get the same one, so it also names it.
func (c *Call) Connection() context.Context { return c.conn.ctx }

// CloseConnection is for a failure that the response can't express. The client repeats its request on a new connection.
func (c *Call) CloseConnection() { c.conn.close() }

// Host returns the client's IP address.
func (c *Call) Host() string { return c.conn.host() }

// Reserve waits until there is room for a large answer. A handler calls it before it builds the answer. It fails only if Ctx ends.
func (c *Call) Reserve(bytes int) error {
	if bytes <= budget.Allowance {
		return nil
	}
	return c.AnswerMemory.Await(c.Ctx, bytes)
}

// InParallel calls a function with each number below count, on that many goroutines, and waits for them.
func (c *Call) InParallel(count int, work func(i int)) {
	var all sync.WaitGroup
	for i := range count {
		all.Go(func() {
			defer c.conn.survivePanic()
			work(i)
		})
	}
	all.Wait()
}

// ClaimRequest waits for the memory of the request, unless the connection's allowance covers it.
func (c *Call) ClaimRequest(bytes int) error {
	if bytes <= budget.Allowance && len(c.conn.open) == 1 {
		return nil
	}
	return c.RequestMemory.Await(c.Ctx, bytes)
}

// IsRedirecting reports whether the node drains, and the handler should send its client to another broker.
func (c *Call) IsRedirecting() bool { return c.conn.listener.isRedirecting.Load() }

// GrowAnswer claims memory for an answer that is put together from several reads, and has now reached a size. Only its
// first claim waits, because nobody may wait for a pool while holding some of it.
func (c *Call) GrowAnswer(bytes int) error {
	const copies = 2 // the parts, and their encoding
	switch {
	case c.AnswerMemory.Bytes == 0:
		return c.Reserve(copies * bytes)
	case !c.AnswerMemory.TryGrow(copies * bytes):
		return errNoRoomForAnswer
	}
	return nil
}

var errNoRoomForAnswer = errors.New("the node has no memory for the answer")

// JobsAtOnce is the number of jobs that one request runs at once.
const JobsAtOnce = 16

// RunAll runs the jobs of a request, one for each partition or topic.
func (c *Call) RunAll(jobs []func()) {
	c.InParallel(min(len(jobs), JobsAtOnce), func(first int) {
		for i := first; i < len(jobs); i += JobsAtOnce {
			jobs[i]()
		}
	})
}
