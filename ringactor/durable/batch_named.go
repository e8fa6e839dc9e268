package durable

import (
	"slices"
	"time"
)

const maxReminderName = 256

// repetition returns the reminder that follows one that is delivered, nil if it doesn't repeat.
// Times that have passed are left out.
func (b *batch) repetition(delivered *Reminder) (*Reminder, error) {
	var next *Reminder
	switch id, clock := delivered.GetId(), b.entry.Clock; {
	case delivered.GetEveryMs() > 0:
		late := max(clock.GetElapsedMs()+clock.GetMissedMs()-id.GetDueMs(), 0)
		wait := delivered.GetEveryMs() - late%delivered.GetEveryMs()
		next = b.newReminder(delivered.GetKey(), delivered.GetMessage(), b.entry.TimeMs+wait, true)
	case delivered.GetCron() != "":
		after := clock.GetWallMs()
		if !id.GetRelative() { // as it is after a failure
			after = max(after, id.GetDueMs())
		}
		at, err := nextCron(delivered.GetCron(), time.UnixMilli(after))
		if err != nil {
			return nil, err
		}
		next = b.newReminder(delivered.GetKey(), delivered.GetMessage(), at.UnixMilli(), false)
	default:
		return nil, nil
	}
	next.inherit(delivered)
	return next, nil
}

func (x *Reminder) inherit(from *Reminder) {
	x.Name, x.EveryMs, x.Cron = from.GetName(), from.GetEveryMs(), from.GetCron()
}

// named returns the reminder that a key has under a name, nil if it has none.
func (b *batch) named(key, name string) *Reminder {
	if r := b.addedNames[keyID{key, name}]; r != nil {
		return r
	}
	if r := b.base.namedReminder(key, name); r != nil && !b.removed[r.GetId().GetNumber()] {
		return r
	}
	return nil
}

// cancelNamed removes the reminders of a key that have one of the names.
func (b *batch) cancelNamed(key string, names []string) {
	added := false
	for _, name := range names {
		switch id, r := (keyID{key, name}), b.named(key, name); {
		case b.addedNames[id] != nil:
			delete(b.addedNames, id)
			added = true
		case r != nil:
			b.remove(r.GetId())
		}
	}
	if added {
		b.edits++
		b.entry.Added = slices.DeleteFunc(b.entry.Added, func(r *Reminder) bool {
			return r.GetName() != "" && b.addedNames[keyID{r.GetKey(), r.GetName()}] != r
		})
	}
}

// replacedBy returns the reminders that a turn removes by their names.
func (b *batch) replacedBy(key string, e effect) (replaced []*Reminder) {
	if e.cancelled {
		return nil // they are among all others
	}
	for _, name := range e.names {
		if r := b.named(key, name); r != nil {
			replaced = append(replaced, r)
		}
	}
	return replaced
}
