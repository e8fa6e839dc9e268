// Package bootstrap is not for apps; it makes a node part of a cluster: it forms a new one with the configured peers, or
// joins an existing one. Package node/internal/joining describes how.
//
// Spawn the actor with the [Props] of a [Config], and start the node's groups when Config.Report receives [*Ready].
package bootstrap

import (
	"github.com/asynkron/protoactor-go/actor"
	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/node/internal/joining"
	"github.com/hupe1980/rivven-cluster/raftactor/logstore"
)

// Props returns the props of the actor [actors.NameBootstrap], or an error with every fault of the config.
func Props(cfg Config) (*actor.Props, error) { return joining.Props(cfg, registry{}) }

const (
	// BlockedPrefix is the prefix of the metadata keys that block a node.
	BlockedPrefix = joining.BlockedPrefix
	// MaxReplicas is the highest number of nodes with a replica of the metadata.
	MaxReplicas = joining.MaxReplicas
	// MaxVoters is the highest number of initial voters.
	MaxVoters = joining.MaxVoters
)

// ErrOutdated is the error of a data directory that is an old copy.
var ErrOutdated = joining.ErrOutdated

// File_node_bootstrap_bootstrap_proto describes the messages.
var File_node_bootstrap_bootstrap_proto = joining.File_node_internal_joining_bootstrap_proto

// Config configures the actor of one node.
type Config = joining.Config

// Store keeps the node's identity. The node's log store implements it.
type Store = joining.Store

// Ready reports that the node belongs to a cluster: its identity is durable, and the remote sends the cluster id to peers.
type Ready = joining.Ready

// Waiting lists what prevents a node from forming or joining a cluster.
type Waiting = joining.Waiting

// Generations records the generation with which each data directory was last started, as peers report it in their Hello. Each start
// raises the generation in the directory's own file. A peer that found a lower generation there than this table has runs on an old
// copy of its directory, which lacks writes that it acknowledged. Safe for concurrent use.
type Generations = joining.Generations

// GenerationsFile stores the table of [Generations] between restarts. Write replaces the whole content atomically, and the content is
// durable when it returns.
type GenerationsFile = joining.GenerationsFile

// Candidate is a node that may become one of the first voters, or that wants to join.
type Candidate = joining.Candidate

// Configuration is the initial configuration of a cluster. The cluster id is derived from its hash.
type Configuration = joining.Configuration

// Report tells a peer which nodes the new sender can reach. The answer is the peer's own Report, or Initialised.
type Report = joining.Report

// Initialised is the answer of a node that belongs to a cluster.
type Initialised = joining.Initialised

// Join asks a member to add the sender's replica as a learner.
type Join = joining.Join

// Joined says that the candidate belongs to the cluster: its replica is a member of the group, or it is an observer.
type Joined = joining.Joined

// JoinRefused says why a candidate can't join.
type JoinRefused = joining.JoinRefused

// ConfirmMember asks whether a node is a member of the cluster. A node that was down sends it for senders that it doesn't know.
type ConfirmMember = joining.ConfirmMember

// MemberConfirmed answers ConfirmMember.
type MemberConfirmed = joining.MemberConfirmed

// WireTypes returns the messages that the actor "bootstrap" accepts from other nodes.
func WireTypes() []proto.Message { return joining.WireTypes() }

// BlockedKey returns the metadata key that blocks a node.
func BlockedKey(node uint64) string { return joining.BlockedKey(node) }

// BlockedNode returns the node that a metadata key blocks, and false for every other key.
func BlockedNode(key string) (uint64, bool) { return joining.BlockedNode(key) }

// ParseConfiguration decodes the initial configuration that a store keeps. No bytes decode to an empty configuration.
func ParseConfiguration(b []byte) (*Configuration, error) { return joining.ParseConfiguration(b) }

// LoadGenerations reads the table from the file. If file is nil, the table is lost when the process ends.
func LoadGenerations(file GenerationsFile) (*Generations, error) {
	return joining.LoadGenerations(file)
}

// SingleNodeIdentity returns the identity that makes an empty data directory the only node of a new cluster.
func SingleNodeIdentity(id logstore.Identity, clusterName, address string) (logstore.Identity, error) {
	return joining.SingleNodeIdentity(id, clusterName, address)
}

// SuccessorIdentity is [SingleNodeIdentity] for a cluster that replaces one with formerVoters voters.
func SuccessorIdentity(id logstore.Identity, clusterName, address string, formerVoters int) (logstore.Identity, error) {
	return joining.SuccessorIdentity(id, clusterName, address, formerVoters)
}
