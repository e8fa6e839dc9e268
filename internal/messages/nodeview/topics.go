package nodeview

import (
	"time"

	"google.golang.org/protobuf/proto"
)

// These messages pass between a topic.Client, or the node, and the partition manager of that node. Their type parameter
// is metadata.State, which this layer can't import.

// MaxTopicsWait is the time after which an [AwaitTopics] is answered even without a change. That is how the manager
// gets rid of watchers that have gone away.
const MaxTopicsWait = 5 * time.Second

// ReadTopics sends a query to the metadata.
type ReadTopics struct {
	Query   proto.Message
	Stale   bool
	Timeout time.Duration
}

// ConfirmTopics asks for the node's copy of the metadata, once that has all that the majority had committed before the
// request. There may be no answer if the copy doesn't catch up in time.
type ConfirmTopics struct{ Timeout time.Duration }

// IgnoreDeadLetterLogging keeps protoactor quiet while no node runs.
func (*ConfirmTopics) IgnoreDeadLetterLogging() {}

// WriteTopics applies a command to the metadata at most once, provided that all nodes have its feature level.
type WriteTopics struct {
	Command proto.Message
	Timeout time.Duration
}

// AwaitTopics waits until the node's topics or nodes differ from those of a state. With nil, it waits until the node
// has loaded the metadata.
type AwaitTopics[S any] struct {
	Seen *S
	// MayBeStale is the value in the last answer. A change of it also ends the wait.
	MayBeStale bool
}

// Loaded is published on the system's event stream when the partition manager gets its first copy of the metadata.
type Loaded struct{}

// LevelFixed is published on the system's event stream when the cluster can't go back below a feature level any more. The
// partition manager uses the level only after the subscribers have returned, so they can record it first.
type LevelFixed struct{ Level uint32 }

// AwaitKinds is like [AwaitTopics], but waits for a change of the kinds, their partitions or the nodes.
type AwaitKinds[S any] struct{ Seen *S }

// TopicsAnswer answers all five.
type TopicsAnswer[S any] struct {
	// Err matches an error of package partition.
	Err error
	// Result is the result of the query or the command.
	Result proto.Message
	// State is the node's copy of the metadata, or nil if it has none yet.
	State *S
	// Index is a log index up to which State contains all commands.
	Index   uint64
	Cluster string
	// MayBeStale means that the answer comes from this node's copy, and that the node is out of touch with the majority.
	MayBeStale bool
}

// IgnoreDeadLetterLogging keeps an answer that came too late out of the log.
func (*TopicsAnswer[S]) IgnoreDeadLetterLogging() {}

// TagRetiring is the member tag of a node that is about to stop, but still serves its clients. The controller gives the
// partitions of topics that it leads to other replicas. An older controller ignores the tag.
const TagRetiring = "cluster$retiring"

// CountLed asks how many partitions of topics this node leads. The answer is a *Led, and takes no time.
type CountLed struct{}

// Led answers [CountLed].
type Led struct {
	// Transferable counts those of the partitions that another replica could lead.
	All, Transferable int
}

// IgnoreDeadLetterLogging keeps protoactor quiet while no node runs.
func (*AwaitKinds[S]) IgnoreDeadLetterLogging() {}
