package node

import (
	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/internal/messages/nodeview"
	"github.com/hupe1980/rivven-cluster/internal/process/lifetime"
	"github.com/hupe1980/rivven-cluster/node/internal/access/users"
	"github.com/hupe1980/rivven-cluster/node/internal/backup"
	"github.com/hupe1980/rivven-cluster/node/internal/health/checkup"
	"github.com/hupe1980/rivven-cluster/node/internal/health/survey"
	"github.com/hupe1980/rivven-cluster/node/internal/locks/coordinator"
	"github.com/hupe1980/rivven-cluster/node/internal/repair"
	"github.com/hupe1980/rivven-cluster/node/internal/start/joining"
	"github.com/hupe1980/rivven-cluster/raftactor"
	"github.com/hupe1980/rivven-cluster/raftactor/hosting"
	"github.com/hupe1980/rivven-cluster/raftactor/snapshots"
	"github.com/hupe1980/rivven-cluster/raftactor/ticker"
	"github.com/hupe1980/rivven-cluster/remote"
	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/durable"
	"github.com/hupe1980/rivven-cluster/ringactor/observer"
	"github.com/hupe1980/rivven-cluster/ringactor/router"
	"github.com/hupe1980/rivven-cluster/swimactor"
)

// WireTypes returns the messages that each actor of a node accepts from other nodes, by actor id. An id that ends with "/" stands for
// all actors directly below it. All other messages are refused, including system messages. The actor "bootstrap" accepts messages from
// every node with a certificate, the others only from members of the cluster.
func WireTypes() map[string][]proto.Message {
	return map[string][]proto.Message{
		actors.NameNode:         nil,
		actors.NameRemote:       nil,
		actors.NameStore:        nil,
		actors.NameAttempts:     nil,
		users.Name:              users.WireTypes(),
		actors.NameBootstrap:    joining.WireTypes(),
		actors.NameSnapshots:    snapshots.WireTypes(),
		backup.Name:             backup.WireTypes(),
		actors.NameSwim:         swimactor.WireTypes(),
		actors.NameRing:         ringactor.WireTypes(),
		actors.NameRouter:       router.WireTypes(),
		actors.NameMetadataFeed: observer.WireTypes(),
		actors.NameMetadata:     observer.ProxyWireTypes(),
		actors.NameTicks:        ticker.WireTypes(),
		actors.NameGroups:       hosting.WireTypes(),
		coordinator.Name:        coordinator.WireTypes(),
		checkup.Name:            checkup.WireTypes(),
		repair.Name:             repair.WireTypes(),
		actors.NameHealth:       survey.WireTypes(),
		actors.RaftPrefix:       raftactor.WireTypes(),
		actors.DurablePrefix:    durable.WireTypes(),
		actors.NameActivator:    {&remote.ActorPidRequest{}},

		nodeview.Name(actors.NameSwim): nil,
		lifetime.Name:                  nil,
	}
}

// relayedTypes returns the messages that may reach the leader of the metadata through another node.
func relayedTypes() map[string][]proto.Message {
	return map[string][]proto.Message{actors.NameRing: ringactor.WireTypes(), coordinator.Name: {&coordinator.KeepAlive{}}}
}
