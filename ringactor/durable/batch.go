package durable

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"time"

	"go.uber.org/zap"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/anypb"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/actors/partition"
)

const (
	batchBytes    = 512 << 10 // size after which an entry gets no further request
	batchRequests = 1024
)

// request is one request of a router, or a reminder that is due.
type request struct {
	router   *router // nil for a reminder
	number   uint64
	key      string
	message  *anypb.Any
	id       []byte
	reminder *ReminderID
	order    uint64 // of arrival
	size     int
	trace    actors.TraceContext
	stack    string // of the handler, if it has panicked
	admitted bool   // by the budget, in an earlier evaluation
}

// batch evaluates requests on a state and collects what they change in one entry.
type batch struct {
	base    State
	handler Handler
	entry   *Entry
	size    int
	keys    map[string]*Key // changed by this batch
	removed map[uint64]bool // reminders that this batch removes
	edits   int             // rises with each change of the entry

	allowance allowance

	requests []*request    // in order
	replies  []*Reply      // nil if no answer is expected
	applied  bool          // set once this node has applied the entry
	since    time.Duration // when it was proposed
}

func newBatch(base State, handler Handler, now time.Time) *batch {
	return &batch{base: base, handler: handler, entry: &Entry{Base: base.last, TimeMs: max(now.UnixMilli(), base.timeMs)}, keys: map[string]*Key{}, removed: map[uint64]bool{}}
}

// trace returns the first trace among those of its requests. The others have no spans for the replication of their common entry.
func (b *batch) trace() actors.TraceContext {
	for _, r := range b.requests {
		if r.trace != "" {
			return r.trace
		}
	}
	return ""
}

func (b *batch) full() bool { return b.size >= batchBytes || len(b.requests) >= batchRequests }

// changes reports whether the entry has an effect. Otherwise all requests were reads.
func (b *batch) changes() bool {
	e := b.entry
	return len(e.Keys)+len(e.Answered)+len(e.Ids)+len(e.Added)+len(e.Removed)+len(e.Closed) > 0
}

func (b *batch) state(key string) []byte {
	if k, ok := b.keys[key]; ok {
		return k.GetState()
	}
	return b.base.Get(key)
}

// run evaluates a request.
func (b *batch) run(r *request) {
	b.requests, b.replies = append(b.requests, r), append(b.replies, b.evaluate(r))
}

func (b *batch) evaluate(r *request) *Reply {
	if r.reminder != nil {
		return b.remind(r)
	}
	switch session := b.base.session(r.router.node); {
	case r.router.ended || session.GetIncarnation() > r.router.incarnation:
		return nil // no answer is expected, and the session belongs to a later process
	case session.GetIncarnation() == r.router.incarnation:
		if earlier := b.base.answer(r.router.node, r.number); earlier != nil {
			return earlier
		}
	}
	if earlier := b.earlierAnswer(r); earlier != nil {
		return &Reply{Number: r.number, Message: earlier.GetMessage(), Failed: earlier.GetFailed()}
	}
	edits := b.edits
	answer, err := b.call(r)
	if err != nil {
		return &Reply{Number: r.number, Failed: failure(r.key, err)}
	}
	reply := &Reply{Number: r.number, Message: answer}
	if len(r.id) > 0 {
		b.edits++
		b.entry.Ids = append(b.entry.Ids, &RequestID{Key: r.key, Id: r.id, TimeMs: b.entry.TimeMs, Reply: reply})
	}
	if b.edits != edits {
		b.remember(r.router, reply)
	}
	return reply
}

// earlierAnswer returns the answer to a request with the same id.
func (b *batch) earlierAnswer(r *request) *Reply {
	if len(r.id) == 0 {
		return nil
	}
	for _, x := range b.entry.Ids {
		if x.GetKey() == r.key && bytes.Equal(x.GetId(), r.id) {
			return x.GetReply()
		}
	}
	return b.base.answerTo(r.key, r.id)
}

const (
	reminderRetryMin = time.Second
	reminderRetryMax = 5 * time.Minute
)

// remind delivers a reminder. If the handler fails, it is delivered again later: the program may be replaced by one that can handle it.
func (b *batch) remind(r *request) *Reply {
	waiting, waits := b.base.reminders.Get(due{r.reminder.GetDueMs(), r.reminder.GetNumber()})
	if !waits || b.removed[r.reminder.GetNumber()] {
		return nil // cancelled, or delivered before
	}
	b.remove(r.reminder)
	if _, err := b.call(r); err != nil {
		delay := min(reminderRetryMin<<min(waiting.GetFailures(), 16), reminderRetryMax)
		b.entry.Added = append(b.entry.Added, &Reminder{
			Id: &ReminderID{DueMs: b.entry.TimeMs + delay.Milliseconds(), Number: b.lastReminder() + 1}, Key: r.key, Message: r.message, Failures: waiting.GetFailures() + 1,
		})
		return &Reply{Failed: failure(r.key, err)}
	}
	return nil
}

// lastReminder returns the highest number of a reminder so far.
func (b *batch) lastReminder() uint64 {
	if n := len(b.entry.Added); n > 0 {
		return b.entry.Added[n-1].GetId().GetNumber()
	}
	return b.base.nextReminder
}

