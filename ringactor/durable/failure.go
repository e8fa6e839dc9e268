package durable

import (
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/serving/turn"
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
	//	bad_result     an activity's result or a deferred reply is above 1 MiB, or a result or reply can't be encoded
	//	too_large      the receiver's reply is above 1 MiB, or its turn exceeds a limit, so the call had no effect
	//	crashed        the receiver's handler kept ending its process
	//	blocked        the receiver's handler never returns from the message
	//	dropped        an operator has dropped it; an activity may have had effects
	//	purged         an operator has purged the receiver's work before it answered
	//	lost           a repair or an operator has removed the call or its answer; it may have had effects
	Reason string
	// Text is for people.
	Text string
}

// ProtoReflect makes a Failure a proto.Message. Changing the result doesn't change the Failure.
func (f *Failure) ProtoReflect() protoreflect.Message { return (*turn.Failure)(f).ProtoReflect() }
