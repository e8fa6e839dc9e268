package turn

import (
	"time"

	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/replication/entry"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/serving/gate"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/messages"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/reminders"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/storage/store"
)

// A pause changes no record of its key's work. Only when a message or a reminder is about to have its turn
// is it held: it moves to a place in its index that no timer looks at. So pausing takes one write, and
// held work costs nothing. After a pause has been lifted, the leader walks through all that is held.

// held returns the record with which a message waits in the inbox until its key is resumed.
func held(it *messages.Pending) *messages.Pending {
	it = it.Rescheduled(0)
	it.Held = true
	return it
}

// release is the job that walks through the held messages and reminders, and makes them due if their key is no longer
// paused. The state doesn't say how far it has got, so it begins with each term, and again whenever the pauses may have
// changed.
type release struct {
	resumes                   uint64 // Schedule.resumes when the walk began
	absolute, relative, inbox uint64 // the number of the last record visited in each list of held work
	done                      bool
}

func (at release) Due(s *Survey) time.Duration {
	return dueIf((!at.done || at.resumes != s.Partition.Jobs.resumes) && hasHeld(s.Tx))
}

// hasHeld reports whether any messages or reminders are held back until their key can have turns again.
func hasHeld(tx *store.Tx) bool {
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

func (at release) Step(b *Batch, r *Request) (Progress, Rest) {
	if at.resumes != b.p.Jobs.resumes {
		at = release{resumes: b.p.Jobs.resumes}
	}
	step := b.newStep(r)
	isFree := func(key string) bool {
		c := b.Gate().Judge(key, gate.Turn)
		return c == gate.Open || c.Passes()
	}
	for i, last := range [...]*uint64{&at.absolute, &at.relative} {
		for it := range reminders.Held(b.tx, i == 1, *last) {
			if !step.goesOn() {
				return at, Rest{}
			}
			*last = it.GetId().GetNumber()
			if isFree(it.GetKey()) {
				b.timers.moveReminder(it, it.GetHeldDueMs(), 0)
			}
		}
	}
	for number := range messages.Held(b.tx, at.inbox) {
		if !step.goesOn() {
			return at, Rest{}
		}
		at.inbox = number
		if it := messages.Get(b.tx, number); isFree(it.GetKey()) {
			b.Change(entry.Put(it.Rescheduled(b.nowMs())))
		}
	}
	at.done = true
	return at, Rest{}
}
