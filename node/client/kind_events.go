package client

import (
	"context"
	"encoding/json"
	"iter"
	"net/url"
	"time"
)

// CursorNow, as KindEventOptions.After, skips the events that were published before.
const CursorNow = "now"

// KindEvent is an event that a key of a durable kind has published, and that the kind exposes.
type KindEvent struct {
	// Cursor continues after this event, on any node. See KindEventOptions.After.
	Cursor   string          `json:"cursor"`
	Key      string          `json:"key"`
	Sequence uint64          `json:"sequence,string"` // rises with each event of the key, and may have gaps
	Time     time.Time       `json:"time"`
	Type     string          `json:"type"`    // the full protobuf name of the message
	Message  json.RawMessage `json:"message"` // as protobuf JSON
}

func (e *KindEvent) setFrameID(id string) { e.Cursor = id }

// KindEventOptions select the events of a kind.
type KindEventOptions struct {
	// Key selects the events of one key. If it is empty, those of all keys follow.
	Key string
	// After is a cursor or CursorNow. If it is empty, the stream begins with the oldest event that is stored.
	After string
	// Advanced is called with the cursor whenever that moves without an event for the caller, and so first of
	// all for CursorNow. Store it, as you store those of events. Optional.
	Advanced func(cursor string)
	// Interrupted is called when the connection is lost, before the client connects again. Optional.
	Interrupted func(error)
}

// KindEvents returns each event of a key or a kind once, those of a key in their order, until ctx ends. If a node
// stops, is lost or can't confirm that it is up to date, the client continues from its cursor on the next node.
// An error that it can't solve is the last value. CodeCursorLost means that events are missing: follow them from
// CursorNow, and then read the state again.
func (c *Client) KindEvents(ctx context.Context, kind string, o KindEventOptions) iter.Seq2[KindEvent, error] {
	s := subscription{query: url.Values{}, after: o.After, kind: kind, advanced: o.Advanced, interrupted: o.Interrupted}
	if o.Key != "" {
		return follow(ctx, c, Operations.WatchKey(), s, kind, o.Key)
	}
	return follow(ctx, c, Operations.WatchKind(), s, kind)
}
