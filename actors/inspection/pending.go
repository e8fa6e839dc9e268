package inspection

import "time"

// Place says what a [Pending] is. Calls and deferred requests are listed only if they are asked for.
type Place string

// WorkState says what a [Pending] is waiting for.
type WorkState string

// Pending is an open message, an open activity, a dead letter or a reminder of a key.
type Pending struct {
	// ID stays the same through attempts, retries and splits. That of an activity is the one that its
	// function gets, and its result keeps it.
	ID      string    `json:"id"`
	Place   Place     `json:"place"`
	State   WorkState `json:"state,omitempty"` // a dead letter has none
	Node    uint64    `json:"node,omitempty"`  // that runs the attempt, if the leader knows it
	Key     string    `json:"key"`             // empty for the dead letter that reports a gap after a repair
	Message Payload   `json:"message"`         // only the type is kept of most calls and deferred requests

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

// PendingPage is a page of pending work. It may be empty although others follow.
type PendingPage struct {
	Pending []Pending `json:"pending"`
	Next    string    `json:"next,omitempty" openapi:"Next"` // where the next page begins; empty on the last page
}

// PauseSet is the outcome of pausing or resuming.
type PauseSet struct {
	Changed bool `json:"changed"` // false if it was so already
	Paused  bool `json:"paused"`  // afterwards; a key that is resumed stays paused with its kind
}

// Pause is the pause of a key or of its kind.
type Pause struct {
	Key   string    `json:"key,omitempty"` // empty for the whole kind
	Since time.Time `json:"since"`
	// ForPurge says that a purge has set it, which is still running or was interrupted.
	ForPurge bool `json:"for_purge,omitempty"`
}

// Pauses is a page of the keys that are paused one by one, in the order of their bytes.
type Pauses struct {
	Pauses []Pause `json:"pauses"`
	More   bool    `json:"more"`
}

// Purged says what a purge has done.
type Purged struct {
	// Removed has the number in each place that had any. A call may count in PlaceOutbox and in PlaceCalls.
	Removed map[Place]uint64 `json:"removed"`
	// Unreached has the kinds whose outboxes did not answer or deliver. Their messages may still arrive.
	Unreached []string `json:"unreached"`
	// Locked lists keys that have kept their work because transactions have locked them, up to 10 for each partition.
	Locked []string `json:"locked,omitempty"`
	// On the last page, Paused says that the keys are still paused, because an operator had paused them before.
	Paused bool `json:"paused"`
}
