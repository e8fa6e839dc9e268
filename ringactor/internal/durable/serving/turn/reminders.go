package turn

import (
	"fmt"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/anypb"

	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/internal/pacing/backoff"
	"github.com/hupe1980/rivven-cluster/internal/testhooks/lowered"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/replication/entry"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/messages"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/reminders"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/values/cron"
)

const (
	// maxListedCancels is how many cancelled reminders of a key an entry lists one by one.
	maxListedCancels = 1024
	// maxTimeLead is how far a reminder may move the time of turns ahead of the wall clock.
	maxTimeLead = 10 * time.Second
)

// reminderPause is the backoff before a reminder on which the handler has failed is delivered again.
var reminderPause = backoff.Policy{Min: time.Second, Max: 5 * time.Minute}

// timers adds, replaces and removes reminders, and computes when they repeat. It runs no turns: see [dueReminders].
type timers struct{ *builder }

// unheld returns a reminder with its original due time, which is replaced by a marker while the reminder waits for a
// paused or locked key.
func unheld(r *reminders.Reminder) *reminders.Reminder {
	if r.GetId().GetDueMs() != reminders.HeldMs {
		return r
	}
	due := proto.CloneOf(r)
	due.Id.DueMs, due.HeldDueMs = r.GetHeldDueMs(), 0
	return due
}

func (ts *timers) moveReminder(r *reminders.Reminder, dueMs, heldDueMs int64) {
	moved := proto.CloneOf(r)
	moved.Id.DueMs, moved.HeldDueMs, moved.FirstNumber = dueMs, heldDueMs, r.Origin()
	ts.removeReminders(r.GetId())
	ts.addReminder(moved)
}

func (ts *timers) remindAgain(failed *reminders.Reminder, why *partition.Failed) {
	delay := reminderPause.At(int(failed.GetFailures()))
	again := ts.newReminder(failed.GetKey(), failed.GetMessage(), ts.Entry.TimeMs+delay.Milliseconds(), true)
	again.Failures = failed.GetFailures() + 1
	if isSuspected(why) {
		again.Id.DueMs = messages.SetAsideMs
	}
	ts.inherit(again, failed)
	ts.addReminder(again)
}

// newReminder returns a reminder without a number. atMs is on the clock of Turn.Time.
func (ts *timers) newReminder(key string, message *anypb.Any, atMs int64, relative bool) *reminders.Reminder {
	r := &reminders.Reminder{Id: &reminders.ReminderID{DueMs: atMs}, Key: key, Message: message}
	if clock := ts.Entry.Clock; relative {
		r.Id.DueMs = clock.ElapsedMs + clock.MissedMs + atMs - ts.Entry.TimeMs
		r.Id.Relative, r.ExpectedMs = true, atMs
	}
	return r
}

// encodeReminders returns the reminders that a turn sets. If the turn delivers a repeating reminder, and neither
// cancels nor replaces it, the result includes the next repetition.
func (ts *timers) encodeReminders(turn *Turn, delivered *reminders.Reminder) ([]*reminders.Reminder, error) {
	out := make([]*reminders.Reminder, 0, len(turn.reminders))
	for i, r := range turn.reminders {
		message, err := encodeMessage("a reminder", r.Message)
		if err != nil {
			return nil, err
		}
		added := ts.newReminder(turn.key, message, ceilMilli(r.At), turn.relative[i])
		added.Name, added.EveryMs, added.Cron = r.Name, r.Every.Milliseconds(), r.Cron
		out = append(out, added)
	}
	if delivered.GetName() == "" || turn.cancelled || turn.replaced[delivered.GetName()] {
		return out, nil
	}
	next, err := ts.repetition(delivered)
	if next != nil {
		out = append(out, next)
	}
	return out, err
}

// keepOverdue keeps the time of each overdue cron reminder that a turn sets again with the same expression.
func (ts *timers) keepOverdue(turn *Turn, e *changes) {
	if turn.cancelled || len(turn.renewed) == 0 {
		return
	}
	untouched := map[string]bool{}
	for _, r := range e.added {
		if !turn.renewed[r.GetName()] {
			continue
		}
		old := reminders.Named(ts.tx, turn.key, r.GetName())
		isHeld := old.GetId().GetDueMs() == reminders.HeldMs
		isOverdue := isHeld || old.GetFailures() > 0 || old.GetId().GetDueMs() <= ts.Entry.TimeMs
		switch {
		case old.GetCron() != r.GetCron() || !isOverdue:
		case !isHeld && proto.Equal(old.GetMessage(), r.GetMessage()):
			untouched[r.GetName()] = true // a new id would void a delivery that is on its way
		default:
			r.Id.DueMs, r.Id.Relative = old.GetId().GetDueMs(), old.GetId().GetRelative()
			if isHeld { // the key is having a turn, so the reminder need not wait for it any more
				r.Id.DueMs = old.GetHeldDueMs()
			}
			r.ExpectedMs, r.Failures = old.GetExpectedMs(), old.GetFailures()
			ts.inherit(r, old)
		}
	}
	e.added = slices.DeleteFunc(e.added, func(r *reminders.Reminder) bool { return untouched[r.GetName()] })
	e.names = slices.DeleteFunc(e.names, func(name string) bool { return untouched[name] })
}

