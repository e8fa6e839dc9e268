package durable

import (
	"cmp"
	"io"
	"sync/atomic"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/replication/replica"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/serving/leader"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/serving/settings"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/serving/turn"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/protocol"
)

// Config is the configuration of the server of a partition.
type Config struct {
	// Group identifies the partition.
	Group partition.Group
	// Replica is the state of this node's replica.
	Replica *Replica
	// Handler runs the requests.
	Handler Handler
	// MaxOpen is the number of requests that may wait for their answer. Further ones fail with partition.ErrBusy. Default 8192.
	// One key may queue three quarters of them.
	MaxOpen int
	// MaxOpenBytes is the same for the size of their messages. Default 64 MiB.
	MaxOpenBytes int
	// IDRetention is for how long the answer to a request with an id is kept. Default [IDRetention].
	IDRetention time.Duration
	// Settings are those of messages, activities and events. Package ringactor sets them.
	Settings settings.Settings
}

func (cfg Config) partition() turn.Partition {
	return turn.Partition{Group: cfg.Group, Handler: cfg.Handler.inner(), Settings: cfg.Settings.WithDefaults(), IDRetention: cmp.Or(cfg.IDRetention, IDRetention)}
}

// Props returns the props of the server, whose id is [actors.DurablePrefix] and the name of the group.
// It runs on the same node as the replica of the group.
func Props(cfg Config) *actor.Props {
	return actor.PropsFromProducer(func() actor.Actor {
		return leader.New(leader.Config{
			Partition: cfg.partition(), Replica: &cfg.Replica.inner, Cluster: cmp.Or(cfg.Replica.cluster.Load(), &leader.Cluster{}),
			MaxOpen: cfg.MaxOpen, MaxOpenBytes: cfg.MaxOpenBytes,
		})
	}, actors.Named(actors.DurablePrefix+cfg.Group.Name()))
}

// WireTypes returns the messages that a server accepts from other nodes.
func WireTypes() []proto.Message { return []proto.Message{&protocol.Requests{}, &protocol.Inherit{}} }

// Replica holds the state that this node's replica of a partition has applied. The server of the
// partition reads it. Safe for concurrent use.
type Replica struct {
	inner   replica.Replica
	cluster atomic.Pointer[leader.Cluster]
}

// SetFeatureLevel tells the server the feature level that all nodes have.
func (r *Replica) SetFeatureLevel(level uint32) { r.inner.Level.Store(level) }

// SetCluster tells the server where messages go. The partition manager calls it before the server
// starts.
func (r *Replica) SetCluster(c *leader.Cluster) { r.cluster.Store(c) }

// Release tells the server that its parent stops, and must not wait for a handler that blocks.
func (r *Replica) Release() { r.inner.Released.Store(true) }

// State returns the state after the last entry that was applied here.
func (r *Replica) State() State { return State{*r.inner.State()} }

// NewMachine returns a state machine for the partition's group, which publishes each state in the replica.
func (r *Replica) NewMachine() consensus.Machine {
	return r.inner.NewMachine(func(s replica.State) io.WriterTo { return State{s} })
}
