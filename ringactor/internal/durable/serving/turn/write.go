package turn

import (
	"bytes"
	"slices"

	"google.golang.org/protobuf/types/known/anypb"

	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/replication/entry"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/events"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/history"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/indexes"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/items"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/keystates"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/messages"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/reminders"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/replies"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/unique"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/storage/store"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/protocol"
)

// maxTurnBytes bounds what one turn adds to an entry. It is the size of the largest command that a Raft group accepts.
const maxTurnBytes = items.MaxWritten

// maxDerivingEntry is the size of a log entry above which changed keys are only marked, and are indexed later in the
// background. An import or a transaction adds many keys to one log entry, and their index entries may be larger than
// their states.
const maxDerivingEntry = 2 * batchBytes

// changes is what one turn is about to change. The turn has written items and the records of plain
// tables to a fork. The rest is encoded, and gets its numbers only when the turn is admitted.
type changes struct {
	tx    *store.Tx    // nil if the turn has not needed a fork
	draft *items.Draft // nil if the turn has not used the items of its key

	before, after []byte // the state of the key
	answer        *anypb.Any
	deleted       bool // the handler has deleted the key
	urgent        bool // see Urge
	erases        bool // an erasure deletes the key, which no budget may refuse

	added     []*reminders.Reminder
	cancelled bool     // the earlier reminders of the key are removed
	names     []string // otherwise only the reminders with these names are removed

	pending []newWork // messages and activities
	events  []*events.Event

	observed []Observation
	refusal  error // takes the place of the answer: see RefuseAndCommit

	deferred bool                 // answer is a protocol.Deferred
	answers  []*messages.Pending  // to calls that earlier turns have deferred
	ids      []*replies.RequestID // the answers to deferred requests from outside
	replied  []string             // the token of the request for each of ids
	open     *replies.OpenRequest // the request that the turn defers
	dead     []*messages.Pending  // the dead letters that the turn adds

	claims     unique.Edit // the unique values that the turn reserves and releases
	ownRecords int         // how many changes of tx come before those for indexes and expiry
	byRuntime  bool        // no handler has run
	onlyClaims bool        // only unique values are reserved or released, and the key stays as it is
	checks     bool        // an operator checks a unique value, and gets the answer of the key that stores it
}

// writer checks the [changes] of a turn and adds them to the entry, either all of them or none.
type writer struct {
	*builder
	timers    *timers
	events    *eventLog
	history   *historian
	ids       *requestIDs
	deferrals *deferrals
	guard     *guard
	uniques   *uniqueValues
	work      *openWork
	chain     *chain
	report    *report
	indexes   *indexes.Keeper
}

// write is the one way in which a key changes. It adds changes to the entry, or begins the transaction that
// they need. After a failure it has done neither.
func (w *writer) write(r *Request, e *changes) result {
	if err := w.vet(r, e); err != nil {
		return failure(r.Key, err)
	}
	if len(e.claims.Steps) > 0 {
		return w.chain.transactTurn(r, e)
	}
	w.apply(r.Key, e, func() *history.PastTurn { return w.history.describeTurn(r, e) })
	if e.refusal != nil {
		return failure(r.Key, e.refusal)
	}
	return result{answer: e.answer, deferred: e.deferred}
}

// vet adds unique values and index entries to a turn's changes, and checks the size limits, the queues and the budget.
func (w *writer) vet(r *Request, e *changes) error {
	if err := w.uniques.claimValues(r, e); err != nil {
		return err
	}
	e.ownRecords = len(e.tx.Changes())
	if err := w.derive(r.Key, e, false); err != nil {
		return err
	}
	if err := w.checkLimits(r, *e); err != nil {
		return err
	}
	if err := w.checkRoom(r, *e); err != nil {
		return err
	}
	return w.admit(r, *e)
}

// derive adds a key's index entries, and the timestamp from which it expires, to its changes. decided says that a
// transaction has already committed the changes, and then derive can't fail.
func (w *writer) derive(key string, e *changes, decided bool) error {
	if !indexes.HasCatalog(w.tx) || e.onlyClaims {
		return nil
	}
	c := indexes.Change{Key: key, State: e.after, StateChanged: !bytes.Equal(e.before, e.after), Decided: decided, MarksOnly: w.size > maxDerivingEntry}
	if !c.StateChanged && len(e.draft.Changes()) == 0 {
		return nil
	}
	if decided && c.StateChanged {
		err := w.guard.screenEdit(key, e.after)
		c.MarksOnly = c.MarksOnly || err != nil
	}
	return w.indexes.Follow(w.fork(e), c)
}

// apply adds changes that have been vetted to the entry, and to the history of their key.
func (w *writer) apply(key string, e *changes, describe func() *history.PastTurn) {
	edits := w.edits
	w.addTurn(key, *e)
	w.history.noteTurn(key, e.deleted, w.edits != edits && !e.byRuntime, describe)
}

// addTurn adds all that a turn changes to the entry.
func (w *writer) addTurn(key string, e changes) {
	w.join(e.tx, e.draft) // first, because the turn's fork of the state lacks the changes below
	if !bytes.Equal(e.before, e.after) {
		w.setState(key, e.after)
	}
	w.timers.removeReplaced(key, e)
	for _, reminder := range e.added {
		w.timers.addReminder(reminder)
	}
	w.work.addPending(e.pending)
	w.deferrals.addReplies(e)
	w.events.publish(e.events)
	w.report.Observed = append(w.report.Observed, e.observed...)
}

// checkLimits refuses a turn that doesn't fit into an entry or into the partition.
func (w *writer) checkLimits(r *Request, e changes) error {
	size := len(e.answer.GetValue())
	if len(e.after) > protocol.MaxState || size > protocol.MaxMessage {
		return protocol.TooLarge("the new state has %d bytes and the answer %d, allowed are %d and %d%s",
			len(e.after), size, protocol.MaxState, protocol.MaxMessage, protocol.Base64Hint(e.after, e.answer.GetValue()))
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
	if w.p.Settings.Workflow.Is() { // a workflow's reminders are its timers, which only the budget bounds
		return nil
	}
	return w.timers.checkReminderCount(r.Key, e, reminders.Max)
}

// effectBytes is about what the messages, activities and events of a turn add to an entry.
func (e *changes) effectBytes() (size int) {
	for _, it := range e.pending {
		size += it.SizeVT() + 2*entry.RecordBytes + it.awaited.SizeVT()
	}
	for _, it := range slices.Concat(e.answers, e.dead) {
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

// deleteKey removes the state, items, reminders and history of r.Key, and rejects its deferred requests. No handler runs.
func (w *writer) deleteKey(r *Request) result {
	key := r.Key
	if !w.isUsed(key) && replies.CountDeferred(w.tx, key) == 0 && !history.Has(w.tx, key) {
		return result{failed: protocol.Failedf(partition.CodeNotFound, "key %.100q has no state, items or reminders", key)}
	}
	e := changes{before: keystates.Get(w.tx, key), cancelled: true, tx: w.tx.Fork(), byRuntime: true}
	e.draft = w.newDraft(e.tx, key)
	if err := e.draft.Try(e.draft.ClearAll); err != nil {
		return failure(key, err)
	}
	w.deferrals.rejectAll(&e, key, nil)
	history.Clear(e.tx, key)
	return w.write(r, &e)
}
