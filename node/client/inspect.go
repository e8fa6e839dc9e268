package client

import (
	"context"
	"encoding/json"
	"net/http"
	"net/url"
	"strconv"
	"time"
)

// Durable looks into one durable kind. All its reads but Stats need the permission to read states,
// and its changes the role admin.
type Durable struct {
	client *Client
	path   string
}

// Durable returns the requests about the keys of a durable kind.
func (c *Client) Durable(kind string) Durable { return Durable{c, "/v1/kinds/" + segment(kind)} }

// Payload is a state or a message of an app.
type Payload struct {
	Type  string          `json:"type,omitempty"`  // the full protobuf name, if the leader knows it
	Value json.RawMessage `json:"value,omitempty"` // protobuf JSON, if the leader can write that
	// Base64 is the encoding. It is set where Value is absent or lacks a part, such as fields that
	// the leader's program doesn't know.
	Base64 []byte `json:"base64,omitzero"`
}

// Keys is a page of the keys that have a state, items or reminders, in the order of their bytes.
type Keys struct {
	Keys []KeySize `json:"keys"`
	More bool      `json:"more"`
}

// KeySize is a key with the size of its encoded state, and the number of its items.
type KeySize struct {
	Key   string `json:"key"`
	Bytes int    `json:"bytes"`
	Items uint64 `json:"items"`
}

// Keys returns a page of keys: by default up to 100, and at most 1,000. It is never stale.
func (d Durable) Keys(ctx context.Context, o ListOptions) (*Keys, error) {
	o.Stale = false
	return get[Keys](ctx, d.client, d.path+"/keys", o.query())
}

// Key is what a key has.
type Key struct {
	Key         string       `json:"key"`
	Partition   uint32       `json:"partition"`
	State       *Payload     `json:"state,omitempty"` // nil if it has none
	Collections []Collection `json:"collections"`     // of its items, by name
	Pending     []Pending    `json:"pending"`         // the first page of [Durable.Pending] for the key
	Next        string       `json:"next,omitempty"`

	Paused   *Pause       `json:"paused,omitempty"`   // its own pause, or else that of its kind
	Calls    *PendingPage `json:"calls,omitempty"`    // the first page of PlaceCalls, nil if it has none
	Deferred *PendingPage `json:"deferred,omitempty"` // the same for PlaceDeferred
	History  []Turn       `json:"history,omitempty"`  // the first five of [Durable.History]
	Expires  *time.Time   `json:"expires,omitempty"`  // when it is deleted unless it changes
	Lock     *KeyLock     `json:"lock,omitempty"`     // nil unless a transaction has locked it
}

// Key returns what a key has. It fails with CodeNotFound if that is nothing.
func (d Durable) Key(ctx context.Context, key string) (*Key, error) {
	if key == "" {
		return nil, errNoKey()
	}
	return get[Key](ctx, d.client, d.path+"/keys/"+segment(key), nil)
}

// DeleteKey removes the state, the items, the reminders and the history of a key, without a turn. Its
// messages and activities go on. It fails with CodeNotFound if the key has nothing to remove.
func (d Durable) DeleteKey(ctx context.Context, key string) error {
	if key == "" {
		return errNoKey()
	}
	return d.client.do(ctx, call{method: http.MethodDelete, path: d.path + "/keys/" + segment(key), write: true}, nil)
}

func errNoKey() error { return &Error{Code: CodeInvalid, Message: "the key is empty"} }

// Place says what a [Pending] is.
type Place string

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
type WorkState string

// The states. A dead letter has none.
const (
	WorkQueued         WorkState = "queued"           // for its turn, for a free slot, or for its receiver
	WorkScheduled      WorkState = "scheduled"        // for the time in Due
	WorkRunning        WorkState = "running"          // an activity has an attempt
	WorkWaitingForRoom WorkState = "waiting_for_room" // the queues have no room for what its turn adds
	WorkPaused         WorkState = "paused"           // until its key is resumed
	WorkUnanswered     WorkState = "unanswered"       // a call or a deferred request
)

// Pending is an open message, an open activity, a dead letter or a reminder of a key.
type Pending struct {
	// ID stays the same through attempts, retries and splits. That of an activity is the one that its
	// function gets, and its result keeps it.
	ID      string    `json:"id"`
	Place   Place     `json:"place"`
	State   WorkState `json:"state,omitempty"`
	Node    uint64    `json:"node,omitempty"` // that runs the attempt, if the leader knows it
	Key     string    `json:"key"`            // empty for the dead letter that reports a gap after a repair
	Message Payload   `json:"message"`        // only the type is kept of most calls and deferred requests

	From       *KeyAddress `json:"from,omitempty"`        // the sender of a message to the key
	To         *KeyAddress `json:"to,omitempty"`          // the receiver of a message of the key
	Call       bool        `json:"call,omitempty"`        // the sender waits for an answer
	ActivityID string      `json:"activity_id,omitempty"` // of an activity or its result; the same as ID
	RequestID  string      `json:"request_id,omitempty"`  // of a deferred request, if its caller gave it one
	Name       string      `json:"name,omitempty"`        // of a reminder, a call or an activity
	Tenant     string      `json:"tenant,omitempty"`      // of an activity
	EveryMs    int64       `json:"every_ms,omitempty"`    // of a reminder, as the next one
	Cron       string      `json:"cron,omitempty"`

	Since    *time.Time `json:"since,omitempty"`     // the turn that made it; nil for a reminder
	Due      *time.Time `json:"due,omitempty"`       // the next attempt
	Deadline *time.Time `json:"deadline,omitempty"`  // of a call or an activity with a timeout
	WaitsFor string     `json:"waits_for,omitempty"` // an earlier message between the same keys
	// Stuck is true for a dead letter, for what has failed or waits for a message that has, and
	// after a minute in the outbox.
	Stuck    bool   `json:"stuck"`
	Failures int    `json:"failures"`
	Error    string `json:"error,omitempty"` // the last one
}

