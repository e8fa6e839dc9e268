package durable

import (
	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/serving/turn"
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
// exactly once, and after the earlier messages from this key to that one. Its answer is discarded.
//
// If the receiver refuses it, or the kind doesn't exist, it becomes a dead letter, which operators
// see. After any other error of the receiver it is tried again, and holds up the later messages
// between the two keys. A message has at most 1 MiB, and is encoded when the handler returns. If
// you give the same message to a turn more than once, each use has the value that it had at that call.
func (t *Turn) Send(kind, key string, message proto.Message) { t.inner().Send(kind, key, message) }

// Call is like [Turn.Send], but exactly one message comes back to this key: the receiver's answer,
// which is an *emptypb.Empty if it returned nil, or a *[Failure] in place of the dead letter.
// If this key refuses that message, an operator has to retry a dead letter first.
func (t *Turn) Call(kind, key string, message proto.Message) { t.inner().Call(kind, key, message) }

// Sender returns the key that has sent the message of this turn, or whose answer or failure it is.
// Both results are empty for a request from outside, a reminder and the result of an activity.
func (t *Turn) Sender() (kind, key string) { return t.inner().Sender() }

// Run starts the kind's activity for the type of message, once the turn is committed. The activity
// runs at least once. Exactly one message comes back to this key: its result, which is an
// *emptypb.Empty if it returned nil, or a *[Failure].
func (t *Turn) Run(message proto.Message) { t.inner().Run(message) }

// Publish adds an event to those of the key. Watchers see it once the turn is committed.
func (t *Turn) Publish(event proto.Message) { t.inner().Publish(event) }

// Sent returns the messages that the handler has sent in this turn.
func (t *Turn) Sent() []TurnMessage {
	return convertAll(t.inner().Sent(), func(v turn.Message) TurnMessage { return TurnMessage(v) })
}

// Started returns the messages that the handler has given to [Turn.Run] in this turn.
func (t *Turn) Started() []proto.Message { return t.inner().Started() }

// Published returns the events that the handler has published in this turn.
func (t *Turn) Published() []proto.Message { return t.inner().Published() }
