package durable

import (
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/serving/turn"
)

// TurnReminder is a reminder that a handler has set.
type TurnReminder struct {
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
func (t *Turn) After(d time.Duration, message proto.Message) { t.inner().After(d, message) }

// At sends a message to this key at a time of the wall clock, or at once if that has passed.
// Otherwise it is like [Turn.After].
func (t *Turn) At(at time.Time, message proto.Message) { t.inner().At(at, message) }

// CancelReminders cancels all reminders of the key that have not been delivered, also those that this turn has set so far.
func (t *Turn) CancelReminders() { t.inner().CancelReminders() }

// Reminders returns the reminders that the handler has set in this turn.
func (t *Turn) Reminders() []TurnReminder {
	return convertAll(t.inner().Reminders(), func(v turn.Reminder) TurnReminder { return TurnReminder(v) })
}

// Remind is [Turn.After] for a reminder with a name, which has 1 to 256 bytes of UTF-8. It replaces
// the key's reminder of that name.
func (t *Turn) Remind(name string, d time.Duration, message proto.Message) {
	t.inner().Remind(name, d, message)
}

// RemindAt is like [Turn.Remind], at a time of the wall clock.
func (t *Turn) RemindAt(name string, at time.Time, message proto.Message) {
	t.inner().RemindAt(name, at, message)
}

// Every is like [Turn.Remind], but the reminder repeats until it is cancelled or replaced. The
// interval is at least a millisecond. If several times have passed, as while the cluster was down,
// the message comes once for all of them. Setting it again starts the interval again, even if it is overdue.
func (t *Turn) Every(name string, interval time.Duration, message proto.Message) {
	t.inner().Every(name, interval, message)
}

// Cron is like [Turn.Every], at the times of a cron expression with five fields, such as
// "30 9 * * MON-FRI" or "@daily". They are in UTC, unless the expression begins with a zone, as in
// "CRON_TZ=Europe/Berlin 30 9 * * *". Unless the minute or the hour has a wildcard, a time that the
// clocks skip comes right after the gap, and a time that they repeat comes only the first time.
//
// Setting it again with the same expression keeps a time that is overdue, which then gets the new
// message. To discard that time, call [Turn.Cancel] first.
func (t *Turn) Cron(name, expression string, message proto.Message) {
	t.inner().Cron(name, expression, message)
}

// Cancel cancels the key's reminder with a name, if it has one.
func (t *Turn) Cancel(name string) { t.inner().Cancel(name) }
