package actors

import "strings"

// ReservedPrefix starts the id of every actor of this project, such as cluster$raft/meta. Applications must not use it. protoactor doesn't either: its own processes have
// names such as guardian$1 and future$2, anonymous ids start with "$", and the id of a child starts with that of its parent.
const ReservedPrefix = "cluster$"

// Ids of the actors that a node runs. They are the same on every node.
const (
	NameNode      = ReservedPrefix + "node"
	NameRemote    = ReservedPrefix + "remote"
	NameActivator = ReservedPrefix + "activator"
	NameStore     = ReservedPrefix + "store"
	NameSnapshots = ReservedPrefix + "snapshots"
	NameTicks     = ReservedPrefix + "ticks"
	NameBootstrap = ReservedPrefix + "bootstrap"
	NameSwim      = ReservedPrefix + "swim"
	NameRing      = ReservedPrefix + "ring"
	// NameMetadataFeed tells nodes without a replica of the metadata what changes.
	NameMetadataFeed = ReservedPrefix + "feed"
	// NameMetadata gives the actors of a node the metadata, through another node if this one doesn't reach the leader.
	NameMetadata = ReservedPrefix + "metadata"
	// NameGroups runs the Raft groups of kinds.
	NameGroups = ReservedPrefix + "groups"
	// NameHealth observes the replicas of all groups for the status.
	NameHealth = ReservedPrefix + "health"
	// NameRouter sends requests to the leaders of partitions.
	NameRouter = ReservedPrefix + "router"
	// NameAttempts looks after the attempts of activities whose partitions have moved to another node.
	NameAttempts = ReservedPrefix + "attempts"
	// DurablePrefix and the name of a partition's group form the id of the actor that serves its requests.
	DurablePrefix = ReservedPrefix + "durable/"
	// RaftPrefix and the name of a group form the id of the group's actor.
	RaftPrefix = ReservedPrefix + "raft/"
)

// KindAddressPrefix and the name of a kind form the address of the kind's keys. It is the same on every node, and is not host:port.
const KindAddressPrefix = "ring/"

// GroupMeta is the name of the Raft group that replicates the cluster's metadata.
const GroupMeta = "meta"

// RaftName returns the id of a group's actor.
func RaftName(group string) string { return RaftPrefix + group }

// Reserved reports whether an actor belongs to the runtime: its id starts with [ReservedPrefix], or it is one of protoactor's guardians. From other nodes, a reserved actor
// receives only the message types that are registered for it, wrapped in [Inbound], and no system messages. Children of the activator are not reserved, because
// they are the application's actors that other nodes have spawned.
func Reserved(id string) bool {
	if strings.HasPrefix(id, NameActivator+"/") {
		return false
	}
	return strings.HasPrefix(id, ReservedPrefix) || strings.HasPrefix(id, "guardian$")
}
