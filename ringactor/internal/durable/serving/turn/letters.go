package turn

import (
	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/messages"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/protocol"
)

// letter is a dead letter that a turn adds for its own key, as a record that outlasts the key.
type letter struct {
	message      proto.Message
	reason, text string
}

// CanLeaveDeadLetter reports whether a turn may call [LeaveDeadLetter]. A step of a transaction may not, because its
// prepared changes can't store a dead letter.
func CanLeaveDeadLetter(t *Turn) bool { return !t.request.IsStep }

// LeaveDeadLetter adds a dead letter, as if the key had sent itself a message and had refused it. The turn fails if
// the dead letters have no room.
func LeaveDeadLetter(t *Turn, message proto.Message, reason, text string) {
	t.letters = append(t.letters, letter{message, reason, text})
}

func (iv *invoker) encodeLetters(turn *Turn, e *changes) error {
	for _, l := range turn.letters {
		if !messages.HasRoom(iv.tx, messages.DeadLetters) {
			return protocol.Failedf(partition.CodeBusy, "the dead letters have no room, so the turn had no effect: retry or drop some").AsError()
		}
		message, err := encodeMessage("a dead letter", l.message)
		if err != nil {
			return err
		}
		e.dead = append(e.dead, &messages.Pending{
			Place: messages.DeadLetters, Key: turn.key, OtherKind: iv.p.Group.Kind, OtherKey: turn.key, SinceMs: iv.Entry.TimeMs,
			Message: message, Error: protocol.Encodable(l.reason+": "+l.text, maxErrorText),
		})
	}
	return nil
}
