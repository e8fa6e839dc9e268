// Package topicapi defines the local messages between a topic.Client and the partition manager of its node.
// Their type parameter is metadata.State, which this layer can't import.
package topicapi

import (
	"time"

	"google.golang.org/protobuf/proto"
)

// MaxWait is the time after which an [Await] is answered even without a change. That is how the manager
// gets rid of watchers that have gone away.
const MaxWait = 5 * time.Second

// Read sends a query to the metadata.
type Read struct {
	Query   proto.Message
	Stale   bool
	Timeout time.Duration
}

// Write applies a command to the metadata at most once, provided that all nodes have its feature level, and at least level 6.
type Write struct {
	Command proto.Message
	Timeout time.Duration
}

// Await waits until the node's topics or nodes differ from those of a state. With nil, it waits until the node
// has loaded the metadata.
type Await[S any] struct {
	Seen *S
	// MayBeStale is the value in the last answer. A change of it also ends the wait.
	MayBeStale bool
}

// Answer answers all three.
type Answer[S any] struct {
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
func (*Answer[S]) IgnoreDeadLetterLogging() {}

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
