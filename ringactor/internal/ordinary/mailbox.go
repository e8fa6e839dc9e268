package ordinary

import (
	"math"
	"slices"
	"sort"
	"sync"
	"sync/atomic"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"google.golang.org/protobuf/types/known/anypb"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/internal/pacing/loadshedding"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/protocol"
)

// message is what a router has sent to a key. One from a lane has no session and no number, unless it is adopted.
type message struct {
	session  *session
	number   uint64
	name     string // the key that it was sent to
	key      *key
	content  content // empty once the actor has taken it
	headers  protocol.Headers
	trace    actors.TraceContext
	arrived  time.Duration
	deadline time.Duration   // 0 if it wants no answer
	sender   *actor.PID      // nil if it wants no answer
	caller   Caller          // nil unless it is a request from a lane that the router hasn't adopted
	reply    *protocol.Reply // set by returnAddress when the request is answered
	begunBy  atomic.Uint64   // the token of the actor that has taken the request, or 0

	defaultTimeout bool // the deadline may be extended
	inherited      bool // it comes from a predecessor's mailbox or stash
	exempt         bool // a move has held it up, so it doesn't count towards the limits of its mailbox
}

// content is an encoded message. It is half the size of an Any, and needs no memory of its own.
type content struct {
	typeURL string
	value   []byte
}

func (c content) packed() *anypb.Any { return &anypb.Any{TypeUrl: c.typeURL, Value: c.value} }

// spareMessages has zeroed messages. Without it, they are half of the memory that a send allocates.
var spareMessages = sync.Pool{New: func() any { return new(message) }}

// newSend returns a message that wants no answer.
func newSend(name string, body content) *message {
	m, _ := spareMessages.Get().(*message)
	m.name, m.content = name, body
	return m
}

// recycle keeps a send for a later one. Nothing may refer to it any more.
func (m *message) recycle() {
	*m = message{}
	spareMessages.Put(m)
}

func newMessage(r *session, q *protocol.Request, now time.Duration) *message {
	m := &message{
		session:        r,
		number:         q.GetNumber(),
		name:           q.GetKey(),
		content:        content{q.GetMessage().GetTypeUrl(), q.GetMessage().GetValue()},
		headers:        q.GetHeaders(),
		arrived:        now,
		defaultTimeout: q.GetDefaultTimeout(),
	}
	if q.GetTimeoutMs() != 0 {
		m.deadline = now + time.Duration(min(q.GetTimeoutMs(), math.MaxInt32))*time.Millisecond
	}
	return m
}

func (m *message) bytes() int { return len(m.content.value) + m.headers.Bytes() + messageOverhead }

// hasExpired reports whether it is a request whose caller no longer waits.
func (m *message) hasExpired(now time.Duration) bool { return m.deadline != 0 && m.deadline <= now }

// mailbox holds the messages of a key until an actor begins to handle them, so they outlive an actor
// that stops. protoactor's mailbox only has an [actors.Deferred] for each. Safe for concurrent use.
type mailbox struct {
	total *atomic.Int64 // the bytes of all mailboxes of the kind

	mu      sync.Mutex
	waiting []*message
	bytes   int
	exempt  load // the part of both that doesn't count towards the limits
	line    loadshedding.Line
}

// size returns the number of the messages, and their memory.
func (b *mailbox) size() (count, bytes int) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return len(b.waiting), b.bytes
}

func (b *mailbox) length() uint64 {
	b.mu.Lock()
	defer b.mu.Unlock()
	return uint64(len(b.waiting))
}

type load struct{ count, bytes int }

// loads returns the size of the messages that count towards the limits, and of the others.
func (b *mailbox) loads() (counted, exempt load) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return load{len(b.waiting) - b.exempt.count, b.bytes - b.exempt.bytes}, b.exempt
}

// account adds a message to the sums if sign is 1, and subtracts it if sign is -1.
func (b *mailbox) account(m *message, sign int) {
	bytes := sign * m.bytes()
	b.bytes += bytes
	b.total.Add(int64(bytes))
	if m.exempt {
		b.exempt.count += sign
		b.exempt.bytes += bytes
	}
}

func (b *mailbox) push(m *message) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.append(m)
}

// append is push for a caller that holds the lock.
func (b *mailbox) append(m *message) {
	b.waiting = append(b.waiting, m)
	b.account(m, 1)
}

// insertInherited puts messages after those that were inherited earlier, and before all others.
func (b *mailbox) insertInherited(messages []*message) {
	b.mu.Lock()
	defer b.mu.Unlock()
	at := sort.Search(len(b.waiting), func(i int) bool { return !b.waiting[i].inherited })
	b.waiting = slices.Insert(b.waiting, at, messages...)
	for _, m := range messages {
		b.account(m, 1)
	}
}

// putBack puts an actor's stash before all other messages, and reports true, unless the server refuses it. That is checked
// under the lock, as in pop.
func (b *mailbox) putBack(messages []*message, refused *atomic.Bool) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	if refused.Load() {
		return false
	}
	b.waiting = slices.Insert(b.waiting, 0, messages...)
	for _, m := range messages {
		b.account(m, 1)
	}
	return true
}

// pop removes the oldest message for an actor. It returns nil if there is none, or if the actor is halted. That is
// checked under the lock, because the server may be giving the messages to a successor.
func (b *mailbox) pop(halted *atomic.Bool) *message {
	b.mu.Lock()
	defer b.mu.Unlock()
	if len(b.waiting) == 0 || halted.Load() {
		return nil
	}
	m := b.waiting[0]
	b.waiting[0] = nil
	if b.waiting = b.waiting[1:]; len(b.waiting) == 0 {
		b.waiting = nil
	}
	b.account(m, -1)
	return m
}

// admits reports whether a request may still be handled, or has waited so long that it is refused as overload.
func (b *mailbox) admits(m *message, now time.Duration) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.line.Admit(now, now-m.arrived, m.deadline-m.arrived)
}

// removeIf removes and returns the messages that match. It calls matches once for each, the oldest first.
func (b *mailbox) removeIf(matches func(*message) bool) (removed []*message) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.waiting = slices.DeleteFunc(b.waiting, func(m *message) bool {
		if !matches(m) {
			return false
		}
		removed = append(removed, m)
		b.account(m, -1)
		return true
	})
	return removed
}
