package swimwiring

import (
	"cmp"
	"context"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/live"
	"github.com/hupe1980/rivven-cluster/actors/membership"
	"github.com/hupe1980/rivven-cluster/internal/messages/nodeview"
	"github.com/hupe1980/rivven-cluster/node/internal/start/wiring"
	"github.com/hupe1980/rivven-cluster/ringactor/ring"
	"github.com/hupe1980/rivven-cluster/swimactor"
	"github.com/hupe1980/rivven-cluster/swimactor/swim"
)

// Member runs the membership for the packages swimnode and raftnode, and passes its news on to the remote.
// Its methods run in the node's root actor.
type Member struct {
	Ring *Ring // nil until Open

	id   uint64
	view membership.View // nil until Spawn
}

// Open gives a node that starts its empty ring.
func (m *Member) Open(system *actors.System) {
	nodeview.RosterOf(system.ActorSystem).Clear()
	m.Ring = NewRing(system, ring.DefaultVirtualNodes)
}

// Spawn starts the membership actor as a child, and subscribes to it.
func (m *Member) Spawn(ctx actor.Context, cfg swimactor.Config) error {
	cfg.MergeTags = MergeTags(func(string) bool { return false })
	props, err := swimactor.Props(cfg)
	if err := wiring.Spawn(ctx, props, err, actors.NameSwim); err != nil {
		return err
	}
	m.id, m.view = cfg.NodeID, membership.View{}
	ctx.Request(ctx.ActorSystem().NewLocalPID(actors.NameSwim), &membership.Subscribe{})
	return nil
}

// Runs reports whether Spawn has succeeded.
func (m *Member) Runs() bool { return m.view != nil }

// Receive handles an event of the membership, and ignores other messages. After a [membership.Snapshot] the ring
// contains at least this node.
func (m *Member) Receive(ctx actor.Context) {
	if !m.Runs() {
		return
	}
	switch event := ctx.Message().(type) {
	case *membership.Snapshot:
		m.view.Apply(event)
		for _, other := range m.view.Sorted() {
			SendLiveness(ctx, m.id, other)
		}
	case *membership.Joined, *membership.Updated, *membership.Recovered, *membership.Died, *membership.Left:
		if other := m.view.Apply(event); other != nil {
			SendLiveness(ctx, m.id, other)
		}
	}
}

// Leave is the function [Leave] if the membership runs.
func (m *Member) Leave(ctx actor.Context, then func()) {
	if !m.Runs() {
		then()
		return
	}
	Leave(ctx, then)
}

// ProbePeriod returns the period of a protocol whose defaults may be missing.
func ProbePeriod(protocol swim.Config) time.Duration {
	return cmp.Or(protocol.ProtocolPeriod, swim.DefaultLAN().ProtocolPeriod)
}

// Members asks the membership actor of a system for all members.
func Members(ctx context.Context, system *actor.ActorSystem) ([]*membership.Member, error) {
	res, err := live.Ask(ctx, system, system.NewLocalPID(actors.NameSwim), &membership.GetMembers{})
	members, _ := res.(*membership.Members)
	return members.GetMembers(), err
}
