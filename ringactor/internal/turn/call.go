package turn

import (
	"bytes"
	"cmp"
	"fmt"
	"time"

	"go.uber.org/zap"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/anypb"

	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/internal/stored"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/claims"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/entry"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/events"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/history"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/items"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/keystates"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/messages"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/protocol"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/reminders"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/replies"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/requestids"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/store"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/transactions"
)

// maxTurnBytes bounds what one turn adds to an entry. It is the largest command of a group.
const maxTurnBytes = items.MaxWritten

// changes is what one turn is about to change. The turn has written items and the records of plain
// tables to a fork. The rest is encoded, and gets its numbers only when the turn is admitted.
type changes struct {
	tx    *store.Tx    // nil if the turn has not needed a fork
	draft *items.Draft // nil if it has not used the items of its key

	before, after []byte // the state of the key
	answer        *anypb.Any
	deleted       bool // the handler has deleted the key
	urgent        bool // see Urge

	added     []*reminders.Reminder
	cancelled bool     // the earlier reminders of the key are removed
	names     []string // or those with these names

	pending []newWork // messages and activities
	events  []*events.Event

	deferred bool                    // answer is a protocol.Deferred
	answers  []*messages.Pending     // to calls that earlier turns have deferred
	ids      []*requestids.RequestID // the same for requests from outside
	replied  []string                // the tokens of those
	open     *replies.OpenRequest    // the request that it defers

	claims     []*claims.Change // the unique values that it claims and releases
	ownRecords int              // how many changes of tx are not derived from the others
	byRuntime  bool             // no handler has run
	onlyClaims bool             // the key itself stays as it is
	filled     *claims.Claim    // the key claims a value that it already has
	checks     bool             // the answer is that of the value
}

// call runs the handler and adds its changes to the entry. After a failure there are none.
func (b *Batch) call(r *Request) (*anypb.Any, *partition.Failed) {
	if r.Refusal != nil {
		return nil, r.Refusal
	}
	r.deferred, r.needsRoom, r.undecided = false, false, false
	switch {
	case r.OfRuntime:
		return b.operate(r)
	case r.Caller != nil && protocol.IsAwaitReply(r.Message):
		return b.awaitReply(r)
	case b.p.Settings.StandIn:
		return nil, b.unserved(protocol.ReasonUnserved)
	case r.Caller != nil && protocol.IsReport(r.Message):
		return nil, b.takeReport(r)
	case r.Caller != nil && protocol.IsForKey(r.Message):
		return b.operateKey(r)
	}
	if r.Reminder == nil { // remind has seen to that
		b.expireIfDue(r.Key)
	}
	if failed := cmp.Or(b.refusePaused(r.Key), b.refuseLocked(r.Key)); failed != nil {
		return nil, failed
	}
	if failed := b.screen(r); failed != nil {
		return nil, failed
	}
	if transactions.Is(r.Message) {
		return b.transact(r)
	}
	e, failed := b.guarded(r)
	if failed != nil {
		return nil, failed
	}
	return b.finishTurn(r, &e)
}

func (b *Batch) screen(r *Request) *partition.Failed {
	if b.p.Screen == nil {
		return nil
	}
	return b.p.Screen(r)
}

// finishTurn adds the changes of a turn to the entry, or begins the transaction that they need.
func (b *Batch) finishTurn(r *Request, e *changes) (*anypb.Any, *partition.Failed) {
	if err := b.vet(r, e); err != nil {
		return nil, failDerive(r, err)
	}
	if len(e.claims) > 0 {
		return b.transactTurn(r, e)
	}
	edits := b.edits
	b.addTurn(r.Key, *e)
	b.noteTurn(r.Key, e.deleted, b.edits != edits && !e.byRuntime, func() *history.PastTurn { return b.describeTurn(r, e) })
	r.deferred = e.deferred
	return e.answer, nil
}

// vet completes the changes of a turn, and returns why they may not take effect.
func (b *Batch) vet(r *Request, e *changes) error {
	if err := b.claimValues(r.Key, e); err != nil {
		return err
	}
	e.ownRecords = len(e.tx.Changes())
	if !e.onlyClaims {
		if err := b.derive(r.Key, e, true); err != nil {
			return err
		}
	}
	if err := b.checkLimits(r, *e); err != nil {
		return err
	}
	if err := b.checkRoom(r, *e); err != nil {
		return err
	}
	return b.admit(r, *e)
}

// addTurn adds all that a turn changes to the entry.
func (b *Batch) addTurn(key string, e changes) {
	b.join(e.tx, e.draft) // first, because the fork has none of what follows
	if !bytes.Equal(e.before, e.after) {
		b.setState(key, e.after)
	}
	b.removeReplaced(key, e)
	for _, reminder := range e.added {
		b.addReminder(reminder)
	}
	b.addPending(e.pending)
	b.addReplies(e)
	b.publish(e.events)
}

// guarded runs all code of the application, which includes the methods of its messages and errors,
// and turns a panic into a failure.
func (b *Batch) guarded(r *Request) (e changes, failed *partition.Failed) {
	var message proto.Message
	turn := New(r.Key, time.UnixMilli(b.Entry.TimeMs))
	turn.batch, turn.request = b, r
	defer func() {
		if fault := recover(); fault != nil {
			if unread, ok := fault.(*stored.Fault); ok {
				panic(unread) // it is no failure of the handler
			}
			if err := turn.end(); err != nil {
				failed = protocol.FailedFrom(r.Key, err)
				return
			}
			r.Stack = zap.StackSkip("", 1).String
			failed = protocol.Failedf(partition.CodePanicked, "the handler panicked on %T: %v", message, fault)
		}
	}()
	message, err := decode(b.p.Settings.Renames, r.Message)
	if err != nil {
		return e, protocol.Failedf(partition.CodeInvalid, "the message is of type %q, which the leader's program does not know: %v", r.Message.GetTypeUrl(), err)
	}
	if e, err = b.takeTurn(r, turn, message); err != nil {
		r.Final = isRefusal(err)
		return e, protocol.FailedFrom(r.Key, err)
	}
	return e, nil
}

