package durable

import (
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/ringactor/internal/collections"
)

// Handler runs one request. state is the encoded state of the key, empty if it has none; next is the new one. After an error nothing changes. The server may call it
// more than once for a request, but only one call takes effect.
type Handler func(t *Turn, state []byte, message proto.Message) (next []byte, answer proto.Message, err error)

// Turn is one call of a handler: the key and the time of the request, and the effects that the handler requests in addition to the new state.
type Turn struct {
	key       string
	now       time.Time
	deleted   bool
	cancelled bool
	reminders []TurnReminder
	relative  []bool // for each reminder, whether After has set it

	names      []string        // of the reminders that it cancels or replaces
	replaced   map[string]bool // the same names
	sent       []TurnMessage
	started    []proto.Message
	published  []proto.Message
	senderKind string
	senderKey  string
	fault      string // why the turn fails, whatever the handler returns

	batch *batch             // nil for a turn of NewTurn, and once the handler has returned
	draft *collections.Draft // nil until the handler uses items
	ended bool               // the handler has returned
}

// TurnReminder is a reminder that a handler has set.
type TurnReminder struct {
	At      time.Time
	Message proto.Message
	// Name is empty for a reminder of After and At. Every or Cron is set if it repeats.
	Name  string
	Every time.Duration
	Cron  string
}

// NewTurn returns a turn, for tests that call a handler. Its key has no items.
func NewTurn(key string, now time.Time) *Turn { return &Turn{key: key, now: now} }

// Key returns the key that the request is for.
func (t *Turn) Key() string { return t.key }

// Time returns the time of the request with a resolution of a millisecond. Use it instead of
// time.Now. It is that of the leader's clock, or that of most replicas if the leader's differs from
// theirs by more than a second.
//
// It never goes back behind a turn that changed something, and stands still while the clocks are
// behind that. The time of a read or a refusal is not stored: the next leader may begin before it
// by as much as their clocks differ.
func (t *Turn) Time() time.Time { return t.now }

// Delete removes the key's state, its items and its reminders. A later request finds the key as if it
// had never been used, unless this turn goes on to put items or set reminders. Its messages and
// activities go on, and its events stay for their time.
func (t *Turn) Delete() {
	t.deleted = true
	t.CancelReminders()
	t.clearItems()
}

// Deleted reports whether the handler called Delete.
func (t *Turn) Deleted() bool { return t.deleted }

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
	t.reminders = append(t.reminders, TurnReminder{At: at, Message: message})
}

// CancelReminders cancels all reminders of the key that have not been delivered, also those that this turn has set so far.
func (t *Turn) CancelReminders() {
	t.cancelled = true
	t.reminders, t.relative = nil, nil
}

// Reminders returns the reminders that the handler has set in this turn.
func (t *Turn) Reminders() []TurnReminder { return t.reminders }
