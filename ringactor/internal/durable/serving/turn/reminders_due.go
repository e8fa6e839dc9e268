package turn

import (
	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/serving/gate"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/messages"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/reminders"
)

// dueReminders gives reminders their turns when their time has come. A reminder is removed by the entry that contains
// its turn, so it takes effect once. If its key is paused or locked, it is held until the key is free.
type dueReminders struct {
	*builder
	timers  *timers
	path    *path
	inbox   *inbox
	waiters *waiters
	report  *report
}

// remind gives a due reminder its turn, unless it no longer exists or has to wait for its key.
func (dr *dueReminders) remind(r *Request) {
	switch stored := dr.timers.earlierReminder(r.Reminder); {
	case stored == nil || stored.GetKey() != r.Key: // cancelled, delivered before, or set by an entry that had no effect
	case reminders.FirstHeld(dr.tx, r.Key) != nil && dr.base.Share.Owns(r.Key): // it must not overtake held reminders
		dr.holdReminder(stored)
	default:
		dr.offer(stored, r.Refusal)
	}
}

// offer delivers a reminder, or holds it back if its key can't have a turn now. It also accepts a reminder that is already held.
func (dr *dueReminders) offer(stored *reminders.Reminder, refusal *partition.Failed) {
	turn := &Request{Key: stored.GetKey(), Message: stored.GetMessage(), Delivered: unheld(stored), Refusal: refusal}
	edits := dr.edits
	v := dr.path.enter(turn, gate.Turn)
	if dr.edits != edits && reminders.Get(dr.tx, stored.GetId()) == nil {
		return // the key has just expired, which has removed the reminder
	}
	switch v.Condition {
	case gate.Moved:
		dr.timers.removeReminders(stored.GetId())
	case gate.Paused, gate.Locked, gate.CatchingUp:
		dr.holdReminder(stored)
	case gate.Unserved, gate.AppPaused: // the reminder stays due for whichever leader can run it
	default:
		dr.timers.removeReminders(stored.GetId())
		dr.deliverReminder(turn, v)
	}
}

// deliverReminder runs the turn for a reminder that has been removed. If the handler fails, it is delivered
// again later: the program may be replaced by one that can handle it.
func (dr *dueReminders) deliverReminder(r *Request, v Verdict) {
	// Move the turn's time forward to the time for which the reminder was set. A handler that compares the time with a
	// deadline in its state must find that it has come, although clocks drift. Without maxTimeLead, a periodic reminder
	// would keep a wrong time for ever.
	if at := r.Delivered.GetExpectedMs(); at <= dr.Entry.Clock.GetWallMs()+maxTimeLead.Milliseconds() {
		dr.Entry.TimeMs = max(dr.Entry.TimeMs, at)
	}
	res := dr.path.call(r, v)
	// A reminder that keeps crashing or blocking the process becomes a dead letter, and then no longer repeats.
	isSetAside := res.final && res.failed.GetCode() == partition.CodePanicked
	res.final = isSetAside && dr.inbox.refuse(&messages.Pending{Key: r.Key, Message: r.Message, SinceMs: dr.Entry.TimeMs}, res.failed)
	if res.failed != nil && !res.final {
		dr.timers.remindAgain(r.Delivered, res.failed)
	}
	dr.report.Handled = append(dr.report.Handled, res.of(r))
}

// holdReminder takes a due reminder off the clock, and makes it wait until its key can have turns again.
func (dr *dueReminders) holdReminder(r *reminders.Reminder) {
	if dueMs := r.GetId().GetDueMs(); dueMs != reminders.HeldMs {
		dr.timers.moveReminder(r, reminders.HeldMs, dueMs)
	}
	dr.waiters.touch(r.GetKey())
}