// takeTurn calls the handler and encodes all that it asks for. It doesn't change the batch.
func (b *Batch) takeTurn(r *Request, turn *Turn, message proto.Message) (changes, error) {
	if r.Pending.IsFromKey() {
		turn.senderKind, turn.senderKey = r.Pending.GetOtherKind(), r.Pending.GetOtherKey()
	}
	if !r.Pending.GetCall() { // the name of a call is its sender's
		turn.cause = r.Pending.GetName()
	}
	e := changes{before: keystates.Get(b.tx, r.Key)}
	next, answer, err := b.p.Handler(turn, e.before, message)
	if failed := turn.end(); failed != nil {
		return e, failed
	}
	if err == nil {
		err = b.checkWrites(turn.tx, turn.draft)
	}
	if err != nil {
		return e, err
	}
	e.tx, e.draft, e.deleted, e.urgent = turn.tx, turn.draft, turn.deleted, turn.urgent
	if !turn.deleted {
		e.after = next
	}
	if e.answer, err = consensus.TryPack(answer); err != nil {
		return e, fmt.Errorf("the answer can't be encoded: %w", err)
	}
	turn.settle()
	e.cancelled, e.names = turn.cancelled, turn.names
	if err = b.checkTurn(turn); err != nil {
		return e, err
	}
	if e.pending, err = b.encodePending(r, turn); err != nil {
		return e, err
	}
	if e.events, err = b.encodeEvents(turn); err != nil {
		return e, err
	}
	if err = b.encodeReplies(turn, &e); err != nil {
		return e, err
	}
	b.cancelRuns(turn, &e)
	e.added, err = b.encodeReminders(turn, r.Delivered)
	b.keepOverdue(turn, &e)
	return e, err
}

// checkLimits refuses a turn that doesn't fit into an entry or into the partition.
func (b *Batch) checkLimits(r *Request, e changes) error {
	size := len(e.answer.GetValue())
	if len(e.after) > protocol.MaxState || size > protocol.MaxMessage {
		return protocol.TooLarge("the new state has %d bytes and the answer %d, allowed are %d and %d", len(e.after), size, protocol.MaxState, protocol.MaxMessage)
	}
	if len(e.added)+len(e.pending)+len(e.events)+e.draft.Written()+e.tx.Written() == 0 {
		return nil
	}
	if !bytes.Equal(e.before, e.after) {
		size += len(e.after)
	}
	for _, reminder := range e.added {
		size += reminder.SizeVT()
	}
	size += e.effectBytes() + e.draft.Written() + e.tx.Written()
	if size > maxTurnBytes {
		return protocol.TooLarge("the new state, the answer, the items, %d reminders and %d messages, activities and events have %d bytes together, allowed are %d",
			len(e.added), len(e.pending)+len(e.events), size, maxTurnBytes)
	}
	if b.p.Settings.Workflow.Is() { // its reminders are the runtime's timers, which only the budget bounds
		return nil
	}
	return b.checkReminderCount(r.Key, e, reminders.Max)
}

// checkTurn refuses a turn that has misused its Turn, or asks for what older nodes can't apply.
func (b *Batch) checkTurn(turn *Turn) error {
	switch {
	case turn.fault != "":
		return protocol.Invalid("%s", turn.fault)
	case b.Entry.Clock == nil && len(turn.sent)+len(turn.started)+len(turn.published)+len(turn.names) > 0:
		return &partition.Error{Code: partition.CodeUnavailable,
			Message: "messages, activities, events and named reminders need feature level 3: upgrade or remove all older nodes"}
	case !b.hasWork() && (turn.deferred != nil || len(turn.sentWith)+len(turn.startedWith) > 0):
		return needsLevelWork("Defer, CallWith and RunWith").AsError()
	}
	return nil
}

// hasWork reports whether the entry may have what entry.LevelWork adds.
func (b *Batch) hasWork() bool { return b.level >= entry.LevelWork && b.Entry.Clock != nil }

func needsLevelWork(what string) *partition.Failed {
	return protocol.Failedf(partition.CodeUnavailable, "%s need feature level %d: upgrade or remove all older nodes", what, entry.LevelWork)
}

func encodeMessage(what string, m proto.Message) (*anypb.Any, error) {
	message, err := consensus.TryPack(m)
	switch {
	case err != nil:
		return nil, fmt.Errorf("%s can't be encoded: %w", what, err)
	case message == nil:
		return nil, protocol.Invalid("%s is nil", what)
	case len(message.GetValue()) > protocol.MaxMessage:
		return nil, protocol.TooLarge("%s has %d bytes, allowed are %d", what, len(message.GetValue()), protocol.MaxMessage)
	}
	return message, nil
}

// effectBytes is about what the messages, activities and events of a turn add to an entry.
func (e *changes) effectBytes() (size int) {
	for _, it := range e.pending {
		size += it.SizeVT() + 2*entry.RecordBytes + it.awaited.SizeVT()
	}
	for _, it := range e.answers {
		size += it.SizeVT() + 2*entry.RecordBytes
	}
	for _, id := range e.ids {
		size += id.SizeVT() + entry.RecordBytes
	}
	for _, event := range e.events {
		size += event.SizeVT() + entry.RecordBytes
	}
	return size
}
