package durable

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"strings"
	"time"

	"go.uber.org/zap"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/anypb"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/internal/lowered"
	"github.com/hupe1980/rivven-cluster/internal/stored"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/collections"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/effects"
)

const (
	batchBytes    = 512 << 10 // size after which an entry gets no further request
	batchRequests = 1024
	// maxTurnBytes bounds what one turn adds to an entry. It is the largest command of a group.
	maxTurnBytes = collections.MaxWritten
	// recordBytes is about what a record adds to an entry beside the application's data.
	recordBytes = 32
	// maxFailureText and maxFailureReason bound the texts of a handler's error, in bytes.
	maxFailureText   = 16 << 10
	maxFailureReason = 1 << 10
)

// request is one request of a router, a reminder that is due, a job, or the turn for a message.
type request struct {
	router   *router // nil for all but the first
	number   uint64
	key      string
	message  *anypb.Any
	id       []byte
	reminder *ReminderID
	order    uint64 // of arrival
	size     int
	trace    actors.TraceContext
	stack    string // of the handler, if it has panicked

	arrived time.Duration // on Env.Boot
	timeout time.Duration // for how long the caller waits from then on, 0 if that is unknown
	alone   bool          // it gets an entry of its own, because a shared one was too large
	// refusal is the answer in place of the handler's, unless the request has taken effect.
	refusal *partition.Failed
	next    *request // of the same key in the queue

	ofRuntime bool          // it is for the partition, and not for a key
	modulus   uint32        // see Request.Modulus
	job       *job          // nil unless it is one
	item      *effects.Item // the message that the turn is for, or nil
	delivered *Reminder     // the reminder that the turn is for, or nil
	final     bool          // the turn has failed, and its message is not to be tried again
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

	ids    map[keyID]*RequestID // added by this batch
	stored map[*passive]bool    // answers without an effect that this batch adds to sessions

	addedNames map[keyID]*Reminder // the reminders with names among those that it adds

	around    *surroundings
	effects   effects.State  // with the changes so far
	epoch     *effects.Epoch // nil until it is needed
	handled   []handled
	published int  // events
	tidied    bool // the entry began with changes of the server
	filling   bool // the partition is a child that has no keys yet

	collections collections.State // with the changes so far

	allowance allowance
	retention time.Duration // of ids

	requests []*request    // in order
	replies  []*Reply      // nil if no answer is expected
	applied  bool          // set once this node has applied the entry
	since    time.Duration // when it was proposed
}

