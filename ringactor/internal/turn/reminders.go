package turn

import (
	"fmt"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/anypb"

	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/internal/backoff"
	"github.com/hupe1980/rivven-cluster/internal/lowered"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/entry"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/messages"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/pauses"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/protocol"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/reminders"
)

const (
	// maxListedCancels is how many cancelled reminders of a key an entry lists one by one.
	maxListedCancels = 1024
	// maxTimeLead is how far a reminder may move the time of turns ahead of the wall clock.
	maxTimeLead = 10 * time.Second
)

// reminderPause follows a reminder on which the handler has failed.
var reminderPause = backoff.Policy{Min: time.Second, Max: 5 * time.Minute}

// remind delivers a reminder. If the handler fails, it is delivered again later: the program may be
// replaced by one that can handle it.
func (b *Batch) remind(r *Request) *protocol.Reply {
	b.expireIfDue(r.Key)
	waiting := b.earlierReminder(r.Reminder)
	if waiting == nil || waiting.GetKey() != r.Key {
		return nil // cancelled, delivered before, or set by an entry that had no effect
	}
	if !b.base.Share.Owns(r.Key) {
		b.removeReminders(r.Reminder)
		return nil
	}
	if pauses.Holds(b.tx, r.Key) {
		b.holdReminder(waiting)
		return nil
	}
	if b.IsLocked(r.Key) || reminders.FirstHeld(b.tx, r.Key) != nil {
		b.holdReminder(waiting)
		b.touch(r.Key)
		return nil
	}
	b.removeReminders(r.Reminder)
	if failed := b.deliverReminder(r, waiting); failed != nil {
		return &protocol.Reply{Failed: failed}
	}
	return nil
}

// deliverReminder runs the turn for a reminder that has been removed.
func (b *Batch) deliverReminder(r *Request, waiting *reminders.Reminder) *partition.Failed {
	r.Message, r.Delivered = waiting.GetMessage(), waiting
	// A handler that compares the time with a deadline in its state must find that it has come,
	// although clocks drift. Without a bound, a periodic reminder would keep a wrong time for ever.
	if at := waiting.GetExpectedMs(); at <= b.Entry.Clock.GetWallMs()+maxTimeLead.Milliseconds() {
		b.Entry.TimeMs = max(b.Entry.TimeMs, at)
	}
	r.Final = false
	_, failed := b.call(r)
	if failed == nil || b.setsAside(r, failed) {
		return nil
	}
	b.remindAgain(waiting, failed)
	return failed
}

func (b *Batch) remindAgain(failed *reminders.Reminder, why *partition.Failed) {
	delay := reminderPause.At(int(failed.GetFailures()))
	again := b.newReminder(failed.GetKey(), failed.GetMessage(), b.Entry.TimeMs+delay.Milliseconds(), true)
	again.Failures = failed.GetFailures() + 1
	if isSuspected(why) {
		again.Id.DueMs = messages.SetAsideMs
	}
	b.inherit(again, failed)
	b.addReminder(again)
}

// setsAside makes a dead letter of a reminder that must never run, and reports whether it has. One that repeats
// ends with that.
func (b *Batch) setsAside(r *Request, failed *partition.Failed) bool {
	if !r.Final || failed.GetCode() != partition.CodePanicked || b.Entry.Clock == nil {
		return false
	}
	return b.refuse(&messages.Pending{Key: r.Key, Message: r.Message, SinceMs: b.Entry.TimeMs}, failed)
}

// newReminder returns a reminder without a number. atMs is on the clock of Turn.Time.
func (b *Batch) newReminder(key string, message *anypb.Any, atMs int64, relative bool) *reminders.Reminder {
	r := &reminders.Reminder{Id: &reminders.ReminderID{DueMs: atMs}, Key: key, Message: message}
	if clock := b.Entry.Clock; relative && clock != nil {
		r.Id.DueMs = clock.ElapsedMs + clock.MissedMs + atMs - b.Entry.TimeMs
		r.Id.Relative, r.ExpectedMs = true, atMs
	}
	return r
}

// encodeReminders returns the reminders of a turn. If it is that of a repeating reminder, which it
// neither cancels nor replaces, the next one is among them.
func (b *Batch) encodeReminders(turn *Turn, delivered *reminders.Reminder) ([]*reminders.Reminder, error) {
	out := make([]*reminders.Reminder, 0, len(turn.reminders))
	for i, r := range turn.reminders {
		message, err := encodeMessage("a reminder", r.Message)
		if err != nil {
			return nil, err
		}
		added := b.newReminder(turn.key, message, ceilMilli(r.At), turn.relative[i])
		added.Name, added.EveryMs, added.Cron = r.Name, r.Every.Milliseconds(), r.Cron
		out = append(out, added)
	}
	if delivered.GetName() == "" || turn.cancelled || turn.replaced[delivered.GetName()] {
		return out, nil
	}
	next, err := b.repetition(delivered)
	if next != nil {
		out = append(out, next)
	}
	return out, err
}

