package turn

import (
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/known/anypb"
	"google.golang.org/protobuf/types/known/emptypb"

	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/serving/settings"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/sorts/messages"
)

// Failure is the message that a key receives in place of the answer to [Turn.Call] or the result
// of [Turn.Run]. Nothing else will come for that one.
type Failure struct {
	// Message is what was given to Call or Run. If a kind is deleted after it has accepted a call
	// without a Timeout, it is an empty message of that type.
	Message proto.Message
	// Reason is the one that was given to Refuse, or one of the runtime:
	//
	//	timeout        its Timeout has passed; it may have had effects, and a call may still have them
	//	cancelled      the key has called CancelRun; the activity may have had effects
	//	deleted        the receiver has deferred its answer, and was deleted then
	//	outbox_full    the queues of the receiver's node have stayed full for ten minutes
	//	no_such_kind   the kind doesn't exist; if it was deleted, it may have received the message
	//	attempts       the activity has used up its attempts, which may have had effects
	//	bad_result     a result or an answer can't be encoded, or is too large although its work has taken effect
	//	too_large      the receiver's answer or turn would exceed a limit, so the call had no effect
	//	crashed        the receiver's handler kept ending its process
	//	blocked        the receiver's handler never returns from the message
	//	dropped        an operator has dropped it; an activity may have had effects
	//	purged         an operator has purged the receiver's work before it answered
	//	lost           a repair or an operator has removed the call or its answer; it may have had effects
	Reason string
	// Text is for people.
	Text string
}

// ProtoReflect makes a Failure a proto.Message. Changes of the result have no effect on it.
func (f *Failure) ProtoReflect() protoreflect.Message {
	if f == nil {
		return (*messages.Failure)(nil).ProtoReflect()
	}
	message, _ := consensus.TryPack(f.Message) // without it the failure can still be described
	return (&messages.Failure{Message: message, Reason: f.Reason, Text: f.Text}).ProtoReflect()
}

// failureOf returns the encoded Failure of a message.
func failureOf(message *anypb.Any, reason, text string) *anypb.Any {
	return consensus.Pack(&messages.Failure{Message: message, Reason: reason, Text: text})
}

// refusalOf is failureOf for a call that has had no effect.
func (b *Batch) refusalOf(call *messages.Pending, reason, text string) *anypb.Any {
	return consensus.Pack(&messages.Failure{Message: call.GetMessage(), Reason: reason, Text: text, Refused: b.hasLevelRuns()})
}

// orEmpty returns what a key receives for an answer or a result that may be nil.
func orEmpty(answer *anypb.Any) *anypb.Any {
	if answer == nil {
		return consensus.Pack(&emptypb.Empty{})
	}
	return answer
}

// decode returns a message as the application's code gets it.
func decode(renames settings.Renames, packed *anypb.Any) (proto.Message, error) {
	message, err := consensus.Unpack(renames.Current(packed))
	stored, failed := message.(*messages.Failure)
	if !failed {
		return message, err
	}
	f := &Failure{Reason: stored.GetReason(), Text: stored.GetText()}
	if stored.GetMessage() != nil {
		f.Message, err = consensus.Unpack(renames.Current(stored.GetMessage()))
	}
	return f, err
}
