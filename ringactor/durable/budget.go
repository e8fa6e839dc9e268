package durable

import (
	"bytes"

	"google.golang.org/protobuf/types/known/anypb"

	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/collections"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/effects"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/records"
)

// overhead is what a record takes beside its data, by kind: its keys, and its nodes in the trees or
// its share of a page. Checkpoints store the sums, so it is a format.
var overhead = [...]int64{
	kindKey:      80,
	kindSession:  128,
	kindReminder: 208,
	kindID:       224,
	kindAnswer:   272,
}

// memoryOf estimates what a record of a size takes in a state.
func memoryOf(kind byte, size int) int64 { return overhead[kind] + records.HeapBytes(size) }

// memoryOfKey is memoryOf for the state of a key, which has no record if it is empty.
func memoryOfKey(key string, state []byte) int64 {
	if len(state) == 0 {
		return 0
	}
	k := Key{Key: key, State: state}
	return memoryOf(kindKey, k.SizeVT())
}

// StateBytes counts keys, items, reminders, request ids, sessions, messages, activities and events.
//
// A split stores half of the partition twice for a while. The budget counts it once, so that a split
// needs room only on the disk, and takes none from requests.
func (m *machine) StateBytes() uint64 {
	if m.state.share.GetFilledBy() != 0 {
		return 0
	}
	return uint64(max(m.state.bytes()-m.givenAway, 0))
}

// givenAwayIn estimates the bytes of the next state that belong to the other half of a split: half of
// all when the sweep begins, less what has been freed since.
func (m *machine) givenAwayIn(next *State) int64 {
	before := m.state.share
	switch sweeps := next.share.GetSweeps() && next.share.GetFilledBy() == 0; {
	case sweeps && (!before.GetSweeps() || before.GetModulus() != next.share.GetModulus()):
		return next.bytes() / 2
	case m.givenAway > 0 && (sweeps || next.collections.Sweeps()):
		return max(m.givenAway-max(m.state.bytes()-next.bytes(), 0), 0)
	}
	return 0
}

// UseBudget passes the budget on to the server.
func (m *machine) UseBudget(b consensus.Budget) { m.replica.budget.Store(&b) }

// allowance admits the growth of one batch. The zero value admits all.
type allowance struct {
	budget  consensus.Budget
	pending int64 // growth by the entries in flight and by the batch so far
}

// allowance returns the allowance of a batch that is evaluated on head.
func (r *Replica) allowance(head State) allowance {
	budget := r.budget.Load()
	if budget == nil {
		return allowance{}
	}
	applied := r.State()
	return allowance{budget: *budget, pending: head.bytes() - applied.bytes()}
}

// onlyDeletes reports whether a turn changes a state or items while the disk has no room for any
// change.
func (a allowance) onlyDeletes(e effect) bool {
	disk, ok := a.budget.(interface{ NoRoom() bool })
	return ok && disk.NoRoom() && (!bytes.Equal(e.before, e.after) || len(e.draft.Changes()) > 0)
}

// effect is what one turn is about to change.
type effect struct {
	before    []byte // the state of the key
	after     []byte
	added     []*Reminder
	cancelled bool // the earlier reminders of the key are removed
	answer    *anypb.Any
	names     []string        // of the reminders that are removed
	items     []*effects.Item // messages and activities, without numbers
	events    []*effects.Event
	draft     *collections.Draft // nil if it has not used the items of its key
}

// deleteAllowance is what the messages and events of a turn that deletes its key or items may add
// at the budget, in bytes. They end by themselves.
const deleteAllowance = 4 << 10

// admit refuses a turn that grows the state while a node is at its budget. The answer in the
// router's session is no growth, because the router's next request removes it.
func (b *batch) admit(r *request, e effect) error {
	growth := memoryOfKey(r.key, e.after) - memoryOfKey(r.key, e.before) + b.reminderGrowth(r, e) + e.effectGrowth() + e.draft.Growth()
	if r.item.GetNumber() != 0 { // it leaves the inbox
		growth -= r.item.Memory()
	}
	// A delete works with an id, too, and if it tells others.
	frees := len(e.after) == 0 && len(e.before) > 0 || e.draft.Growth() < 0
	deletes := len(e.after) == 0 && growth < 0 || frees && growth < e.effectGrowth() && growth < deleteAllowance
	if len(r.id) > 0 {
		reply := &Reply{Number: r.number, Message: e.answer}
		growth += memoryOf(kindID, (&RequestID{Key: r.key, Id: r.id, TimeMs: b.entry.TimeMs, Reply: reply}).SizeVT())
	}
	if a := b.allowance; a.budget != nil && !deletes && (growth > 0 || a.onlyDeletes(e)) {
		if err := a.budget.Admit(uint64(max(a.pending, 0))); err != nil {
			return &partition.Error{Code: partition.CodeBusy, Reason: consensus.ReasonOverBudget, Message: err.Error()}
		}
	}
	b.allowance.pending += growth
	return nil
}

// reminderGrowth is the memory of the reminders that a turn sets, less that of those it removes.
func (b *batch) reminderGrowth(r *request, e effect) (growth int64) {
	stored := func(id *ReminderID) int64 { return memoryOfReminder(b.base.reminder(dueOf(id))) }
	for _, added := range e.added {
		growth += memoryOfReminder(added)
	}
	if r.reminder != nil {
		growth -= memoryOfReminder(r.delivered)
	}
	for _, replaced := range b.replacedBy(r.key, e) {
		growth -= memoryOfReminder(replaced)
	}
	if !e.cancelled {
		return growth
	}
	for id := range b.base.remindersOfKey(r.key) {
		if !b.removed[id.GetNumber()] {
			growth -= stored(id)
		}
	}
	for _, added := range b.entry.Added {
		if added.GetKey() == r.key {
			growth -= memoryOfReminder(added)
		}
	}
	return growth
}

// memoryOfReminder leaves out number and time, so that setting a reminder again is never growth.
func memoryOfReminder(r *Reminder) int64 {
	data := len(r.GetKey()) + len(r.GetName()) + len(r.GetMessage().GetTypeUrl()) + len(r.GetMessage().GetValue())
	return overhead[kindReminder] + records.HeapBytes(data)
}

// shareAfter is the number of entries after which a server that always has some in flight builds
// its head again.
const shareAfter = 16

// shareState builds the head on the replica's state. Each has its own copy of the records that
// were written since, so a leader would otherwise hold its state twice.
func (s *server) shareState() {
	if s.unshared++; len(s.inFlight) == 0 || s.unshared >= shareAfter {
		s.rebuildHead()
	}
}

// followCheckpoint builds the head again after a checkpoint, because the one before it can soon no
// longer be read.
func (s *server) followCheckpoint() {
	if s.serving && s.cfg.Replica.base() != s.head.base {
		s.rebuildHead()
	}
}

func (s *server) rebuildHead() {
	state := s.cfg.Replica.State()
	for _, b := range s.inFlight {
		if b.entry.Base == state.last {
			state, _ = state.Apply(s.term, b.entry) // after an error it stays behind the head
		}
	}
	if state.last == s.head.last {
		s.head, s.unshared = state, 0
	}
}
