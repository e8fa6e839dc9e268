package durable

import (
	"fmt"
	"slices"
	"time"

	"google.golang.org/protobuf/types/known/anypb"

	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/internal/lowered"
)

const (
	reminderRetryMin = time.Second
	reminderRetryMax = 5 * time.Minute
	// maxListedCancels is how many cancelled reminders of a key an entry lists one by one.
	maxListedCancels = 1024
	// maxTimeLead is how far a reminder may move the time of turns ahead of the wall clock.
	maxTimeLead = 10 * time.Second
)

// remind delivers a reminder. If the handler fails, it is delivered again later: the program may be
// replaced by one that can handle it.
func (b *batch) remind(r *request) *Reply {
	waiting := b.base.reminder(dueOf(r.reminder))
	if waiting == nil || waiting.GetKey() != r.key || b.removed[r.reminder.GetNumber()] {
		return nil // cancelled, delivered before, or set by an entry that had no effect
	}
	if !b.base.share.Owns(r.key) {
		b.remove(r.reminder)
		return nil
	}
	r.message, r.delivered = waiting.GetMessage(), waiting
	// A handler that compares the time with a deadline in its state must find that it has come,
	// although clocks drift. Without a bound, a periodic reminder would keep a wrong time for ever.
	if at := waiting.GetExpectedMs(); at <= b.entry.Clock.GetWallMs()+maxTimeLead.Milliseconds() {
		b.entry.TimeMs = max(b.entry.TimeMs, at)
	}
	b.remove(r.reminder)
	_, failed := b.call(r)
	if failed == nil {
		return nil
	}
	delay := min(reminderRetryMin<<min(waiting.GetFailures(), 16), reminderRetryMax)
	again := b.newReminder(r.key, r.message, b.entry.TimeMs+delay.Milliseconds(), true)
	again.Failures = waiting.GetFailures() + 1
	again.inherit(waiting)
	b.addReminder(again)
	return &Reply{Failed: failed}
}

// newReminder returns a reminder without a number. atMs is on the clock of Turn.Time.
func (b *batch) newReminder(key string, message *anypb.Any, atMs int64, relative bool) *Reminder {
	r := &Reminder{Id: &ReminderID{DueMs: atMs}, Key: key, Message: message}
	if clock := b.entry.Clock; relative && clock != nil {
		r.Id.DueMs = clock.ElapsedMs + clock.MissedMs + atMs - b.entry.TimeMs
		r.Id.Relative, r.ExpectedMs = true, atMs
	}
	return r
}

func (b *batch) addReminder(r *Reminder) {
	r.Id.Number = b.base.nextReminder + 1
	if n := len(b.entry.Added); n > 0 {
		r.Id.Number = b.entry.Added[n-1].GetId().GetNumber() + 1
	}
	b.edits++
	b.size += r.SizeVT()
	b.entry.Added = append(b.entry.Added, r)
	if r.GetName() != "" {
		if b.addedNames == nil {
			b.addedNames = map[keyID]*Reminder{}
		}
		b.addedNames[keyID{r.GetKey(), r.GetName()}] = r
	}
}

func (b *batch) remove(id *ReminderID) {
	b.edits++
	b.size += recordBytes
	b.removed[id.GetNumber()] = true
	b.entry.Removed = append(b.entry.Removed, id)
}

// encodeReminders returns the reminders of a turn. If it is that of a repeating reminder, which it
// neither cancels nor replaces, the next one is among them.
func (b *batch) encodeReminders(turn *Turn, delivered *Reminder) ([]*Reminder, error) {
	out := make([]*Reminder, 0, len(turn.reminders))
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

// ceilMilli rounds a time up to Unix milliseconds, so that no reminder is early. A time that is
// millions of years away doesn't overflow.
func ceilMilli(t time.Time) int64 {
	const limit = 1 << 50 // seconds
	return min(max(t.Unix(), -limit), limit)*1000 + int64(t.Nanosecond()+999_999)/1_000_000
}

// checkReminderCount refuses a turn after which the partition would have too many reminders.
func (b *batch) checkReminderCount(key string, e effect) error {
	count := b.base.Reminders() - len(b.removed) + len(b.entry.Added) + len(e.added) - len(b.replacedBy(key, e))
	if count > MaxReminders && e.cancelled {
		count -= len(b.earlierReminders(key))
		for _, r := range b.entry.Added {
			if r.GetKey() == key {
				count--
			}
		}
	}
	if count > MaxReminders {
		return &partition.Error{Code: partition.CodeBusy, Message: fmt.Sprintf("the partition would have %d reminders, allowed are %d", count, MaxReminders)}
	}
	return nil
}

// earlierReminders returns the reminders of a key from before this batch that still wait.
func (b *batch) earlierReminders(key string) []*ReminderID {
	return slices.DeleteFunc(slices.Collect(b.base.remindersOfKey(key)), func(id *ReminderID) bool { return b.removed[id.GetNumber()] })
}

func (b *batch) cancelReminders(key string) {
	added := len(b.entry.Added)
	for _, r := range b.entry.Added {
		if r.GetKey() == key {
			delete(b.addedNames, keyID{key, r.GetName()})
		}
	}
	b.entry.Added = slices.DeleteFunc(b.entry.Added, func(r *Reminder) bool { return r.GetKey() == key })
	b.edits += added - len(b.entry.Added)
	listed := len(b.entry.Removed)
	for _, id := range b.earlierReminders(key) {
		b.remove(id)
	}
	if b.entry.Clock != nil && len(b.entry.Removed)-listed > b.around.low.Int(lowered.ListedCancels, maxListedCancels) {
		b.entry.Removed = b.entry.Removed[:listed]
		b.entry.Cancelled = append(b.entry.Cancelled, key)
	}
}
