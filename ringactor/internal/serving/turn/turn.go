package turn

import (
	"fmt"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/ringactor/internal/sorts/items"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/sorts/replies"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/storage/store"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/values/plain"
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
	urgent    bool // see Urge
	reminders []Reminder
	relative  []bool // for each reminder, whether After has set it

	names     []string        // of the reminders that it cancels or replaces
	replaced  map[string]bool // the same names
	renewed   map[string]bool // those of them that only Cron has set, which keeps an overdue time
	sent      []Message
	started   []proto.Message
	published []proto.Message
	// sentWith and startedWith have the options of those that were given any, by their index.
	sentWith, startedWith map[int]*work
	cancelledRuns         []string
	given                 given
	cause                 string
	senderKind            string
	senderKey             string
	fault                 string // why the turn fails, whatever the handler returns

	request  *Request             // nil for a turn of New
	deferred *replies.OpenRequest // nil unless the handler has deferred its answer
	replied  []Answer
	// orphaned says that the handler has deleted the key after deferring its answer.
	orphaned bool

	batch   *Batch       // nil for a turn of New, and once the handler has returned
	tx      *store.Tx    // a fork of the batch's; nil until the handler needs it
	draft   *items.Draft // nil until the handler uses items
	unknown plain.Memory
	ended   bool // the handler has returned
}

// New returns a turn, for tests that call a handler. Its key has no items.
func New(key string, now time.Time) *Turn { return &Turn{key: key, now: now} }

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

// Delete removes the key's state, its items, its reminders and its history. A later request finds the key as if it
// had never been used, unless this turn goes on to put items or set reminders. Its messages and
// activities go on, and its events stay for their time. The requests that it has deferred and that this
// turn doesn't answer are rejected, with the reason "deleted".
func (t *Turn) Delete() {
	t.deleted, t.orphaned = true, t.deferred != nil
	t.CancelReminders()
	t.clearItems()
}

// Deleted reports whether the handler called Delete.
func (t *Turn) Deleted() bool { return t.deleted }

// fail makes the turn fail when the handler returns.
func (t *Turn) fail(format string, args ...any) {
	if t.fault == "" {
		t.fault = fmt.Sprintf(format, args...)
	}
}
