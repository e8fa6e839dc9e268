package node

import (
	"context"
	"errors"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/actors/live"
	"github.com/hupe1980/rivven-cluster/node/internal/start/raftwiring"
)

// components says which parts of a node run. A complete node has all three.
type components struct{ raft, swim, ring bool }

// RaftConfig configures a node that runs a single Raft group, without membership and partitions.
type RaftConfig struct {
	// Node is the node's configuration. ID, Bind, DataDir and TLS identify it, and Peers are the group's first voters.
	Node    Config
	Group   string
	Machine func() consensus.Machine // returns a new state machine; called at each start
	// OnFault, if set, is called on a goroutine of its own when the node keeps running but its replica takes no part in
	// the group. The error is [consensus.ErrHalted], [ErrRemoved] or [ErrDiskFull]. It may call [Node.Shutdown].
	OnFault func(error)
}

// ErrRemoved is passed to [RaftConfig.OnFault] when the group has removed the node.
var ErrRemoved = raftwiring.ErrRemoved

// ErrDiskFull is passed to [RaftConfig.OnFault] when the disk has no room for the log. The node goes on once it has.
var ErrDiskFull = raftwiring.ErrDiskFull

// StartRaft starts a node that runs a single Raft group, on an actor system of its own. [Node.Group] is the group's PID.
// [Node.WaitReady] returns once the group is formed or joined. [Node.Shutdown] refuses new proposals with
// [consensus.ErrShuttingDown], and waits up to two seconds for the open ones.
//
// While Raft.SnapshotThreshold and Raft.SnapshotLogMiB have their defaults, the group takes snapshots by the size of its
// state, as raftnode does.
func StartRaft(ctx context.Context, cfg RaftConfig, opts ...Option) (*Node, error) {
	if cfg.Group == "" || cfg.Machine == nil {
		return nil, errors.New("start a raft group: Group and Machine are required")
	}
	return start(ctx, live.NewSystem().ActorSystem, cfg.Node, append(opts, func(o *options) {
		o.components, o.group, o.machine = components{raft: true}, cfg.Group, cfg.Machine
		o.onFault = cfg.OnFault
		o.snapshotBySize = cfg.Node.Raft.HasDefaultSnapshots()
	}))
}

// StartSwim starts a node that runs only the membership, on an actor system of its own. Members find each other through
// Gossip.KnownPeers and Peers. Nodes with the same Name and the same CA form one cluster.
func StartSwim(ctx context.Context, cfg Config, opts ...Option) (*Node, error) {
	return start(ctx, live.NewSystem().ActorSystem, cfg, append(opts, func(o *options) { o.components = components{swim: true} }))
}

// Group returns the PID of the node's own Raft group: the metadata, or the group of StartRaft.
func (n *Node) Group() *actor.PID { return n.early.PID(actors.RaftName(n.opts.group)) }

// metadata returns the actor that the node's own actors ask instead of its replica: the proxy, if the group has the metadata.
func (n *Node) metadata() *actor.PID {
	if run := n.opts.components; run.raft && run.ring {
		return n.system.NewLocalPID(actors.NameMetadata)
	}
	return n.groupPID()
}
