package remote

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/asynkron/protoactor-go/extensions"
	"go.uber.org/zap"
	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/live"
	"github.com/hupe1980/rivven-cluster/remote/internal/quictransport"
)

var extensionID = extensions.NextExtensionID()

// ErrClosed is the error of calls on a remote that is not running.
var ErrClosed = errors.New("the remote is not running")

// Remote connects an actor system with those of other processes. After Start its methods may be called concurrently.
type Remote struct {
	system    *actor.ActorSystem
	config    *Config
	core      *core
	kinds     *kindRegistry
	blockList *BlockList
	manager   *actor.PID
	activator *actor.PID
}

// NewRemote creates the remote of an actor system. It opens nothing before [Remote.Start].
func NewRemote(system *actor.ActorSystem, config *Config) *Remote {
	live.Install(system)
	r := &Remote{system: system, config: config, kinds: newKindRegistry(config.kinds), blockList: NewBlockList()}
	r.blockList.log = system.Logger()
	successionOf(system).add(r)
	return r
}

// GetRemote returns the remote of an actor system, or nil if it has none.
func GetRemote(system *actor.ActorSystem) *Remote {
	return successionOf(system).remote.Load()
}

// ExtensionID makes Remote an extension of protoactor.
func (r *Remote) ExtensionID() extensions.ExtensionID { return extensionID }

// Start listens, sets the address of the actor system and spawns the actors [actors.NameRemote] and [actors.NameActivator]. It doesn't
// wait for peers. If it fails, nothing stays open. The error is logged as well, because programs for protoactor-go don't check it.
//
// A system has one remote at a time. A new one may follow one that was shut down, at the same address, and PIDs stay valid. Port 0 then
// stands for the port of the first remote.
func (r *Remote) Start() error {
	err := r.start()
	if err != nil {
		r.Logger().Error("remote not started", slog.Any("error", err))
	}
	return err
}

func (r *Remote) start() error {
	if err := actors.CheckProtoactor(); err != nil {
		return fmt.Errorf("starting the remote: %w", err)
	}
	if r.core != nil {
		return errors.New("starting the remote: it was started before, and a remote starts once")
	}
	if err := r.config.validate(); err != nil {
		return fmt.Errorf("configuring the remote: %w", err)
	}
	if err := CheckSystem(r.system); err != nil {
		return fmt.Errorf("starting the remote: %w", err)
	}
	line := successionOf(r.system)
	if err := line.awaitPredecessor(r.system); err != nil {
		return fmt.Errorf("starting the remote: %w", err)
	}
	c, err := newCore(r.system, r.config, r.blockList)
	if err != nil {
		return fmt.Errorf("starting the remote: %w", err)
	}
	manager, err := r.system.Root.SpawnNamed(managerProps(c), actors.NameRemote)
	if err != nil {
		return fmt.Errorf("spawning the actor %q: %w", actors.NameRemote, err)
	}
	c.Manager = manager
	endpoints, err := c.Transport.Listen(&events{c})
	if err != nil {
		r.system.Root.Stop(manager)
		return fmt.Errorf("listening on %s: %w", r.config.Address(), err)
	}
	c.advertise(r.config, endpoints)
	activator, err := r.system.Root.SpawnNamed(activatorProps(r.kinds, c), actors.NameActivator)
	if err != nil {
		c.Transport.Close()
		r.system.Root.Stop(manager)
		return fmt.Errorf("spawning the actor %q: %w", actors.NameActivator, err)
	}
	if err := line.takeOver(r.system, c, endpoints.Main); err != nil {
		c.Transport.Close()
		r.system.Root.Stop(activator)
		r.system.Root.Stop(manager)
		return fmt.Errorf("starting the remote: %w", err)
	}
	r.core, r.manager, r.activator = c, manager, activator
	line.remote.Store(r)
	self := c.Self.Load()
	c.ready.Store(true)
	r.system.Root.Send(manager, &listening{})
	r.blockList.onAdded(func() { r.system.Root.Send(manager, &moreBlocked{}) })
	c.Log.Info("listening", zap.String("address", self.Address), zap.String("gossip_address", self.GossipAddress),
		zap.Uint64("node_id", self.NodeID), zap.String("cluster_id", self.ClusterID))
	return nil
}

// drainDeadline is how long a graceful shutdown waits for its peers.
const drainDeadline = 5 * time.Second

// Shutdown closes all connections. Later messages to peers go to dead letters. If graceful is set, it first sends what is queued and
// waits for the acknowledgement, for at most five seconds.
func (r *Remote) Shutdown(graceful bool) {
	c := r.core
	if c == nil || c.Closed.Swap(true) {
		return
	}
	if graceful {
		ctx, cancel := context.WithTimeout(context.Background(), drainDeadline+time.Second)
		if _, err := live.Ask(ctx, r.system, r.manager, &Drain{Timeout: drainDeadline}); err != nil {
			c.Log.Warn("peers were not drained", zap.Error(err))
		}
		cancel()
	}
	r.blockList.onAdded(nil)
	c.Peers.RefuseAll()
	c.Transport.Close()
	r.system.Root.Stop(r.activator)
	r.system.Root.Stop(r.manager)
	c.Log.Info("stopped")
}

// Abort is Shutdown without a word to the peers, for trying out failures. To them it looks as if the process had been killed.
// With a transport of [WithTransport], it is the same as Shutdown(false).
func (r *Remote) Abort() {
	if r.core == nil {
		return
	}
	if t, ok := r.core.Transport.(*quictransport.Transport); ok {
		t.CloseSockets()
	}
	r.Shutdown(false)
}

// Drain asks the actor "remote" to send what is queued, wait for the acknowledgement and close all connections. The answer is *[Drained],
// after at most Timeout. Local message.
type Drain struct{ Timeout time.Duration }

// Drained answers [Drain]. Unacknowledged is the number of peers that didn't acknowledge in time.
type Drained struct{ Peers, Unacknowledged int }

// CheckReleases asks the actor "remote" to close the connections that the function of [WithReleaseCheck] now refuses. Local message.
type CheckReleases struct{}

// Resolve returns the node at an address, host:port or id@host:port. ctx limits the wait.
func (r *Remote) Resolve(ctx context.Context, address string) (*actors.PeerInfo, error) {
	if r.core == nil {
		return nil, fmt.Errorf("resolving %s: %w", address, ErrClosed)
	}
	res, err := live.Ask(ctx, r.system, r.manager, &actors.Resolve{Address: address})
	if err != nil {
		return nil, fmt.Errorf("resolving %s: %w", address, err)
	}
	resolved, ok := res.(*actors.Resolved)
	if !ok {
		return nil, fmt.Errorf("resolving %s: unexpected answer %T", address, res)
	}
	if resolved.Err != nil {
		return nil, fmt.Errorf("resolving %s: %w", address, resolved.Err)
	}
	return resolved.Peer, nil
}

// Self returns the description of this node, or nil before Start.
func (r *Remote) Self() *actors.PeerInfo {
	if r.core == nil {
		return nil
	}
	return r.core.Self.Load()
}

// DeliverAs sets the delivery class for messages of a type whose sender chooses none. Messages that are queued already keep theirs.
func (r *Remote) DeliverAs(class actors.Class, message proto.Message) {
	r.config.classes.Set(class, message)
}
