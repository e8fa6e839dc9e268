package turn

import (
	"cmp"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/anypb"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/serving/gate"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/messages"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/reminders"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/replies"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/protocol"
)

// Request is an input of a batch. A runner passes three sorts to [Batch.Run]: a router's request, a reminder that is
// due, and a job. The batch makes further Requests for the turns that these lead to. Evaluating a Request doesn't
// change it, so it can be evaluated again if its entry is lost.
type Request struct {
	Key     string
	Message *anypb.Any
	Trace   actors.TraceContext

	// Principal names the authenticated caller of the request, or of the transaction that this is a step of.
	Principal string

	// These fields are set for a router's request.
	Caller    *Caller
	Number    uint64 // its position in the router's client session
	ID        []byte // the request id that the app has given it, if any
	OfRuntime bool   // it is for the partition, and not for a key
	Modulus   uint32 // see protocol.Request
	// IDOnlyForChanges says that the answer is stored under ID only if the request changes something.
	IDOnlyForChanges bool
	// Timeout is for how long its caller waits, or 0 if that is unknown. Waited is how much of it has passed.
	Timeout, Waited time.Duration

	// If no router has sent the request, one of these fields says what it is.
	Reminder  *reminders.ReminderID  // a reminder that has come due, and may have been cancelled since
	Job       func(*Batch, *Request) // work of the leader itself
	Pending   *messages.Pending      // the message that the turn handles
	Delivered *reminders.Reminder    // the reminder that the turn handles
	IsStep    bool                   // the request is one key's part of a transaction or an import

	// isStepOfRequest says that this step's transaction was begun by a router's request, and not by a key.
	isStepOfRequest bool

	// Alone gives the request an entry of its own, because a shared entry was too large.
	Alone bool
	// Refusal, if set, is the error that the request gets without running the handler. A request that has already taken
	// effect gets its earlier answer instead.
	Refusal *partition.Failed
}

// hasCaller reports whether anybody waits for the answer of a request's turn.
func (r *Request) hasCaller() bool { return r.Caller != nil || r.IsStep || r.Pending.GetCall() }

// Caller is what a leader knows, during its term, about the router of one node. A node that restarts gets a new Caller.
type Caller struct {
	Node, Incarnation uint64
	// Answered is the request number up to which the router needs no more answers.
	Answered uint64
	// Ended says that the node has restarted, and its new router has replaced this one.
	Ended bool
	// Watching says that the router wants to be told of the next event.
	Watching bool
	Passives Passives
}

// TimeRanOut is the Refusal of a request that has waited for too long.
var TimeRanOut = &partition.Failed{Code: partition.CodeUnavailable, Message: "the request waited for its turn until its time ran out, and had no effect"}

// Run evaluates a request. The reply is nil if none is expected. It may be sent only once the entry is committed, or for
// a batch without changes once the leadership is confirmed.
func (b *Batch) Run(r *Request) *protocol.Reply {
	reply := b.evaluate(r)
	b.size += reply.SizeVT()
	b.requests++
	return reply
}

// evaluate lets each request of a router take effect at most once: the entry with its effects also
// stores its answer, and a request that comes again gets that answer.
func (b *Batch) evaluate(r *Request) *protocol.Reply {
	b.Trace = cmp.Or(b.Trace, r.Trace.Span())
	if b.requests == 0 && !b.filling && b.p.hasUniques(b.tx) {
		b.uniques.keeper().Declare()
	}
	if r.Reminder != nil {
		b.due.remind(r)
		return nil
	}
	if r.Job != nil {
		r.Job(b, r)
		return nil
	}
	var command proto.Message
	if r.OfRuntime && b.Split.fits(r) {
		var reply *protocol.Reply
		reply, command = b.serve(r)
		if reply != nil {
			return reply
		}
	}
	switch session := replies.SessionOf(b.base.Tx(), r.Caller.Node); {
	case !b.base.Share.Owns(r.Key):
		return nil // a split has moved the key, and the router will send the request to the new partition
	case r.Caller.Ended || session.GetIncarnation() > r.Caller.Incarnation:
		return nil // no answer is expected, and the session belongs to a later process
	case r.Number <= r.Caller.Answered:
		return nil // the router has given up, and the session may have forgotten an effect
	case session.GetIncarnation() == r.Caller.Incarnation:
		if r.Number <= session.GetUpTo() {
			return nil
		}
		if earlier := replies.AnswerTo(b.base.Tx(), r.Caller.Node, r.Number); earlier != nil {
			return earlier
		}
	}
	if earlier := b.sessions.passiveAnswer(r); earlier != nil {
		return earlier
	}
	edits := b.edits
	reply := b.handle(r, command)
	if b.edits == edits {
		r.Caller.Passives.keep(r.Key, reply)
		return reply
	}
	b.sessions.rememberPassives(r)
	b.sessions.remember(r.Caller, r.Key, reply)
	return reply
}

// handle evaluates a router's request that has no answer yet. command is the decoded message of an operator's request, or nil.
func (b *Batch) handle(r *Request, command proto.Message) *protocol.Reply {
	if reply := b.ids.checkID(r); reply != nil {
		return reply
	}
	edits := b.edits
	res := b.dispatch(r, command)
	if res.stack != "" {
		b.Panicked = append(b.Panicked, res.of(r))
	}
	reply := &protocol.Reply{Number: r.Number, Message: res.answer, Failed: res.failed}
	if res.failed == nil && b.ids.storesID(r, b.edits != edits) && !res.deferred {
		b.ids.addID(r, reply)
	}
	return reply
}

// dispatch passes a router's request to the key's handler, or to the part of the batch that serves its type of message.
func (b *Batch) dispatch(r *Request, command proto.Message) result {
	switch {
	case r.Refusal != nil:
		return result{failed: r.Refusal}
	case r.OfRuntime:
		return b.Operator.operate(r, command)
	case protocol.IsAwaitReply(r.Message):
		answer, failed := b.Deferrals.awaitReply(r)
		return result{answer: answer, failed: failed}
	case protocol.IsReport(r.Message):
		return result{failed: b.Work.takeReport(r)}
	case protocol.IsForKey(r.Message):
		return b.Operator.operateKey(r)
	}
	return b.path.call(r, b.path.enter(r, gate.Turn))
}