// ceilMilli rounds a time up to Unix milliseconds, so that no reminder is early. A time that is
// millions of years away doesn't overflow.
func ceilMilli(t time.Time) int64 {
	const limit = 1 << 50 // seconds
	return min(max(t.Unix(), -limit), limit)*1000 + int64(t.Nanosecond()+999_999)/1_000_000
}

// repetition returns the next occurrence of a delivered reminder, or nil if it doesn't repeat. Times that have passed
// are skipped.
func (ts *timers) repetition(delivered *reminders.Reminder) (*reminders.Reminder, error) {
	var next *reminders.Reminder
	switch id, clock := delivered.GetId(), ts.Entry.Clock; {
	case delivered.GetEveryMs() > 0:
		late := max(clock.GetElapsedMs()+clock.GetMissedMs()-id.GetDueMs(), 0)
		wait := delivered.GetEveryMs() - late%delivered.GetEveryMs()
		next = ts.newReminder(delivered.GetKey(), delivered.GetMessage(), ts.Entry.TimeMs+wait, true)
	case delivered.GetCron() != "":
		after := clock.GetWallMs()
		if !id.GetRelative() { // a cron reminder is only relative when it is retried after a failure
			after = max(after, id.GetDueMs())
		}
		at, err := cron.Next(delivered.GetCron(), time.UnixMilli(after))
		if err != nil {
			return nil, err
		}
		next = ts.newReminder(delivered.GetKey(), delivered.GetMessage(), at.UnixMilli(), false)
	default:
		return nil, nil
	}
	ts.inherit(next, delivered)
	return next, nil
}

// inherit gives a reminder the name and the repetition of the one that it replaces, and lets operators
// go on knowing the reminder under the same id.
func (ts *timers) inherit(r, from *reminders.Reminder) {
	r.Name, r.EveryMs, r.Cron = from.GetName(), from.GetEveryMs(), from.GetCron()
	r.FirstNumber = from.Origin()
}

// isNew reports whether the reminder with this id was added by this batch.
func (ts *timers) isNew(id *reminders.ReminderID) bool {
	return id.GetNumber() > reminders.Last.Get(ts.base.Tx())
}

// earlierReminder returns the reminder with an id if it was set before this batch and still exists, and otherwise nil.
func (ts *timers) earlierReminder(id *reminders.ReminderID) *reminders.Reminder {
	if ts.isNew(id) {
		return nil
	}
	return reminders.Get(ts.tx, id)
}

func (ts *timers) addReminder(r *reminders.Reminder) {
	r.Id.Number = reminders.Last.Get(ts.base.Tx()) + 1
	if n := len(ts.Entry.Added); n > 0 {
		r.Id.Number = ts.Entry.Added[n-1].GetId().GetNumber() + 1
	}
	ts.edited(r.SizeVT())
	ts.Entry.Added = append(ts.Entry.Added, r)
	reminders.Table.Put(ts.tx, r)
}

// removeReminders removes stored reminders. Replicas apply an entry's removals before its additions, so a reminder that
// this batch has added is taken out of the additions instead.
func (ts *timers) removeReminders(ids ...*reminders.ReminderID) {
	var withdrawn []uint64
	for _, id := range ids {
		reminders.Remove(ts.tx, id)
		if ts.isNew(id) {
			ts.edited(0)
			withdrawn = append(withdrawn, id.GetNumber())
		} else {
			ts.edited(entry.RecordBytes)
			ts.Entry.Removed = append(ts.Entry.Removed, id)
		}
	}
	if len(withdrawn) > 0 {
		slices.Sort(withdrawn)
		ts.Entry.Added = slices.DeleteFunc(ts.Entry.Added, func(r *reminders.Reminder) bool {
			_, found := slices.BinarySearch(withdrawn, r.GetId().GetNumber())
			return found
		})
	}
}

// replacedBy returns the reminders that a turn removes: all reminders of its key, or those that it cancels or sets again
// by name.
func (ts *timers) replacedBy(key string, e changes) (ids []*reminders.ReminderID) {
	if e.cancelled {
		return slices.Collect(reminders.OfKey(ts.tx, key, nil))
	}
	for _, name := range e.names {
		if r := reminders.Named(ts.tx, key, name); r != nil {
			ids = append(ids, r.GetId())
		}
	}
	return ids
}

// removeReplaced removes the reminders that a turn cancels or replaces. If a key loses very many, the entry names only
// the key.
func (ts *timers) removeReplaced(key string, e changes) {
	listed := len(ts.Entry.Removed)
	ts.removeReminders(ts.replacedBy(key, e)...)
	if e.cancelled && len(ts.Entry.Removed)-listed > ts.p.Low.Int(lowered.ListedCancels, maxListedCancels) {
		ts.Entry.Removed = ts.Entry.Removed[:listed]
		ts.Entry.Cancelled = append(ts.Entry.Cancelled, key)
	}
}

// checkReminderCount refuses a turn after which the partition would have more reminders than a limit.
func (ts *timers) checkReminderCount(key string, e changes, limit int) error {
	count := reminders.Table.Len(ts.tx) + len(e.added)
	if count > limit {
		count -= len(ts.replacedBy(key, e))
	}
	if count > limit {
		return &partition.Error{Code: partition.CodeBusy, Message: fmt.Sprintf("the partition would have %d reminders, allowed are %d", count, limit)}
	}
	return nil
}