func (b *batch) remove(id *ReminderID) {
	b.edits++
	b.removed[id.GetNumber()] = true
	b.entry.Removed = append(b.entry.Removed, id)
}

// call runs the handler and adds its changes to the entry. After an error there are none.
func (b *batch) call(r *request) (*anypb.Any, error) {
	message, err := consensus.Unpack(r.message)
	if err != nil {
		return nil, &partition.Error{Code: partition.CodeInvalid, Message: fmt.Sprintf("the message is of type %q, which the leader's program does not know: %v", r.message.GetTypeUrl(), err)}
	}
	turn, before := NewTurn(r.key, time.UnixMilli(b.entry.TimeMs)), b.state(r.key)
	next, out, err := b.guarded(r, turn, before, message)
	if err != nil {
		return nil, err
	}
	if turn.deleted {
		next = nil
	}
	answer, err := consensus.TryPack(out)
	if err != nil {
		return nil, fmt.Errorf("the answer can't be encoded: %w", err)
	}
	reminders, err := b.encodeReminders(turn)
	if err != nil {
		return nil, err
	}
	if len(next) > MaxState || len(answer.GetValue()) > MaxMessage {
		return nil, &partition.Error{Code: partition.CodeTooLarge,
			Message: fmt.Sprintf("the new state has %d bytes and the answer %d, allowed are %d and %d", len(next), len(answer.GetValue()), MaxState, MaxMessage)}
	}
	if err := b.admit(r, effect{before: before, after: next, added: reminders, cancelled: turn.cancelled, answer: answer}); err != nil {
		return nil, err
	}
	if !bytes.Equal(before, next) {
		b.setKey(&Key{Key: r.key, State: next})
	}
	if turn.cancelled {
		b.cancelReminders(r.key)
	}
	b.entry.Added = append(b.entry.Added, reminders...)
	b.edits += len(reminders)
	b.size += len(answer.GetValue()) + 64*len(reminders)
	return answer, nil
}

// guarded runs the handler and turns a panic into an error.
func (b *batch) guarded(r *request, turn *Turn, state []byte, message proto.Message) (next []byte, answer proto.Message, err error) {
	defer func() {
		if fault := recover(); fault != nil {
			r.stack = zap.StackSkip("", 1).String
			err = &partition.Error{Code: partition.CodePanicked, Message: fmt.Sprintf("the handler panicked on %T: %v", message, fault)}
		}
	}()
	return b.handler(turn, state, message)
}

func (b *batch) setKey(k *Key) {
	b.edits++
	b.size += len(k.GetKey()) + len(k.GetState())
	if old, ok := b.keys[k.GetKey()]; ok {
		b.size -= len(old.GetState())
		old.State = k.GetState()
		return
	}
	b.keys[k.GetKey()] = k
	b.entry.Keys = append(b.entry.Keys, k)
}

func (b *batch) encodeReminders(turn *Turn) ([]*Reminder, error) {
	if len(turn.reminders) == 0 {
		return nil, nil
	}
	if b.base.Reminders()+len(b.entry.Added)+len(turn.reminders) > MaxReminders {
		return nil, &partition.Error{Code: partition.CodeBusy, Message: fmt.Sprintf("the partition has %d reminders, which is the limit", b.base.Reminders())}
	}
	out := make([]*Reminder, 0, len(turn.reminders))
	number := b.lastReminder()
	for i, r := range turn.reminders {
		message, err := anypb.New(r.Message)
		if err != nil {
			return nil, fmt.Errorf("a reminder can't be encoded: %w", err)
		}
		if len(message.GetValue()) > MaxMessage {
			return nil, &partition.Error{Code: partition.CodeTooLarge, Message: fmt.Sprintf("a reminder has %d bytes, allowed are %d", len(message.GetValue()), MaxMessage)}
		}
		out = append(out, &Reminder{Id: &ReminderID{DueMs: r.At.UnixMilli(), Number: number + uint64(i) + 1}, Key: turn.key, Message: message})
	}
	return out, nil
}

func (b *batch) cancelReminders(key string) {
	for id := range b.base.remindersOfKey(key) {
		if !b.removed[id.GetNumber()] {
			b.remove(id)
		}
	}
	b.entry.Added = slices.DeleteFunc(b.entry.Added, func(r *Reminder) bool { return r.GetKey() == key })
}

// remember adds an answer to the session of its router.
func (b *batch) remember(r *router, reply *Reply) {
	for _, a := range b.entry.Answered {
		if a.GetNodeId() == r.node {
			a.Replies = append(a.Replies, reply)
			return
		}
	}
	b.entry.Answered = append(b.entry.Answered, &Answered{NodeId: r.node, Incarnation: r.incarnation, UpTo: r.answered, Replies: []*Reply{reply}})
}

// failure describes an error of a handler to the caller.
func failure(key string, err error) *partition.Failed {
	var known *partition.Error
	if errors.As(err, &known) {
		return &partition.Failed{Code: known.Code, Message: known.Message, Reason: known.Reason}
	}
	var refusal *consensus.Refusal
	if errors.As(err, &refusal) {
		return &partition.Failed{Code: partition.CodeRefused, Message: refusal.Message, Reason: refusal.Reason}
	}
	return &partition.Failed{Code: partition.CodeRefused, Message: fmt.Sprintf("key %q: %v", key, err)}
}