func newBatch(base State, handler Handler, now time.Time) *batch {
	return &batch{
		base: base, handler: handler, retention: IDRetention, around: noSurroundings, effects: *base.effectState(), collections: base.collections,
		entry: &Entry{Base: base.last, TimeMs: max(now.UnixMilli(), base.timeMs)}, keys: map[string]*Key{}, removed: map[uint64]bool{},
	}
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

func (b *batch) full() bool {
	low := b.around.low
	return b.size >= low.Int(lowered.EntryBytes, batchBytes) || len(b.requests) >= low.Int(lowered.EntryRequests, batchRequests)
}

// changes reports whether the entry has an effect. Otherwise all requests were reads.
func (b *batch) changes() bool {
	e := b.entry
	return len(e.Keys)+len(e.Answered)+len(e.Ids)+len(e.Added)+len(e.Removed)+len(e.Closed)+len(e.Cancelled)+len(e.Effects)+len(e.Items)+len(e.Parts) > 0 || e.Share != nil
}

func (b *batch) state(key string) []byte {
	if k, ok := b.keys[key]; ok {
		return k.GetState()
	}
	return b.base.Get(key)
}

// run evaluates a request.
func (b *batch) run(r *request) {
	reply := b.evaluate(r)
	b.size += reply.SizeVT()
	b.requests, b.replies = append(b.requests, r), append(b.replies, reply)
}

func (b *batch) evaluate(r *request) *Reply {
	if r.reminder != nil {
		return b.remind(r)
	}
	if r.job != nil {
		r.job.run(b, r)
		return nil
	}
	if r.ofRuntime && b.fits(r) {
		if reply := b.serve(r); reply != nil {
			return reply
		}
	}
	switch session := b.base.session(r.router.node); {
	case !b.base.share.Owns(r.key):
		return nil // the router sends it to the child once it knows of the split
	case r.router.ended || session.GetIncarnation() > r.router.incarnation:
		return nil // no answer is expected, and the session belongs to a later process
	case r.number <= r.router.answered:
		return nil // the router has given up, and the session may have forgotten an effect
	case session.GetIncarnation() == r.router.incarnation:
		if r.number <= session.GetUpTo() {
			return nil
		}
		if earlier := b.base.answer(r.router.node, r.number); earlier != nil {
			return earlier
		}
	}
	if earlier := b.passiveAnswer(r); earlier != nil {
		return earlier
	}
	edits := b.edits
	reply := b.handle(r)
	if b.edits == edits {
		r.router.passives.keep(r.key, reply)
		return reply
	}
	b.rememberPassives(r)
	b.remember(r.router, reply)
	return reply
}

// handle evaluates a request that has no answer yet.
func (b *batch) handle(r *request) *Reply {
	if reply := b.checkID(r); reply != nil {
		return reply
	}
	answer, failed := b.call(r)
	reply := &Reply{Number: r.number, Message: answer, Failed: failed}
	if failed == nil && len(r.id) > 0 {
		b.addID(r, reply)
	}
	return reply
}

// call runs the handler and adds its changes to the entry. After a failure there are none.
func (b *batch) call(r *request) (*anypb.Any, *partition.Failed) {
	if r.refusal != nil {
		return nil, r.refusal
	}
	if r.ofRuntime {
		return b.operate(r)
	}
	e, failed := b.guarded(r)
	if failed != nil {
		return nil, failed
	}
	if err := b.checkLimits(r, e); err != nil {
		return nil, failure(r.key, err)
	}
	if err := b.checkRoom(r, e); err != nil {
		return nil, failure(r.key, err)
	}
	if err := b.admit(r, e); err != nil {
		return nil, failure(r.key, err)
	}
	b.addTurn(r.key, e)
	return e.answer, nil
}

// addTurn adds all that a turn changes to the entry.
func (b *batch) addTurn(key string, e effect) {
	if !bytes.Equal(e.before, e.after) {
		b.setKey(&Key{Key: key, State: e.after})
	}
	b.addItems(e.draft)
	if e.cancelled {
		b.cancelReminders(key)
	}
	b.cancelNamed(key, e.names)
	for _, reminder := range e.added {
		b.addReminder(reminder)
	}
	b.addEffects(e)
}

// guarded runs all code of the application, which includes the methods of its messages and errors,
// and turns a panic into a failure.
func (b *batch) guarded(r *request) (e effect, failed *partition.Failed) {
	var message proto.Message
	turn := NewTurn(r.key, time.UnixMilli(b.entry.TimeMs))
	turn.batch = b
	defer func() {
		if fault := recover(); fault != nil {
			if unread, ok := fault.(*stored.Fault); ok {
				panic(unread) // it is no failure of the handler
			}
			if err := turn.end(); err != nil {
				failed = failure(r.key, err)
				return
			}
			r.stack = zap.StackSkip("", 1).String
			failed = failedf(partition.CodePanicked, "the handler panicked on %T: %v", message, fault)
		}
	}()
	message, err := decode(b.around.settings.Renames, r.message)
	if err != nil {
		return e, failedf(partition.CodeInvalid, "the message is of type %q, which the leader's program does not know: %v", r.message.GetTypeUrl(), err)
	}
	if e, err = b.takeTurn(r, turn, message); err != nil {
		r.final = isRefusal(err)
		return e, failure(r.key, err)
	}
	return e, nil
}

// takeTurn calls the handler and encodes all that it asks for. It doesn't change the batch.
func (b *batch) takeTurn(r *request, turn *Turn, message proto.Message) (effect, error) {
	if isFromKey(r.item) {
		turn.senderKind, turn.senderKey = r.item.GetOtherKind(), r.item.GetOtherKey()
	}
	e := effect{before: b.state(r.key)}
	next, answer, err := b.handler(turn, e.before, message)
	if failed := turn.end(); failed != nil {
		return e, failed
	}
	if err == nil {
		err = b.checkItemLevel(turn.draft)
	}
	if err != nil {
		return e, err
	}
	e.draft = turn.draft
	if !turn.deleted {
		e.after = next
	}
	if e.answer, err = consensus.TryPack(answer); err != nil {
		return e, fmt.Errorf("the answer can't be encoded: %w", err)
	}
	e.cancelled = turn.cancelled
	if err = b.encodeEffects(r, turn, &e); err != nil {
		return e, err
	}
	e.added, err = b.encodeReminders(turn, r.delivered)
	return e, err
}

// checkLimits refuses a turn that doesn't fit into an entry or into the partition.
func (b *batch) checkLimits(r *request, e effect) error {
	size := len(e.answer.GetValue())
	if len(e.after) > MaxState || size > MaxMessage {
		return tooLarge("the new state has %d bytes and the answer %d, allowed are %d and %d", len(e.after), size, MaxState, MaxMessage)
	}
	if len(e.added)+len(e.items)+len(e.events)+e.draft.Written() == 0 {
		return nil
	}
	if !bytes.Equal(e.before, e.after) {
		size += len(e.after)
	}
	for _, reminder := range e.added {
		size += reminder.SizeVT()
	}
	size += e.effectBytes() + e.draft.Written()
	if size > maxTurnBytes {
		return tooLarge("the new state, the answer, the items, %d reminders and %d messages, activities and events have %d bytes together, allowed are %d",
			len(e.added), len(e.items)+len(e.events), size, maxTurnBytes)
	}
	return b.checkReminderCount(r.key, e)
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

func tooLarge(format string, args ...any) error {
	return &partition.Error{Code: partition.CodeTooLarge, Message: fmt.Sprintf(format, args...)}
}

// failure describes an error of a handler to the caller.
func failure(key string, err error) *partition.Failed {
	var known *partition.Error
	var refusal *consensus.Refusal
	switch {
	case errors.As(err, &known):
		return newFailed(cmp.Or(known.Code, partition.CodeRefused), known.Reason, known.Message)
	case errors.As(err, &refusal):
		return newFailed(partition.CodeRefused, refusal.Reason, refusal.Message)
	}
	return failedf(partition.CodeRefused, "key %q: %v", key, err)
}

func failedf(code partition.Code, format string, args ...any) *partition.Failed {
	return newFailed(code, "", fmt.Sprintf(format, args...))
}

func newFailed(code partition.Code, reason, message string) *partition.Failed {
	return &partition.Failed{Code: code, Reason: encodable(reason, maxFailureReason), Message: encodable(message, maxFailureText)}
}

// encodable returns the start of a text as valid UTF-8, without which protobuf refuses the whole
// message that contains it.
func encodable(text string, limit int) string {
	if len(text) > limit {
		text = text[:limit] + "…"
	}
	return strings.ToValidUTF8(text, "\uFFFD")
}