// keepOverdue keeps the time of each overdue cron reminder that a turn sets again with the same expression.
func (b *Batch) keepOverdue(turn *Turn, e *changes) {
	if turn.cancelled || len(turn.renewed) == 0 {
		return
	}
	untouched := map[string]bool{}
	for _, r := range e.added {
		if !turn.renewed[r.GetName()] {
			continue
		}
		old := reminders.Named(b.tx, turn.key, r.GetName())
		isHeld := old.GetId().GetDueMs() == reminders.HeldMs
		isOverdue := isHeld || old.GetFailures() > 0 || old.GetId().GetDueMs() <= b.Entry.TimeMs
		switch {
		case old.GetCron() != r.GetCron() || !isOverdue:
		case !isHeld && proto.Equal(old.GetMessage(), r.GetMessage()):
			untouched[r.GetName()] = true // a new id would void a delivery that is on its way
		default:
			r.Id.DueMs, r.Id.Relative = old.GetId().GetDueMs(), old.GetId().GetRelative()
			if isHeld { // the key has a turn, so nothing holds it any more
				r.Id.DueMs = old.GetHeldDueMs()
			}
			r.ExpectedMs, r.Failures = old.GetExpectedMs(), old.GetFailures()
			b.inherit(r, old)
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

// repetition returns the reminder that follows one that is delivered, nil if it doesn't repeat.
// Times that have passed are left out.
func (b *Batch) repetition(delivered *reminders.Reminder) (*reminders.Reminder, error) {
	var next *reminders.Reminder
	switch id, clock := delivered.GetId(), b.Entry.Clock; {
	case delivered.GetEveryMs() > 0:
		late := max(clock.GetElapsedMs()+clock.GetMissedMs()-id.GetDueMs(), 0)
		wait := delivered.GetEveryMs() - late%delivered.GetEveryMs()
		next = b.newReminder(delivered.GetKey(), delivered.GetMessage(), b.Entry.TimeMs+wait, true)
	case delivered.GetCron() != "":
		after := clock.GetWallMs()
		if !id.GetRelative() { // as it is after a failure
			after = max(after, id.GetDueMs())
		}
		at, err := reminders.NextCron(delivered.GetCron(), time.UnixMilli(after))
		if err != nil {
			return nil, err
		}
		next = b.newReminder(delivered.GetKey(), delivered.GetMessage(), at.UnixMilli(), false)
	default:
		return nil, nil
	}
	b.inherit(next, delivered)
	return next, nil
}

// inherit gives a reminder the name and the repetition of the one that it replaces, and lets operators
// go on knowing the reminder under the same id.
func (b *Batch) inherit(r, from *reminders.Reminder) {
	r.Name, r.EveryMs, r.Cron = from.GetName(), from.GetEveryMs(), from.GetCron()
	if b.hasWork() {
		r.FirstNumber = from.Origin()
	}
}

// isNew reports whether this batch has added a reminder.
func (b *Batch) isNew(id *reminders.ReminderID) bool {
	return id.GetNumber() > reminders.Last.Get(b.base.Tx())
}

// earlierReminder returns a reminder from before this batch, nil if it no longer waits.
func (b *Batch) earlierReminder(id *reminders.ReminderID) *reminders.Reminder {
	if b.isNew(id) {
		return nil
	}
	return reminders.Get(b.tx, id)
}

func (b *Batch) addReminder(r *reminders.Reminder) {
	r.Id.Number = reminders.Last.Get(b.base.Tx()) + 1
	if n := len(b.Entry.Added); n > 0 {
		r.Id.Number = b.Entry.Added[n-1].GetId().GetNumber() + 1
	}
	b.edited(r.SizeVT())
	b.Entry.Added = append(b.Entry.Added, r)
	reminders.Table.Put(b.tx, r)
}

// removeReminders removes reminders that wait. An entry removes before it adds, so one that this batch
// has added is taken out of the entry instead.
func (b *Batch) removeReminders(ids ...*reminders.ReminderID) {
	var withdrawn []uint64
	for _, id := range ids {
		reminders.Remove(b.tx, id)
		if b.isNew(id) {
			b.edited(0)
			withdrawn = append(withdrawn, id.GetNumber())
		} else {
			b.edited(entry.RecordBytes)
			b.Entry.Removed = append(b.Entry.Removed, id)
		}
	}
	if len(withdrawn) > 0 {
		slices.Sort(withdrawn)
		b.Entry.Added = slices.DeleteFunc(b.Entry.Added, func(r *reminders.Reminder) bool {
			_, found := slices.BinarySearch(withdrawn, r.GetId().GetNumber())
			return found
		})
	}
}

// replacedBy returns the reminders that a turn removes: all of its key, or those with its names.
func (b *Batch) replacedBy(key string, e changes) (ids []*reminders.ReminderID) {
	if e.cancelled {
		return slices.Collect(reminders.OfKey(b.tx, key, nil))
	}
	for _, name := range e.names {
		if r := reminders.Named(b.tx, key, name); r != nil {
			ids = append(ids, r.GetId())
		}
	}
	return ids
}

// removeReplaced removes them. Where a key loses very many, the entry names only the key.
func (b *Batch) removeReplaced(key string, e changes) {
	listed := len(b.Entry.Removed)
	b.removeReminders(b.replacedBy(key, e)...)
	if e.cancelled && b.Entry.Clock != nil && len(b.Entry.Removed)-listed > b.p.Low.Int(lowered.ListedCancels, maxListedCancels) {
		b.Entry.Removed = b.Entry.Removed[:listed]
		b.Entry.Cancelled = append(b.Entry.Cancelled, key)
	}
}

// checkReminderCount refuses a turn after which the partition would have more reminders than a limit.
func (b *Batch) checkReminderCount(key string, e changes, limit int) error {
	count := reminders.Table.Len(b.tx) + len(e.added)
	if count > limit {
		count -= len(b.replacedBy(key, e))
	}
	if count > limit {
		return &partition.Error{Code: partition.CodeBusy, Message: fmt.Sprintf("the partition would have %d reminders, allowed are %d", count, limit)}
	}
	return nil
}
