package turn

import (
	"bytes"

	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/keystates"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/messages"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/reminders"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/replies"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/storage/store"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/protocol"
)

// deleteAllowance is how many bytes of messages and events a turn that deletes its key or items may add, although the
// node's budget is used up. That memory is freed again when they are delivered or expire.
const deleteAllowance = 4 << 10

// allowance decides whether the node's budget has room for what a batch adds to the state. The zero value has no limit.
type allowance struct {
	budget consensus.Budget
	growth int64 // the bytes that the entries in flight and the batch so far add to the state
}

// onlyDeletes reports whether the disk is so full that a turn's changes to stored data are only allowed if they are deletions.
func (a allowance) onlyDeletes(e changes) bool {
	disk, ok := a.budget.(interface{ NoRoom() bool })
	return ok && disk.NoRoom() && e.changesData()
}

func (e *changes) changesData() bool {
	return !bytes.Equal(e.before, e.after) || len(e.draft.Changes())+len(e.tx.Changes()) > 0
}

// admit refuses a turn that grows the state while a node is at its budget. The answer in the
// router's session is no growth, because the router's next request removes it.
func (w *writer) admit(r *Request, e changes) error {
	effects := e.effectGrowth()
	growth := e.tx.Growth() + keystates.Memory(r.Key, e.after) - keystates.Memory(r.Key, e.before) + w.reminderGrowth(r, e) + effects
	if r.Pending.GetNumber() != 0 { // the handled message leaves the inbox
		growth -= r.Pending.Memory()
	}
	// A turn that deletes is always admitted, even if it stores a request id or sends a few messages.
	frees := len(e.after) == 0 && len(e.before) > 0 || e.tx.Growth() < 0
	deletes := e.erases || len(e.after) == 0 && growth < 0 || frees && growth < effects && growth < deleteAllowance
	if w.ids.storesID(r, growth != 0 || len(e.added) > 0 || e.changesData()) {
		reply := &protocol.Reply{Number: r.Number, Message: e.answer}
		growth += replies.RequestIDs.MemoryOf((&replies.RequestID{Key: r.Key, Id: r.ID, TimeMs: w.Entry.TimeMs, Reply: reply}).SizeVT())
	}
	if a := w.allowance; a.budget != nil && !deletes && (growth > 0 && !e.urgent || a.onlyDeletes(e)) {
		if err := a.budget.Admit(uint64(max(a.growth, 0))); err != nil {
			return &partition.Error{Code: partition.CodeBusy, Reason: consensus.ReasonOverBudget, Message: err.Error()}
		}
	}
	w.allowance.growth += growth
	return nil
}

// reminderGrowth returns the memory of the reminders that a turn sets, minus the memory of the reminders that it
// removes.
func (w *writer) reminderGrowth(r *Request, e changes) (growth int64) {
	for _, added := range e.added {
		growth += reminders.Memory(added)
	}
	if r.Delivered != nil {
		growth -= reminders.Memory(r.Delivered)
	}
	for _, id := range w.timers.replacedBy(r.Key, e) {
		growth -= reminders.Memory(reminders.Get(w.tx, id))
	}
	return growth
}

// effectGrowth is the memory of the messages, activities and events of a turn.
func (e *changes) effectGrowth() (growth int64) {
	for _, it := range e.pending {
		growth += it.Memory()
		if it.awaited != nil {
			growth += messages.AwaitedTable.MemoryOf(it.awaited.SizeVT())
		}
	}
	for _, it := range e.answers {
		growth += it.Memory()
	}
	for _, id := range e.ids {
		growth += replies.RequestIDs.MemoryOf(id.SizeVT())
	}
	for _, event := range e.events {
		growth += event.Memory()
	}
	return growth
}

// spend calls write, and counts the bytes that it adds to tx. If the node's budget is used up, it skips the write.
func (a *allowance) spend(tx *store.Tx, write func()) {
	if a.budget != nil && a.budget.Admit(uint64(max(a.growth, 0))) != nil {
		return
	}
	before := tx.Bytes()
	write()
	a.growth += tx.Bytes() - before
}
