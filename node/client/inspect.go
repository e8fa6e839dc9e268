package client

import (
	"context"
	"net/url"
	"strconv"

	"github.com/hupe1980/rivven-cluster/actors/inspection"
	"github.com/hupe1980/rivven-cluster/internal/web/adminwire"
	"github.com/hupe1980/rivven-cluster/node/internal/api/operation"
)

// Durable looks into one durable kind. All its reads but Stats need the permission to read states,
// and its changes the role admin.
type Durable struct {
	client *Client
	kind   string
}

// Durable returns the requests about the keys of a durable kind.
func (c *Client) Durable(kind string) Durable { return Durable{c, kind} }

// Payload is a state or a message of an app.
// For its fields, see [inspection.Payload].
type Payload = inspection.Payload

// Keys is a page of the keys that have a state, items or reminders, in the order of their bytes.
// For its fields, see [inspection.Keys].
type Keys = inspection.Keys

// KeySize is a key with the size of its encoded state, and the number of its items.
// For its fields, see [inspection.KeySize].
type KeySize = inspection.KeySize

// Keys returns a page of keys: by default up to 100, and at most 1,000. It is never stale.
func (d Durable) Keys(ctx context.Context, o ListOptions) (*Keys, error) {
	o.Stale = false
	return Invoke(ctx, d.client, Operations.ListKeys(), nil, o.query(), d.kind)
}

// Key describes one actor: its state, items and pending work.
// For its fields, see [inspection.Key].
type Key = inspection.Key

// Key returns what a key has. It fails with CodeNotFound if that is nothing.
func (d Durable) Key(ctx context.Context, key string) (*Key, error) {
	if key == "" {
		return nil, errNoKey()
	}
	return Invoke(ctx, d.client, Operations.GetKey(), nil, nil, d.kind, key)
}

// DeleteKey removes the state, the items, the reminders and the history of a key, without a turn. Its
// messages and activities go on. It fails with CodeNotFound if the key has nothing to remove.
func (d Durable) DeleteKey(ctx context.Context, key string) error {
	if key == "" {
		return errNoKey()
	}
	return errorOf(Invoke(ctx, d.client, Operations.DeleteKey(), nil, nil, d.kind, key))
}

func errNoKey() error { return &Error{Code: CodeInvalid, Message: "the key is empty"} }

// Place says what a [Pending] is.
type Place = inspection.Place

// The places.
const (
	PlaceOutbox      Place = "outbox"       // a message that its receiver has not confirmed
	PlaceInbox       Place = "inbox"        // a message that has arrived, and has not taken effect
	PlaceActivities  Place = "activities"   // an activity without a result
	PlaceDeadLetters Place = "dead_letters" // a message that was refused or has no receiver
	PlaceReminders   Place = "reminders"

	// These two are listed only if a filter names them.
	PlaceCalls    Place = "calls"    // a call of the key that has no answer yet
	PlaceDeferred Place = "deferred" // a request or a call that the key will answer in a later turn
)

// WorkState says what a [Pending] is waiting for.
type WorkState = inspection.WorkState

// The states. A dead letter has none.
const (
	WorkQueued         WorkState = "queued"           // for its turn, for a free slot, or for its receiver
	WorkScheduled      WorkState = "scheduled"        // for the time in Due
	WorkSetAside       WorkState = "set_aside"        // for an operator, because processes kept dying while it ran
	WorkRunning        WorkState = "running"          // an activity has an attempt
	WorkWaitingForRoom WorkState = "waiting_for_room" // the queues have no room for what its turn adds
	WorkPaused         WorkState = "paused"           // until its key is resumed
	WorkUnanswered     WorkState = "unanswered"       // a call or a deferred request
)

// Pending is an open message, an open activity, a dead letter or a reminder of a key.
// For its fields, see [inspection.Pending].
type Pending = inspection.Pending

// KeyAddress is a key of a kind.
// For its fields, see [inspection.KeyAddress].
type KeyAddress = inspection.KeyAddress

// PendingPage is a page of pending work. It may be empty although others follow.
// For its fields, see [inspection.PendingPage].
type PendingPage = inspection.PendingPage

