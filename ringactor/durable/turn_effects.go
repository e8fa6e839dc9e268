package durable

import (
	"fmt"
	"slices"
	"time"
	"unicode/utf8"

	"google.golang.org/protobuf/proto"
)

// TurnMessage is a message that a handler has sent to another key.
type TurnMessage struct {
	Kind    string
	Key     string
	Message proto.Message
	// Call is true if the handler used [Turn.Call].
	Call bool
}

// Send sends a message to a key of a durable kind, once the turn is committed. It takes effect
// exactly once, and behind the earlier messages from this key to that one. Its answer is discarded.
//
// If the receiver refuses it, or the kind doesn't exist, it becomes a dead letter, which operators
// see. After any other error of the receiver it is tried again, and holds up the later messages
// between the two keys. A message has at most 1 MiB, and is encoded when the handler returns.
func (t *Turn) Send(kind, key string, message proto.Message) {
	t.sent = append(t.sent, TurnMessage{Kind: kind, Key: key, Message: message})
}

// Call is like [Turn.Send], but exactly one message comes back to this key: the receiver's answer,
// which is an *emptypb.Empty if it returned nil, or a *[Failure] in place of the dead letter.
// If this key refuses that message, or an outbox is at its hard limit, an operator may have to
// retry a dead letter first.
func (t *Turn) Call(kind, key string, message proto.Message) {
	t.sent = append(t.sent, TurnMessage{Kind: kind, Key: key, Message: message, Call: true})
}

// Sender returns the key that has sent the message of this turn, or whose answer or failure it is.
// Both results are empty for a request from outside, a reminder and the result of an activity.
func (t *Turn) Sender() (kind, key string) { return t.senderKind, t.senderKey }

// Run starts the kind's activity for the type of message, once the turn is committed. The activity
// runs at least once. Exactly one message comes back to this key: its result, which is an
// *emptypb.Empty if it returned nil, or a *[Failure].
func (t *Turn) Run(message proto.Message) { t.started = append(t.started, message) }

// Publish adds an event to those of the key. Watchers see it once the turn is committed.
func (t *Turn) Publish(event proto.Message) { t.published = append(t.published, event) }

// Sent returns the messages that the handler has sent in this turn.
func (t *Turn) Sent() []TurnMessage { return t.sent }

// Started returns the messages that the handler has given to [Turn.Run] in this turn.
func (t *Turn) Started() []proto.Message { return t.started }

// Published returns the events that the handler has published in this turn.
func (t *Turn) Published() []proto.Message { return t.published }

// Remind is [Turn.After] for a reminder with a name, which has 1 to 256 bytes of UTF-8. It replaces
// the key's reminder of that name.
func (t *Turn) Remind(name string, d time.Duration, message proto.Message) {
	t.remindNamed(TurnReminder{Name: name, At: t.now.Add(d), Message: message}, true)
}

// RemindAt is like [Turn.Remind], at a time of the wall clock.
func (t *Turn) RemindAt(name string, at time.Time, message proto.Message) {
	t.remindNamed(TurnReminder{Name: name, At: at, Message: message}, false)
}

// Every is like [Turn.Remind], but the reminder repeats until it is cancelled or replaced. The
// interval is at least a millisecond. If several times have passed, as while the cluster was down,
// the message comes once for all of them.
func (t *Turn) Every(name string, interval time.Duration, message proto.Message) {
	if interval < time.Millisecond {
		t.fail("the reminder %q has the interval %v: want at least 1ms", name, interval)
		return
	}
	t.remindNamed(TurnReminder{Name: name, At: t.now.Add(interval), Message: message, Every: interval}, true)
}

// Cron is like [Turn.Every], at the times of a cron expression with five fields, such as
// "30 9 * * MON-FRI" or "@daily". They are in UTC, unless the expression begins with a zone, as in
// "CRON_TZ=Europe/Berlin 30 9 * * *". Unless the minute or the hour has a wildcard, a time that the
// clocks skip comes right after the gap, and a time that they repeat comes only the first time.
func (t *Turn) Cron(name, expression string, message proto.Message) {
	at, err := nextCron(expression, t.now)
	if err != nil {
		t.fail("the reminder %q: %v", name, err)
		return
	}
	t.remindNamed(TurnReminder{Name: name, At: at, Message: message, Cron: expression}, false)
}

// Cancel cancels the key's reminder with a name, if it has one.
func (t *Turn) Cancel(name string) {
	if name == "" || len(name) > maxReminderName || !utf8.ValidString(name) {
		t.fail("a reminder has the name %.300q: want 1 to %d bytes of UTF-8", name, maxReminderName)
		return
	}
	if !t.replaced[name] {
		if t.replaced == nil {
			t.replaced = map[string]bool{}
		}
		t.replaced[name] = true
		t.names = append(t.names, name)
	} else if i := slices.IndexFunc(t.reminders, func(r TurnReminder) bool { return r.Name == name }); i >= 0 {
		t.reminders, t.relative = slices.Delete(t.reminders, i, i+1), slices.Delete(t.relative, i, i+1)
	}
}

func (t *Turn) remindNamed(r TurnReminder, relative bool) {
	t.Cancel(r.Name)
	t.reminders, t.relative = append(t.reminders, r), append(t.relative, relative)
}

// fail makes the turn fail when the handler returns.
func (t *Turn) fail(format string, args ...any) {
	if t.fault == "" {
		t.fault = fmt.Sprintf(format, args...)
	}
}