// KeyAddress is a key of a kind.
type KeyAddress struct {
	Kind string `json:"kind"`
	Key  string `json:"key"`
}

// PendingPage is a page of pending work. It may be empty although others follow.
type PendingPage struct {
	Pending []Pending `json:"pending"`
	Next    string    `json:"next,omitempty"` // for PendingOptions.After; empty on the last page
}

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
	return get[PendingPage](ctx, d.client, d.path+"/pending", query)
}

// Retry makes a [Pending] due at once. A dead letter goes behind the other messages between its keys.
func (d Durable) Retry(ctx context.Context, id string) error {
	_, err := d.resolve(ctx, "retry", url.Values{"id": {id}})
	return err
}

// Drop removes a [Pending] that is not in the outbox. A key that waits for it receives a Failure.
func (d Durable) Drop(ctx context.Context, id string) error {
	_, err := d.resolve(ctx, "drop", url.Values{"id": {id}})
	return err
}

// RetryStuck retries what is selected and stuck. It returns how many, also with an error.
func (d Durable) RetryStuck(ctx context.Context, f PendingFilter) (int, error) {
	return d.resolve(ctx, "retry", f.query())
}

// DropStuck drops what is selected and stuck, which includes messages that only wait for
// another one. It returns how many, also with an error.
func (d Durable) DropStuck(ctx context.Context, f PendingFilter) (int, error) {
	return d.resolve(ctx, "drop", f.query())
}

func (d Durable) resolve(ctx context.Context, action string, query url.Values) (count int, _ error) {
	if len(query) == 0 {
		query.Set("all", "true")
	}
	for {
		page, err := send[struct {
			Count int    `json:"count"`
			Next  string `json:"next"`
		}](ctx, d.client, call{method: http.MethodPost, path: d.path + "/pending/" + action, query: query})
		if err != nil {
			return count, err
		}
		if count += page.Count; page.Next == "" {
			return count, nil
		}
		query.Set("after", page.Next)
	}
}

// KindStats has what a kind holds, and what its leaders have done in the last 30 to 65 seconds.
type KindStats struct {
	Keys       uint64           `json:"keys"`  // that have a state
	Bytes      uint64           `json:"bytes"` // as one replica of each partition counts in budgets
	Items      uint64           `json:"items"` // with cleared ones that are still being removed
	Pending    map[Place]uint64 `json:"pending"`
	PerSecond  KindRates        `json:"per_second"`
	Latency    KindLatency      `json:"latency"`
	Unanswered []uint32         `json:"unanswered"` // partitions that the figures lack
	Paused     KindPaused       `json:"paused"`
}

// KindRates are numbers per second.
type KindRates struct {
	Requests       float64 `json:"requests"`
	FailedRequests float64 `json:"failed_requests"` // among them; refusals count
	Messages       float64 `json:"messages"`        // turns for messages and results of activities
	Reminders      float64 `json:"reminders"`
	Activities     float64 `json:"activities"` // attempts
}

// KindLatency has percentiles of the time from a request's arrival at the leader to its answer, in
// microseconds. They are up to a quarter too high, and 0 without requests.
type KindLatency struct {
	P50 int64 `json:"p50_us"`
	P90 int64 `json:"p90_us"`
	P99 int64 `json:"p99_us"`
}

// Stats returns the figures of the partitions that answer within three seconds.
func (d Durable) Stats(ctx context.Context) (*KindStats, error) {
	return get[KindStats](ctx, d.client, d.path+"/stats", nil)
}

// HotKeys has up to ten keys with the most turns, the hottest first.
type HotKeys struct {
	Keys       []HotKey `json:"keys"`
	Unanswered []uint32 `json:"unanswered"` // partitions whose keys are missing
}

// HotKey is a key with an estimate of its turns.
type HotKey struct {
	Key       string  `json:"key"`
	Partition uint32  `json:"partition"`
	PerSecond float64 `json:"per_second"`
}

// HotKeys returns the hottest keys of the time that [KindStats] is about.
func (d Durable) HotKeys(ctx context.Context) (*HotKeys, error) {
	return get[HotKeys](ctx, d.client, d.path+"/hot-keys", nil)
}
