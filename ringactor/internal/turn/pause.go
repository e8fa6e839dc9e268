package turn

import (
	"cmp"
	"fmt"

	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/entry"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/messages"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/pauses"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/protocol"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/reminders"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/store"
)

// A pause changes no record of its key's work. Only when a message or a reminder is about to have its turn
// is it held: it moves to a place in its index that no timer looks at. So pausing takes one write, and
// held work costs nothing. After a pause has been lifted, the leader walks through all that is held.

// recordsPerStep bounds the records that one step of a release, a purge or an expiry looks at.
const recordsPerStep = 2048

func (b *Batch) setPause(m *protocol.SetPause) (*protocol.PauseSet, error) {
	key := m.GetKey()
	old, out := pauses.Get(b.tx, key), &protocol.PauseSet{}
	switch {
	case len(key) > protocol.MaxKey || !b.base.Share.Owns(key):
		return nil, protocol.Invalid("key %.100q is not of this partition", key)
	case !b.hasWork():
		return nil, needsLevelWork("pausing and purging").AsError()
	case m.GetForPurge() && old != nil && !old.GetForPurge():
	case !m.GetPaused():
		_, out.Changed = pauses.Table.Delete(b.tx, pauses.PositionOf(key))
	case old == nil && key != "" && pauses.Table.Len(b.tx) >= pauses.Max:
		return nil, &partition.Error{Code: partition.CodeBusy, Message: fmt.Sprintf("the partition has %d paused keys, which is the limit: resume some, or pause the whole kind", pauses.Max)}
	case old == nil || old.GetForPurge() != m.GetForPurge():
		pauses.Table.Put(b.tx, &pauses.Pause{Key: key, SinceMs: cmp.Or(old.GetSinceMs(), b.Entry.TimeMs), ForPurge: m.GetForPurge()})
		out.Changed = true
	}
	b.PausesChanged = b.PausesChanged || out.Changed
	out.Paused = pauses.Holds(b.tx, key)
	return out, nil
}

// refusePaused returns why a key may have no turn, or nil.
func (b *Batch) refusePaused(key string) *partition.Failed {
	pause := pauses.Of(b.tx, key)
	if pause == nil {
		return nil
	}
	what := fmt.Sprintf("kind %q", b.p.Group.Kind)
	if pause.GetKey() != "" {
		what = fmt.Sprintf("key %.100q of %s", key, what)
	}
	return protocol.NewFailed(partition.CodeUnavailable, pauses.Reason, "an operator has paused "+what+", the request had no effect: try again later")
}

// held returns the record with which a message waits in the inbox until its key is resumed.
func held(it *messages.Pending) *messages.Pending {
	it = it.Rescheduled(0)
	it.Held = true
	return it
}

// holdReminder replaces a reminder that is due with one that waits until its key is resumed.
func (b *Batch) holdReminder(r *reminders.Reminder) {
	b.moveReminder(r, reminders.HeldMs, r.GetId().GetDueMs())
}

func (b *Batch) moveReminder(r *reminders.Reminder, dueMs, heldDueMs int64) {
	moved := proto.CloneOf(r)
	moved.Id.DueMs, moved.HeldDueMs, moved.FirstNumber = dueMs, heldDueMs, r.Origin()
	b.removeReminders(r.GetId())
	b.addReminder(moved)
}

// Release is how far a leader has got through the work that is held. It has the last number in each list.
type Release struct {
	absolute, relative, inbox uint64
	Done                      bool
}

// HasHeld reports whether a state has messages or reminders that are held.
func HasHeld(tx *store.Tx) bool {
	for range messages.Held(tx, 0) {
		return true
	}
	for _, relative := range [...]bool{false, true} {
		for range reminders.Held(tx, relative, 0) {
			return true
		}
	}
	return false
}

// Release makes the next of the work due whose key is no longer paused, and returns where to go on.
func (b *Batch) Release(r *Request, at Release) Release {
	step := b.newStep(r)
	isFree := func(key string) bool { return b.base.Share.Owns(key) && !pauses.Holds(b.tx, key) }
	for i, last := range [...]*uint64{&at.absolute, &at.relative} {
		for it := range reminders.Held(b.tx, i == 1, *last) {
			if !step.goesOn() {
				return at
			}
			*last = it.GetId().GetNumber()
			if isFree(it.GetKey()) {
				b.moveReminder(it, it.GetHeldDueMs(), 0)
			}
		}
	}
	for number := range messages.Held(b.tx, at.inbox) {
		if !step.goesOn() {
			return at
		}
		at.inbox = number
		if it := messages.Get(b.tx, number); isFree(it.GetKey()) {
			b.Change(entry.Put(it.Rescheduled(b.nowMs())))
		}
	}
	at.Done = true
	return at
}

// step bounds the work of one request that walks through records. It always allows the first one.
type step struct {
	b     *Batch
	r     *Request
	edits int // of the batch at the beginning
	left  int
}

func (b *Batch) newStep(r *Request) *step { return &step{b, r, b.edits, recordsPerStep} }

func (s *step) hasChanged() bool { return s.b.edits != s.edits }

// goesOn reports whether the step may look at another record, and counts that.
func (s *step) goesOn() bool {
	s.left--
	return s.left >= 0 && (!s.hasChanged() || !s.b.leavesRest(s.r))
}
