package hosting

import (
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/actors/consensus"
)

// GetGroups asks for the groups with a replica on this node. The answer is a [*Groups]. Local message.
type GetGroups struct{}

// Groups answers GetGroups, in the order of the names.
type Groups struct{ Groups []Group }

// Group describes a group with a replica on this node.
type Group struct {
	Name string
	// Status is what the replica said of itself at the last check, nil if it does not run. It is up to half a minute old where nothing has to be done.
	Status *consensus.Status
	// Wanted is true if this node should have a replica.
	Wanted bool
	// Version is the newest version of the wanted replicas that this node knows, SettledVersion the last one that the members had reached.
	Version, SettledVersion uint64
	// Waits says what the replica or its group waits for, "" if for nothing.
	Waits string
	// Waited is the time since it last made progress, or waited for nothing.
	Waited time.Duration
}

// WireTypes returns the messages that the actor accepts from other nodes.
func WireTypes() []proto.Message { return []proto.Message{&ProbeReplica{}} }

// NodeStopping tells the actor that its node is about to stop. From then on other nodes neither add its replicas to groups nor transfer leadership to them for balance. Local message.
type NodeStopping struct{}