// PendingFilter selects pending work. An empty field selects all.
type PendingFilter struct {
	Key   string
	Place Place
	Type  string // the full name of the message
}

func (f PendingFilter) query() url.Values {
	return valuesOf(map[string]string{"key": f.Key, "place": string(f.Place), "type": f.Type})
}

// valuesOf leaves out the parameters that are empty.
func valuesOf(parameters map[string]string) url.Values {
	query := url.Values{}
	for name, value := range parameters {
		if value != "" {
			query.Set(name, value)
		}
	}
	return query
}

// PendingOptions are the options of [Durable.Pending].
type PendingOptions struct {
	Filter PendingFilter
	Stuck  bool   // only what is
	After  string // Next of the page before
	Limit  int    // default 100, at most 1,000
}

// Pending returns a page of pending work, partition by partition.
func (d Durable) Pending(ctx context.Context, o PendingOptions) (*PendingPage, error) {
	query := o.Filter.query()
	query.Set("stuck", strconv.FormatBool(o.Stuck))
	query.Set("after", o.After)
	query.Set("limit", strconv.Itoa(o.Limit))
	return Invoke(ctx, d.client, Operations.ListPending(), nil, query, d.kind)
}

// Retry makes a [Pending] due at once. A dead letter goes behind the other messages between its keys.
func (d Durable) Retry(ctx context.Context, id string) error {
	_, err := d.resolve(ctx, Operations.RetryPending(), url.Values{"id": {id}})
	return err
}

// Drop removes a [Pending] that is not in the outbox. A key that waits for it receives a Failure.
func (d Durable) Drop(ctx context.Context, id string) error {
	_, err := d.resolve(ctx, Operations.DropPending(), url.Values{"id": {id}})
	return err
}

// RetryStuck retries what is selected and stuck. It returns how many, also with an error.
func (d Durable) RetryStuck(ctx context.Context, f PendingFilter) (int, error) {
	return d.resolve(ctx, Operations.RetryPending(), f.query())
}

// DropStuck drops what is selected and stuck, which includes messages that only wait for
// another one. It returns how many, also with an error.
func (d Durable) DropStuck(ctx context.Context, f PendingFilter) (int, error) {
	return d.resolve(ctx, Operations.DropPending(), f.query())
}

func (d Durable) resolve(ctx context.Context, op operation.Of[none, *adminwire.Resolved], query url.Values) (count int, _ error) {
	if len(query) == 0 {
		query.Set("all", "true")
	}
	for {
		page, err := Invoke(ctx, d.client, op, nil, query, d.kind)
		if count > 0 {
			err = afterEarlierPages(err)
		}
		if err != nil {
			return count, err
		}
		if count += int(page.Count); page.Next == "" {
			return count, nil
		}
		query.Set("after", page.Next)
	}
}

// KindStats has what a kind holds, and what its leaders have done in the last 30 to 65 seconds.
// For its fields, see [inspection.KindStats].
type KindStats = inspection.KindStats

// KindRates are numbers per second.
// For its fields, see [inspection.KindRates].
type KindRates = inspection.KindRates

// KindLatency has percentiles of the time from a request's arrival at the leader to its answer, in
// microseconds. They are up to a quarter too high, and 0 without requests.
// For its fields, see [inspection.KindLatency].
type KindLatency = inspection.KindLatency

// Stats returns the figures of the partitions that answer within three seconds.
func (d Durable) Stats(ctx context.Context) (*KindStats, error) {
	return Invoke(ctx, d.client, Operations.GetKindStats(), nil, nil, d.kind)
}

// HotKeys has up to ten keys with the most turns, the hottest first.
// For its fields, see [inspection.HotKeys].
type HotKeys = inspection.HotKeys

// HotKey is a key with an estimate of its turns.
// For its fields, see [inspection.HotKey].
type HotKey = inspection.HotKey

// HotKeys returns the hottest keys of the time that [KindStats] is about.
func (d Durable) HotKeys(ctx context.Context) (*HotKeys, error) {
	return Invoke(ctx, d.client, Operations.ListHotKeys(), nil, nil, d.kind)
}
