package client

import (
	"context"
	"net/url"
	"strconv"
	"time"
)

// History is a page of the last turns of a key, the newest first.
type History struct {
	Turns []Turn `json:"turns"`
	More  bool   `json:"more"`
	// KeptTurns and KeptMs are the kind's option ringactor.History. KeptTurns is 0 if it keeps none.
	KeptTurns int   `json:"kept_turns"`
	KeptMs    int64 `json:"kept_ms"`
}

// Turn is a turn that has changed something. A message or an answer above 4 KiB has only its type.
type Turn struct {
	Number uint64    `json:"number"` // rises by one with each turn that is kept
	Time   time.Time `json:"time"`
	// Trigger is "request", "message", "call", "activity", "reminder" or "transaction". The answer to a call is a message.
	Trigger string      `json:"trigger"`
	From    *KeyAddress `json:"from,omitempty"` // of a message or a call
	Name    string      `json:"name,omitempty"` // of the reminder, or of the call or activity that has ended
	Message Payload     `json:"message"`

	Answer       *Payload `json:"answer,omitempty"`   // to a request or a call
	Deferred     bool     `json:"deferred,omitempty"` // a later turn answers
	ChangedState bool     `json:"changed_state"`
	ChangedItems bool     `json:"changed_items"`
	Effects      []Effect `json:"effects"`      // the first 16
	EffectCount  int      `json:"effect_count"` // all
}

// Effect is something that a turn has asked for.
type Effect struct {
	Action string      `json:"action"`         // "send", "call", "run", "reply", "remind" or "publish"
	Type   string      `json:"type,omitempty"` // of its message
	To     *KeyAddress `json:"to,omitempty"`
	Name   string      `json:"name,omitempty"`
}

// HistoryOptions are the options of [Durable.History].
type HistoryOptions struct {
	Before uint64 // only turns with lower numbers; 0 begins with the newest
	Limit  int    // default 100
}

// History returns a page of the last turns of a key.
func (d Durable) History(ctx context.Context, key string, o HistoryOptions) (*History, error) {
	if key == "" {
		return nil, errNoKey()
	}
	query := url.Values{"before": {strconv.FormatUint(o.Before, 10)}, "limit": {strconv.Itoa(o.Limit)}}
	return get[History](ctx, d.client, d.path+"/keys/"+segment(key)+"/history", query)
}
