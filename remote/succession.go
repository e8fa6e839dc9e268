package remote

import (
	"context"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/asynkron/protoactor-go/extensions"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/live"
)

// succession is what the remotes of one actor system hand on to each other. protoactor can't remove a resolver, and
// reads its resolvers, extensions and address without a lock. So only the first remote writes them.
type succession struct {
	remote  atomic.Pointer[Remote] // for GetRemote
	started atomic.Pointer[core]   // of the last remote that has started

	// These are set before started first is.
	resolver int // the index of ours among the system's resolvers
	port     int // on which the first remote listened
}

var successionID = extensions.NextExtensionID()

func (*succession) ExtensionID() extensions.ExtensionID { return successionID }

// successionOf returns an empty one, which isn't registered, for a system that has never had a remote.
func successionOf(system *actor.ActorSystem) *succession {
	if s, ok := system.Extensions.Get(successionID).(*succession); ok {
		return s
	}
	return &succession{}
}

func (s *succession) isRunning() bool {
	c := s.started.Load()
	return c != nil && !c.Closed.Load()
}

// add makes r the system's remote, unless another one is running.
func (s *succession) add(r *Remote) {
	if !s.isRunning() && s.remote.Swap(r) == nil {
		r.system.Extensions.Register(s)
		r.system.Extensions.Register(r)
	}
}

// CheckSystem returns an error if no remote or node can start on an actor system, because it has another remote.
// Starting either fails with the same error, so apps don't need to call it.
func CheckSystem(system *actor.ActorSystem) error {
	s := successionOf(system)
	if s.isRunning() {
		return fmt.Errorf("the actor system already runs a remote or a node at %s, and can have only one: for Raft and SWIM together, start only raftnode "+
			"and set its Config.Membership; for several groups or for partitions, start only a full node; every node includes the remote, so your "+
			"actors need no other; otherwise shut the first one down, or use another actor system", system.Address())
	}
	anyPeer := actor.NewPID("peer.invalid:1", actors.NameRemote) // nothing is sent to it
	for i, resolve := range system.ProcessRegistry.RemoteHandlers {
		if s.started.Load() != nil && i == s.resolver {
			continue
		}
		if _, taken := resolve(anyPeer); taken {
			return fmt.Errorf("the actor system at %s has another remote, such as protoactor's gRPC remote or cluster, which takes all messages to "+
				"other hosts even after its shutdown: don't start that one, because QUIC replaces it, or use a second actor system", system.Address())
		}
	}
	return nil
}

// awaitPredecessor waits until the actors of the last remote have given up their names. Shutdown can't wait for that,
// because it may be called by one of them, or in a simulation.
func (s *succession) awaitPredecessor(system *actor.ActorSystem) error {
	last := s.started.Load()
	if last == nil {
		return nil
	}
	deadline := last.Env.Boot() + drainDeadline
	for _, name := range []string{actors.NameRemote, actors.NameActivator} {
		for {
			if _, runs := system.ProcessRegistry.GetLocal(name); !runs {
				break
			}
			if last.Env.Boot() > deadline {
				return fmt.Errorf("the actor %q of the last remote has not stopped within %v, because one of its children blocks", name, drainDeadline)
			}
			if err := live.Sleep(context.Background(), system, time.Millisecond); err != nil {
				return err
			}
		}
	}
	last.Replaced.Store(true)
	return nil
}

// takeOver routes the system's messages for other addresses through c, which listens at bound.
func (s *succession) takeOver(system *actor.ActorSystem, c *core, bound string) error {
	registry, address := system.ProcessRegistry, c.Self.Load().Address
	isFirst := s.started.Load() == nil
	if isFirst {
		_, port, _ := actors.SplitAddress(bound) // 0 with a transport that has no ports
		s.resolver, s.port = len(registry.RemoteHandlers), int(port)
	} else if address != registry.Address {
		return fmt.Errorf("the PIDs of this actor system contain %s, so it can't move to %s: keep that address, or use a new actor system", registry.Address, address)
	}
	s.started.Store(c)
	if isFirst {
		registry.Address = address
		registry.RegisterAddressResolver(func(pid *actor.PID) (actor.Process, bool) { return s.started.Load().ResolveProcess(pid) })
	}
	return nil
}
