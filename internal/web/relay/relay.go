// Package relay has what the clients of ringactor.Via and the nodes exchange over HTTP. Unlike on the routes for JSON,
// messages and states keep their stored encoding, so two versions of an app understand each other as two nodes would.
//
// The names of fields, routes and reasons are a format, whose version is that of the path. Both sides ignore unknown fields.
package relay

import (
	"context"
	"encoding/json"
	"fmt"
	"time"

	"github.com/hupe1980/rivven-cluster/internal/text/jsonsplit"
)

// Client sends a request to one node after the other. Its errors are of type *[Failure].
type Client interface {
	Relay(ctx context.Context, r Request) (*Answer, error)
}

// Route is the last segment of /v1/kinds/{kind}/relay/{route}. Each needs another permission.
type Route string

// The routes.
const (
	Calls  Route = "calls"
	States Route = "states"
	Events Route = "events"
)

const (
	// Segment comes between the kind and the route.
	Segment = "relay"
	// Waits is the query parameter of a request that is expected to wait for long. Nodes count those separately.
	Waits = "waits"
	// CodeHeader repeats the code of an error, on all routes of a node. It tells the node's errors from a proxy's.
	CodeHeader = "Rivven-Code"
	// MaxSteps is the limit of any transaction.
	MaxSteps = 16
)

// Request has exactly one of Call, Query, Scan, Lookup and Watch.
type Request struct {
	Kind string `json:"-"`
	// WaitMs is for how long the node may try.
	WaitMs int64 `json:"wait_ms"`

	Call   *Call   `json:"call,omitempty"`
	Query  *Query  `json:"query,omitempty"`
	Scan   *Scan   `json:"scan,omitempty"`
	Lookup *Lookup `json:"lookup,omitempty"`
	Watch  *Watch  `json:"watch,omitempty"`
}

// Route returns where the request belongs.
func (r Request) Route() Route {
	switch {
	case r.Call != nil:
		return Calls
	case r.Watch != nil:
		return Events
	}
	return States
}

// MayChange reports whether the request can have an effect.
func (r Request) MayChange() bool { return r.Call != nil && !r.Call.IsRead }

// Call is a request to one key, or a transaction.
type Call struct {
	Steps         Steps  `json:"steps"`
	IsTransaction bool   `json:"transaction,omitempty"`
	ID            []byte `json:"id,omitempty"`
	// IsRead says that a lost attempt does no harm.
	IsRead bool `json:"-"`
	// NeedsID asks the client to choose an id.
	NeedsID bool `json:"-"`
	// IsOnlyAttempt says that the client has chosen the id, and that no earlier attempt can take effect.
	IsOnlyAttempt bool `json:"only_attempt,omitempty"`
	// AgeMs is for how long the kind must have kept the id, if an earlier attempt has taken effect.
	AgeMs int64 `json:"age_ms,omitempty"`
}

// Message is an encoded message with the full name of its type.
type Message struct {
	Type  string `json:"type,omitempty"`
	Value []byte `json:"value,omitempty"`
	// Writer says which fields the sender's type has, if the message is a plain Go value.
	Writer string `json:"writer,omitempty"`
}

// Step is a message to a key.
type Step struct {
	Kind string `json:"kind"`
	Key  string `json:"key"`
	Message
}

// Steps are in the caller's order.
type Steps []Step

// UnmarshalJSON counts the steps before it decodes them.
func (s *Steps) UnmarshalJSON(text []byte) error {
	count := 0
	for range jsonsplit.Elements(text) {
		count++
	}
	if count > MaxSteps {
		return fmt.Errorf("it has %d steps, allowed are %d", count, MaxSteps)
	}
	return json.Unmarshal(text, (*[]Step)(s))
}

// Query asks for an IndexPage of the whole kind.
type Query struct {
	// Encoded is a QueryIndex, as a partition takes it.
	Encoded []byte `json:"encoded"`
	// Counts says that it may take long, and can't be continued.
	Counts bool `json:"-"`
}

// Scan asks for a KeyPage of the whole kind.
type Scan struct {
	Prefix []byte `json:"prefix"`
	After  []byte `json:"after"`
	Bytes  uint32 `json:"bytes"`
}

// Lookup asks for the key that has a value in a unique index.
type Lookup struct {
	Index        string `json:"index"`
	Value        string `json:"value"`
	Version      uint32 `json:"version"`
	StateVersion uint32 `json:"state_version"`
}

// Watch waits for the next exposed events.
type Watch struct {
	Key     []byte `json:"key,omitempty"`
	AllKeys bool   `json:"all_keys,omitempty"`
	After   string `json:"after,omitempty"`
	// Type, unless it is empty, names events that must be exposed.
	Type string `json:"type,omitempty"`
	// OnlyCursor asks for the position after all events instead.
	OnlyCursor bool `json:"only_cursor,omitempty"`
}

// Answer has the Message for a call, a query or a scan, the Owner for a lookup, and the rest for a watch.
type Answer struct {
	Message
	Owner  string  `json:"owner,omitempty"`
	Events []Event `json:"events,omitempty"`
	Cursor string  `json:"cursor,omitempty"`
}

// Event is an exposed event with the cursor after it.
type Event struct {
	Key      string    `json:"key"`
	Sequence uint64    `json:"sequence,string"`
	Time     time.Time `json:"time"`
	Cursor   string    `json:"cursor"`
	Message
}

// The reasons that these routes add to those of kinds.
const (
	// ReasonNoKind and ReasonNotExposed come with the code not_found, and are only about the node that was asked.
	ReasonNoKind     = "kind_not_served"
	ReasonNotExposed = "not_exposed"
	// ReasonDeferred comes with an unknown outcome. The key has stored the request, and not answered it yet.
	ReasonDeferred = "deferred"
	// ReasonTooOld comes with an unknown outcome. The kind may have forgotten the id, so the node has not repeated the call.
	ReasonTooOld = "id_too_old"
	// ReasonDeadline is that of package partition.
	ReasonDeadline = "deadline_exceeded"
)

// Failure is the outcome of all attempts together.
type Failure struct {
	// Code is a code of the admin API.
	Code, Reason string
	Cause        error
	// Reply is the JSON of a [Message] if the request id was reused: the answer to the first request.
	Reply []byte
}

func (f *Failure) Error() string { return f.Cause.Error() }

// Unwrap returns the error of the client.
func (f *Failure) Unwrap() error { return f.Cause }
