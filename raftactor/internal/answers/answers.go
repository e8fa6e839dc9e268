// Package answers keeps the answers of state machines within what other nodes can receive.
package answers

import (
	"fmt"

	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/actors/consensus"
)

const (
	// resultBytesMax is a frame of the remote without room for the envelope.
	resultBytesMax = 4<<20 - 4<<10
	// textRunesKept is what remains of a refusal's message and reason if they are too long.
	textRunesKept = 4096
)

// Unencodable says why a message can't be encoded. Client sessions store this text, so it must never change.
const Unencodable = "can't be encoded: its strings must be UTF-8, and its required fields set"

// ResultLost returns the answer to a command that took effect and whose result can't be delivered.
func ResultLost(why string) *consensus.Failed {
	f := consensus.NewFailed(consensus.CodeUnknownOutcome, "the command took effect, but its result "+why, nil)
	f.Reason = consensus.ReasonResultLost
	return f
}

// ForPeer returns an answer, or a failure in its place if it is too large for another node.
func ForPeer(answer proto.Message) proto.Message {
	switch m := answer.(type) {
	case *consensus.Proposed:
		if size := len(m.GetResult().GetValue()); size > resultBytesMax {
			return ResultLost(tooLarge(size))
		}
	case *consensus.Answer:
		if size := len(m.GetResult().GetValue()); size > resultBytesMax {
			return consensus.NewFailed(consensus.CodeTooLarge, "the answer "+tooLarge(size), nil)
		}
	case *consensus.Failed:
		if len(m.GetMessage())+len(m.GetReason()) > resultBytesMax {
			return &consensus.Failed{Code: m.GetCode(), Message: shorten(m.GetMessage()), Reason: shorten(m.GetReason())}
		}
	}
	return answer
}

func shorten(text string) string { return fmt.Sprintf("%.*s", textRunesKept, text) }

func tooLarge(size int) string {
	return fmt.Sprintf("has %d bytes, and at most %d can be sent to another node", size, resultBytesMax)
}
