package manager

import (
	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/keymap"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
)

// Servers is the manager's view of what runs on the partitions of kinds: durable actors, ordinary actors and their
// router. Package ringactor implements it, so the manager depends on none of them. It outlives a restart of the manager.
type Servers interface {
	// Start spawns the actors that the servers of a node share. The manager calls it each time it starts.
	Start(ctx actor.Context)
	// SetDirectory tells the servers which kinds and partitions exist.
	SetDirectory(keymap.Directory)
	// SetFeatureLevel passes on the level that all nodes have.
	SetFeatureLevel(level uint32)
	// Loads returns the loads of the partitions that this node leads, in the order of the groups' names.
	Loads() []*partition.GroupLoad
	// BareMachine returns the constructor of the state machine for a kind that this node doesn't run, or nil if the
	// machine needs the app's code.
	BareMachine(metadata.KindType) func() consensus.Machine
	// RouterTable returns the message that tells the router where the kinds are. With sameGroups, only replicas have
	// moved since the last one.
	RouterTable(routes Routes, sameGroups bool) any
	// DrainAnswer returns nil unless a message asks to retire the node's servers. Otherwise it returns the answer to
	// send when that is done.
	DrainAnswer(message any) any
}

// Routes is what the router reads of the metadata. Each method returns nil for what doesn't exist.
type Routes interface {
	Kind(name string) *metadata.Kind
	KindPartition(kind string, partition uint32) *metadata.KindPartition
	Node(id uint64) *metadata.Node
}

// Replica is what a node runs for one partition of a kind. See ringactor.Replica.
type Replica struct {
	Machine func() consensus.Machine
	Server  *actor.Props   // nil if the kind needs no server
	StandIn *actor.Props   // runs in place of Server if the program's types conflict; may be nil
	Durable DurableReplica // nil for other types of kinds
	// Retire makes the server hand its partition over when the node drains. It is nil if the server keeps running.
	Retire func(ctx actor.Context, server *actor.PID, done func(any, error))
	// Release lets the server finish a handover before it is stopped, because its replica has moved away or its kind
	// was resized. It is nil if the server can be stopped at once.
	Release func(ctx actor.Context, server *actor.PID, resized bool, done func(any, error))
}

// DurableReplica is what the state machine and the server of a durable partition share.
type DurableReplica interface {
	// SetFeatureLevel passes on the level that all nodes have.
	SetFeatureLevel(level uint32)
	// Release tells the server not to wait for a blocked handler, because the manager stops.
	Release()
}
