package turn

import (
	"slices"
	"time"
	"unicode/utf8"

	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/ringactor/internal/sorts/reminders"
)

// Reminder is a reminder that a handler has set.
type Reminder struct {
	At      time.Time
	Message proto.Message
	// Name is empty for a reminder of After and At. Every or Cron is set if it repeats.
	Name  string
	Every time.Duration
	Cron  string
}

// After sends a message to this key after d. The reminder is part of the state: it survives every restart and takes effect once. If the handler returns an error for it or panics, the message is
// sent again after a second, then after two, and so on up to five minutes.
//
// The delay is elapsed time, so setting a clock doesn't change it. Time during which the cluster
// was down counts. A message has at most 1 MiB, and is encoded when the handler returns.
func (t *Turn) After(d time.Duration, message proto.Message) { t.remind(t.now.Add(d), message, true) }

// At sends a message to this key at a time of the wall clock, or at once if that has passed.
// Otherwise it is like [Turn.After].
func (t *Turn) At(at time.Time, message proto.Message) { t.remind(at, message, false) }

func (t *Turn) remind(at time.Time, message proto.Message, relative bool) {
	t.relative = append(t.relative, relative)
	t.reminders = append(t.reminders, Reminder{At: at, Message: t.given.add(message)})
}

// CancelReminders cancels all reminders of the key that have not been delivered, also those that this turn has set so far.
func (t *Turn) CancelReminders() {
	t.cancelled = true
	t.reminders, t.relative = nil, nil
}

// Reminders returns the reminders that the handler has set in this turn.
func (t *Turn) Reminders() []Reminder {
	t.settle()
	return t.reminders
}

// Remind is [Turn.After] for a reminder with a name, which has 1 to 256 bytes of UTF-8. It replaces
// the key's reminder of that name.
func (t *Turn) Remind(name string, d time.Duration, message proto.Message) {
	t.remindNamed(Reminder{Name: name, At: t.now.Add(d), Message: message}, true)
}

// RemindAt is like [Turn.Remind], at a time of the wall clock.
func (t *Turn) RemindAt(name string, at time.Time, message proto.Message) {
	t.remindNamed(Reminder{Name: name, At: at, Message: message}, false)
}

// Every is like [Turn.Remind], but the reminder repeats until it is cancelled or replaced. The
// interval is at least a millisecond. If several times have passed, as while the cluster was down,
// the message comes once for all of them. Setting it again starts the interval again, even if it is overdue.
func (t *Turn) Every(name string, interval time.Duration, message proto.Message) {
	if interval < time.Millisecond {
		t.fail("the reminder %q has the interval %v: want at least 1ms", name, interval)
		return
	}
	t.remindNamed(Reminder{Name: name, At: t.now.Add(interval), Message: message, Every: interval}, true)
}

// Cron is like [Turn.Every], at the times of a cron expression with five fields, such as
// "30 9 * * MON-FRI" or "@daily". They are in UTC, unless the expression begins with a zone, as in
// "CRON_TZ=Europe/Berlin 30 9 * * *". Unless the minute or the hour has a wildcard, a time that the
// clocks skip comes right after the gap, and a time that they repeat comes only the first time.
//
// Setting it again with the same expression keeps a time that is overdue, which then gets the new
// message. To discard that time, call [Turn.Cancel] first.
func (t *Turn) Cron(name, expression string, message proto.Message) {
	at, err := reminders.NextCron(expression, t.now)
	if err != nil {
		t.fail("the reminder %q: %v", name, err)
		return
	}
	renews := !t.replaced[name] || t.renewed[name]
	t.remindNamed(Reminder{Name: name, At: at, Message: message, Cron: expression}, false)
	if t.renewed == nil {
		t.renewed = map[string]bool{}
	}
	t.renewed[name] = renews
}

// Cancel cancels the key's reminder with a name, if it has one.
func (t *Turn) Cancel(name string) {
	if name == "" || len(name) > reminders.MaxName || !utf8.ValidString(name) {
		t.fail("a reminder has the name %.300q: want 1 to %d bytes of UTF-8", name, reminders.MaxName)
		return
	}
	delete(t.renewed, name)
	if !t.replaced[name] {
		if t.replaced == nil {
			t.replaced = map[string]bool{}
		}
		t.replaced[name] = true
		t.names = append(t.names, name)
	} else if i := slices.IndexFunc(t.reminders, func(r Reminder) bool { return r.Name == name }); i >= 0 {
		t.reminders, t.relative = slices.Delete(t.reminders, i, i+1), slices.Delete(t.relative, i, i+1)
	}
}

func (t *Turn) remindNamed(r Reminder, relative bool) {
	t.Cancel(r.Name)
	r.Message = t.given.add(r.Message)
	t.reminders, t.relative = append(t.reminders, r), append(t.relative, relative)
}

// IsForReminder reports whether a turn delivers a reminder.
func IsForReminder(t *Turn) bool { return t.request.Delivered != nil }

// DueTimeOf returns the time, in UTC, of the named reminder that a turn delivers or that its key had before the
// turn. A cron reminder that has failed no longer knows its time, so it gives the last one that has passed.
func DueTimeOf(t *Turn, name string) (due time.Time, isSet bool) {
	r := t.request.Delivered
	if r.GetName() != name {
		r = reminders.Named(t.batch.tx, t.key, name)
	}
	switch {
	case r == nil:
		return due, false
	case r.GetCron() != "" && r.GetFailures() > 0:
		return reminders.LastCron(r.GetCron(), time.Unix(0, 0), t.now), true
	}
	return time.UnixMilli(reminders.WallMs(r)).UTC(), true
}
