package protocol

import (
	"fmt"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/anypb"

	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/keymap"
)

// Limits of a request, in bytes. All replicas must use the same values.
const (
	MaxKey = 1 << 10
	// MaxState is the largest encoded state of a key, MaxMessage the largest request, answer or reminder.
	MaxState   = 1 << 20
	MaxMessage = 1 << 20
	// MaxRequestID is the maximum length of a request id.
	MaxRequestID = 64
	// MaxRuntimeMessage is like MaxMessage for the runtime's requests, which may wrap the messages of apps.
	MaxRuntimeMessage = 2 * MaxMessage
)

// IsOfRuntime reports whether a request is one that the runtime sends to a partition itself, and not to a key.
func IsOfRuntime(key string, message *anypb.Any) bool {
	return key == "" && strings.HasPrefix(string(message.MessageName()), "rivven.effects.")
}

// IsQuery reports whether a request of the runtime reads a page of an index or of a scan.
func IsQuery(message *anypb.Any) bool {
	name := message.MessageName()
	return name == "rivven.effects.v1.QueryIndex" || name == "rivven.effects.v1.ReadKeys"
}

// MaxSizeOf returns how many bytes a request's message may have. The runtime's own messages may be larger than an app's.
func MaxSizeOf(key string, message *anypb.Any) int {
	if IsOfRuntime(key, message) || IsReport(message) || IsForKey(message) {
		return MaxRuntimeMessage
	}
	return MaxMessage
}

// TooLong returns the failure for a request whose key, message or id exceeds its size limit.
func TooLong(q *Request) *partition.Failed {
	return &partition.Failed{Code: partition.CodeTooLarge, Message: fmt.Sprintf("the key has %d bytes, the message %d and the id %d, allowed are 1 to %d, %d and %d%s",
		len(q.GetKey()), len(q.GetMessage().GetValue()), len(q.GetId()), MaxKey, MaxMessage, MaxRequestID, Base64Hint(q.GetMessage().GetValue()))}
}

// ToPartition is a request of the runtime to a partition of a durable kind. Send it to the PID of any key of the kind.
// The answer is the reply of the partition's server, or a partition.Failed. Local message.
type ToPartition struct {
	// Kind is the sender's view of the kind. The request fails if the kind has been replaced since. It fails with
	// keymap.ReasonSplit if the partition owns other keys than the sender assumes.
	Kind      keymap.Kind
	Partition uint32
	// Request is nil to ask the router only which partitions the kind has. The answer then is a *keymap.Kind.
	Request proto.Message
	// Timeout is the time within which the answer comes, 0 for the default.
	Timeout time.Duration
	// OfOrdinary says that the kind has ordinary actors instead. Their servers answer GetActorStats and ListActors.
	OfOrdinary bool
	// OwnerOf takes the place of Partition for such a kind. It names a key whose messages go to the partition.
	OwnerOf string
}

// IgnoreDeadLetterLogging keeps the application's data out of protoactor's log.
func (*Requests) IgnoreDeadLetterLogging() {}

// IgnoreDeadLetterLogging keeps the application's data out of protoactor's log.
func (*Replies) IgnoreDeadLetterLogging() {}

// IgnoreDeadLetterLogging keeps the application's data out of protoactor's log.
func (*KeyPage) IgnoreDeadLetterLogging() {}
