package inspection

import (
	"encoding/json"
	"time"
)

// Payload is a state or a message of an app. In an export it has either Value or Base64.
type Payload struct {
	Type  string          `json:"type,omitempty"`  // the full protobuf name, if the leader knows it
	Value json.RawMessage `json:"value,omitempty"` // protobuf JSON, if the leader can write that
	// Base64 is the encoding. It is set where Value is absent or lacks a part, such as fields that
	// the leader's program doesn't know.
	Base64 []byte `json:"base64,omitzero"`
}

// KeyAddress is a key of a kind.
type KeyAddress struct {
	Kind string `json:"kind"`
	Key  string `json:"key"`
}

// Keys is a page of the keys that have a state, items or reminders, in the order of their bytes.
type Keys struct {
	Keys []KeySize `json:"keys"`
	More bool      `json:"more"`
}

// KeySize is a key with the size of its encoded state, and the number of its items.
type KeySize struct {
	Key   string `json:"key"`
	Bytes int    `json:"bytes"` // of the encoded state
	Items uint64 `json:"items"`
}

// Key describes one actor: its state, items and pending work.
type Key struct {
	Key         string       `json:"key"`
	Partition   uint32       `json:"partition"`
	State       *Payload     `json:"state,omitempty"` // nil if it has none
	Collections []Collection `json:"collections"`     // of its items, by name
	Pending     []Pending    `json:"pending"`         // the first page of what is pending
	Next        string       `json:"next,omitempty" openapi:"Next"`

	Paused   *Pause       `json:"paused,omitempty"`   // its own pause, or else that of its kind
	Calls    *PendingPage `json:"calls,omitempty"`    // the first page of its open calls, nil if it has none
	Deferred *PendingPage `json:"deferred,omitempty"` // the same for the requests that it has deferred
	History  []Turn       `json:"history,omitempty"`  // its last five turns, the newest first
	Expires  *time.Time   `json:"expires,omitempty"`  // when it is deleted unless it changes
	Lock     *KeyLock     `json:"lock,omitempty"`     // nil unless a transaction has locked it
}

// KeyLock says that a key has run its turn of a transaction, and waits for the decision.
type KeyLock struct {
	Key         string    `json:"key"`
	Transaction string    `json:"transaction"`
	Since       time.Time `json:"since"`
	// InDoubt says that the decision is lost, and that an operator must make it at this key.
	InDoubt bool `json:"in_doubt"`
	// Members are the keys of the transaction that this one knows, in the order of their locks, and WaitsFor is the one
	// after it. Their Key is empty if the token may not read the states of their kind.
	Members  []LockMember `json:"members"`
	WaitsFor LockMember   `json:"waits_for"`
	// State is what a commit stores, and Deletes says that it removes the state. Without either the state stays as it is.
	State   *Payload `json:"state,omitempty"`
	Deletes bool     `json:"deletes,omitempty"`
}

// LockMember is a key of a transaction. Unlike a KeyAddress, its JSON leaves out a key that is concealed.
type LockMember struct {
	Kind string `json:"kind"`
	Key  string `json:"key,omitempty"` // absent if the token may not read the states of that kind
}

// KeyLocks is a page of locked keys, in the order of their bytes.
type KeyLocks struct {
	Locks      []KeyLock `json:"locks"`
	More       bool      `json:"more"`
	Unanswered []uint32  `json:"unanswered" openapi:"Unanswered"` // partitions whose keys are missing
}

// Collection describes the items that a key has under one name.
type Collection struct {
	Name     string `json:"name"`
	Type     string `json:"type"`     // the full protobuf name of the values
	Numbered bool   `json:"numbered"` // the names of the items are numbers, not strings
	Count    uint64 `json:"count"`
	Bytes    uint64 `json:"bytes"` // of their names and encoded values
}

// Item is a value in a collection. Value and Base64 are those of a [Payload].
type Item struct {
	Name   string          `json:"name"`            // a number is decimal
	Value  json.RawMessage `json:"value,omitempty"` // protobuf JSON
	Base64 []byte          `json:"base64,omitzero"`
}

// Items is a page of a collection, in the order of the names.
type Items struct {
	Collection Collection `json:"collection"`
	Items      []Item     `json:"items"`
	More       bool       `json:"more"`
}

// History is a page of the last turns of a key, the newest first.
type History struct {
	Turns []Turn `json:"turns"`
	More  bool   `json:"more"`
	// KeptTurns and KeptMs say how many turns the kind keeps of each key, and for how long (ringactor.History).
	// KeptTurns is 0 if it keeps none.
	KeptTurns int   `json:"kept_turns"`
	KeptMs    int64 `json:"kept_ms"`
}

// Turn is a turn that has changed something. A message or an answer above 4 KiB has only its type.
type Turn struct {
	Number uint64    `json:"number"` // rises by one with each turn that is kept
	Time   time.Time `json:"time"`
	// Trigger is "request", "message", "call", "activity", "reminder" or "transaction". The answer to a call is a message.
	Trigger string      `json:"trigger" jsonschema:"enum=request,enum=message,enum=call,enum=activity,enum=reminder,enum=transaction"`
	From    *KeyAddress `json:"from,omitempty"` // of a message or a call
	Name    string      `json:"name,omitempty"` // of the reminder, or of the call or activity that has ended
	Message Payload     `json:"message"`

	Answer       *Payload `json:"answer,omitempty"`   // to a request or a call
	Deferred     bool     `json:"deferred,omitempty"` // a later turn answers
	ChangedState bool     `json:"changed_state"`
	ChangedItems bool     `json:"changed_items"`
	Effects      []Effect `json:"effects"`      // the first 16 of what the turn has asked for
	EffectCount  int      `json:"effect_count"` // all
}

// Effect is something that a turn has asked for.
type Effect struct {
	Action string      `json:"action" jsonschema:"enum=send,enum=call,enum=run,enum=reply,enum=remind,enum=publish"` // "send", "call", "run", "reply", "remind" or "publish"
	Type   string      `json:"type,omitempty"`                                                                       // of its message
	To     *KeyAddress `json:"to,omitempty"`
	Name   string      `json:"name,omitempty"`
}
