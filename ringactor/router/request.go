package router

import (
	"fmt"
	"strings"
	"sync"
	"time"
	"unicode/utf8"

	"github.com/asynkron/protoactor-go/actor"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/anypb"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/internal/pacing/clientsession"
	"github.com/hupe1980/rivven-cluster/internal/pacing/loadshedding"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/messages"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/ordinary/deadletters"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/protocol"
)

const (
	// maxRequestBytes bounds a request's message, which must fit in a frame of the remote.
	maxRequestBytes = 2 << 20
	maxKeyBytes     = 1024
	maxIDBytes      = 64
	// maxTimeout is half of the time for which a partition remembers what a silent router has sent.
	// A request that was sent again after that time could take effect twice.
	maxTimeout = 30 * time.Minute
)

// operation is what a request is for.
type operation uint8

const (
	message operation = iota // to a key of a durable kind
	propose                  // to the state machine of a partition
	query
)

// request is a message to a key, or a proposal or query to a state machine. Its creator passes it to the router. Local message.
type request struct {
	operation operation
	kind, key string
	index     uint32 // the partition, for a state machine where key is empty
	content   *anypb.Any
	id        []byte                // see [WithRequestID]
	timeout   time.Duration         // 0: [DefaultTimeout]
	ofRuntime *protocol.ToPartition // nil for the requests of apps
	modulus   uint32                // see protocol.Request

	idOnlyForChanges bool // see [WithFirstAttemptID]
	defaultTimeout   bool // the caller has named no timeout
	principal        string
	headers          protocol.Headers // only ordinary actors get them

	// slot counts a message to a key until the key's server has it. It is nil for other requests.
	slot *slot
	// more has the sends of a run that follow content, with the next numbers. joined is how many it has had at first.
	more   [][]byte
	joined int
	// viaLane is set for a request that a lane has taken. The router gets it only if the answer takes long.
	viaLane *layout

	// The rest belongs to the router.
	deadlinePlace

	sender   *actor.PID // nil if no answer is expected
	trace    actors.TraceContext
	number   uint64
	route    *kindRoute
	to       destination // nil until the kind is known
	bytes    int
	arrived  time.Duration
	deadline time.Duration
	class    loadshedding.Class
	answered bool
	// isCancelled is set if the caller has given a request from a lane up before the router has adopted it.
	isCancelled bool
	// ambiguous is true if the request may have taken effect, although there is no answer.
	ambiguous bool
	// rerouted is true if it was accepted for a partition that a resize has replaced.
	rerouted bool

	// Of a message.
	firstStream, stream uint64        // in which it was sent first and last, 0 if it never was
	sentAt              time.Duration // when it was sent last
	sentTo              uint64        // the node that it was sent to last
	delivered           bool          // it waits for the answer of an ordinary actor
	replied             bool          // its answer is that of the partition, and not one that the router has made
	waiter              *waiter       // nil unless its answer was deferred
	// lockedOut is set while it waits in the router for a locked key.
	lockedOut     *partition.Failed
	follower      *request         // see noteFollowers
	answerHeaders protocol.Headers // of an ordinary actor

	// Of a proposal and a query.
	call   *clientsession.Call
	ticket *loadshedding.Ticket // nil for a query
}

// isDelivery reports whether it carries the messages of another partition. Those were accepted, so new requests must
// not keep them out. They need neither a limit nor an order here, because a sender has few in flight, and they may overtake each other.
func (q *request) isDelivery() bool {
	if q.ofRuntime == nil {
		return false
	}
	_, is := q.ofRuntime.Request.(*messages.Deliver)
	return is
}

// destination is the route to one partition.
type destination interface {
	fmt.Stringer
	add(actor.Context, *request)
	// forget is called when a request was answered, also for another reason than the partition's answer.
	forget(ctx actor.Context, q *request, now time.Duration)
	// whyWaiting says why requests have no answer.
	whyWaiting() string
	waiting() *Limit
	groupName() string
}

// newMessage encodes a message to a key. It returns the failure to answer with if that isn't possible.
func newMessage(kind, key string, content any) (*request, *partition.Failed) {
	packed := &anypb.Any{}
	if failure := encodeFor(packed, kind, key, content); failure != nil {
		return nil, failure
	}
	return newPacked(kind, key, packed), nil
}

func newPacked(kind, key string, packed *anypb.Any) *request {
	q, _ := spareRequests.Get().(*request)
	q.kind, q.key, q.content = kind, key, packed
	return q
}

func encodeFor(packed *anypb.Any, kind, key string, content any) *partition.Failed {
	if failure := checkKey(kind, key); failure != nil {
		return failure
	}
	return encodeInto(packed, kind, content)
}

// spareRequests has zeroed requests. Without it, they are over a third of the memory that a send allocates.
var spareRequests = sync.Pool{New: func() any { return new(request) }}

// recycle keeps a request for a later message. Nothing may refer to it any more. That is certain only for a message
// without a sender that an ordinary server has confirmed: a caller may still cancel its request, for example.
func (q *request) recycle() {
	*q = request{}
	spareRequests.Put(q)
}

func checkKey(kind, key string) *partition.Failed {
	if len(key) > maxKeyBytes || key == "" {
		return failed(partition.CodeInvalid, "a key of kind %q has %d bytes: want 1 to %d", kind, len(key), maxKeyBytes)
	}
	if !utf8.ValidString(key) {
		return failed(partition.CodeInvalid, "the key %q of kind %q is not UTF-8: encode binary keys, for example in hex", key, kind)
	}
	return nil
}

func encode(kind string, content any) (*anypb.Any, *partition.Failed) {
	packed := &anypb.Any{}
	if failure := encodeInto(packed, kind, content); failure != nil {
		return nil, failure
	}
	return packed, nil
}

func encodeInto(packed *anypb.Any, kind string, content any) *partition.Failed {
	m, ok := content.(proto.Message)
	if !ok {
		return failed(partition.CodeInvalid, "a message to kind %q has type %T: want a protobuf message", kind, content)
	}
	if err := protocol.PackInto(packed, m); err != nil {
		return failed(partition.CodeInvalid, "can't encode %T for kind %q: %v", content, kind, err)
	}
	if len(packed.Value) > maxRequestBytes {
		return failed(partition.CodeTooLarge, "%T for kind %q has %d bytes: want at most %d%s", content, kind, len(packed.Value), maxRequestBytes, protocol.Base64Hint(packed.Value))
	}
	return nil
}

func failed(code partition.Code, format string, args ...any) *partition.Failed {
	return &partition.Failed{Code: code, Message: strings.ToValidUTF8(fmt.Sprintf(format, args...), "?")}
}

// Undelivered is called if the router has stopped before it got a request without a sender.
func (q *request) Undelivered(system *actor.ActorSystem) {
	q.slot.endRun(q)
	q.leaveSlot()
	for ; len(q.more) > 0; q.skip(1) {
		q.publishDeadLetter(system, q.unanswered("the node is stopping"))
	}
	q.publishDeadLetter(system, q.unanswered("the node is stopping"))
}

// publishDeadLetter reports the failure of an app's message that has no sender, unless a handler has caused it.
func (q *request) publishDeadLetter(system *actor.ActorSystem, why *partition.Failed) {
	if q.content != nil && q.ofRuntime == nil && !q.replied {
		deadletters.PublishPacked(system, q.kind, q.key, q.content, why)
	}
}

// IgnoreDeadLetterLogging keeps the application's data out of protoactor's log.
func (*request) IgnoreDeadLetterLogging() {}
