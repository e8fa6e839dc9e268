package ordinary

import (
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"google.golang.org/protobuf/types/known/anypb"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/internal/pacing/loadshedding"
	"github.com/hupe1980/rivven-cluster/ringactor/durable"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/wire/protocol"
)

// message is what a router has sent to a key.
type message struct {
	session  *session
	number   uint64
	key      *key
	content  *anypb.Any // nil once the actor has taken it
	headers  protocol.Headers
	trace    actors.TraceContext
	arrived  time.Duration
	deadline time.Duration  // 0 if it wants no answer
	sender   *actor.PID     // nil if it wants no answer
	reply    *durable.Reply // set by returnAddress when the request is answered
}

func (m *message) bytes() int { return len(m.content.GetValue()) + m.headers.Bytes() + messageOverhead }

// mailbox holds the messages of a key until an actor begins to handle them, so they outlive an actor
// that stops. protoactor's mailbox only has an [actors.Deferred] for each. Safe for concurrent use.
type mailbox struct {
	total *atomic.Int64 // the bytes of all mailboxes of the kind

	mu      sync.Mutex
	waiting []*message
	bytes   int
	line    loadshedding.Line
}

// size returns the number of the messages, and their memory.
func (b *mailbox) size() (count, bytes int) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return len(b.waiting), b.bytes
}

func (b *mailbox) push(m *message) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.waiting = append(b.waiting, m)
	b.bytes += m.bytes()
	b.total.Add(int64(m.bytes()))
}

// pop removes the oldest message. It returns nil if there is none.
func (b *mailbox) pop() *message {
	b.mu.Lock()
	defer b.mu.Unlock()
	if len(b.waiting) == 0 {
		return nil
	}
	m := b.waiting[0]
	b.waiting[0] = nil
	if b.waiting = b.waiting[1:]; len(b.waiting) == 0 {
		b.waiting = nil
	}
	b.bytes -= m.bytes()
	b.total.Add(-int64(m.bytes()))
	return m
}

// admits reports whether a request may still be handled, or has waited so long that it is refused as overload.
func (b *mailbox) admits(m *message, now time.Duration) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.line.Admit(now, now-m.arrived, m.deadline-m.arrived)
}

// removeIf removes and returns the messages that match.
func (b *mailbox) removeIf(matches func(*message) bool) (removed []*message) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, m := range b.waiting {
		if matches(m) {
			removed = append(removed, m)
			b.bytes -= m.bytes()
			b.total.Add(-int64(m.bytes()))
		}
	}
	b.waiting = slices.DeleteFunc(b.waiting, matches)
	return removed
}
