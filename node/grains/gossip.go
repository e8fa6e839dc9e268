package grains

import (
	"context"
	"errors"
	"fmt"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/asynkron/protoactor-go/cluster"
	"google.golang.org/grpc"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/live"
	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/node/grains/internal/private"
)

// ErrNoGossip is the error of the methods of Cluster.Gossip.
var ErrNoGossip = errors.New("protoactor's gossip is not available on a node: use the members' tags, or the keys of package coord")

// replaceGossip puts a process in the place of the gossip actor, without which the methods of Cluster.Gossip would panic.
func (m *member) replaceGossip() {
	pid := actors.WithProcess(m.system.NewLocalPID("grains-gossip"), receiver(m.onGossip))
	logsNothing := actor.ShouldThrottle(func() actor.Valve { return actor.Closed })
	err := errors.Join(private.Set(m.cluster.Gossip, "pid", pid), private.Set(m.cluster.Gossip, "throttler", logsNothing))
	if err != nil {
		m.warnIf(err)
		return
	}
	m.cluster.MemberList.InitializeTopologyConsensus()
}

func (m *member) onGossip(message any, sender *actor.PID) {
	switch message := message.(type) {
	case *actor.Watch: // Cluster.Shutdown waits for the end of this process
		m.system.Root.Send(message.GetWatcher(), &actor.Terminated{})
		return
	case *cluster.AddConsensusCheck: // its handle says that there is no consensus
		return
	case *cluster.SetGossipState:
		if message.GossipStateKey == cluster.GracefullyLeftKey {
			m.shutDown()
			return
		}
	}
	m.system.Logger().Warn("a call of Cluster.Gossip has no effect", "call", fmt.Sprintf("%T", message), "error", ErrNoGossip)
	if sender != nil {
		m.complete(sender, nil, ErrNoGossip)
	}
}

// shutDown runs at the beginning of Cluster.Shutdown. It stops the node, and gives the remote that has never started what
// the rest of that method stops.
func (m *member) shutDown() {
	ctx := context.Background()
	answer, err := live.Ask(ctx, m.system, m.system.NewLocalPID(actors.NameNode), &node.Get{})
	if n, runs := answer.(*node.Node); runs {
		err = n.Shutdown(ctx)
	}
	if err != nil && !errors.Is(err, actors.ErrDeadLetter) {
		m.system.Logger().Warn("the node has not stopped cleanly", "error", err)
	}

	stopped := actors.WithProcess(m.system.NewLocalPID("grains-gossip"), receiver(m.onGossip))
	reader, errReader := private.Allocate(m.cluster.Remote, "edpReader")
	endpoints, errManager := private.Allocate(m.cluster.Remote, "edpManager")
	m.warnIf(errors.Join(
		errReader,
		errManager,
		private.Set(m.cluster.Remote, "s", grpc.NewServer()),
		private.Set(reader, "remote", m.cluster.Remote),
		private.Set(endpoints, "remote", m.cluster.Remote),
		private.Set(endpoints, "endpointSub", m.system.EventStream.Subscribe(func(any) {})),
		private.Set(endpoints, "activator", stopped),
		private.Set(endpoints, "endpointSupervisor", stopped),
	))
}
