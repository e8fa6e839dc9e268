package grains

import (
	"maps"
	"slices"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/asynkron/protoactor-go/cluster"

	"github.com/hupe1980/rivven-cluster/node/grains/internal/topicpb"
	"github.com/hupe1980/rivven-cluster/ringactor"
)

// grain is an active grain.
//
// A grain often subscribes with its own PID, which would end with its next move. So that is stored as a subscription of
// its identity, which the grain ends when it stops for any other reason.
type grain struct {
	identity *cluster.ClusterIdentity
	topics   map[string]bool // those subscriptions, as far as this activation has seen them; member.mu guards it
}

// aroundGrain is the outermost middleware of grains. It does what protoactor's activator and delivery actor would.
func (a *App) aroundGrain(next actor.ReceiverFunc) actor.ReceiverFunc {
	return func(ctx actor.ReceiverContext, envelope *actor.MessageEnvelope) {
		switch message := envelope.Message.(type) {
		case *actor.Started:
			a.memberOf(ctx.ActorSystem()).activate(asContext(ctx))
		case *actor.Stopped:
			defer a.memberOf(ctx.ActorSystem()).deactivate(asContext(ctx))
		case *topicpb.ToGrain:
			if topic := message.GetWhileActive(); topic != "" {
				a.memberOf(ctx.ActorSystem()).noteTopic(ctx.Self(), topic, true)
			}
			published, err := message.GetMessage().UnmarshalNew()
			if err != nil {
				ctx.ActorSystem().DeadLetter.SendUserMessage(ctx.Self(), message.GetMessage())
				return
			}
			envelope = actor.WrapEnvelope(published)
		}
		next(ctx, envelope)
	}
}

func asContext(ctx actor.ReceiverContext) actor.Context {
	full, _ := ctx.(actor.Context)
	return full
}

func (m *member) activate(ctx actor.Context) {
	id := ringactor.IdentityOf(ctx)
	identity := cluster.NewClusterIdentity(id.Key, id.Kind)
	cluster.SetClusterIdentity(ctx, identity)
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.grains[ctx.Self().GetId()] == nil { // otherwise it restarts
		m.grains[ctx.Self().GetId()] = &grain{identity: identity}
	}
}

func (m *member) deactivate(ctx actor.Context) {
	m.mu.Lock()
	g := m.grains[ctx.Self().GetId()]
	delete(m.grains, ctx.Self().GetId())
	m.mu.Unlock()
	if why := ringactor.StopReasonOf(ctx); g == nil || why == ringactor.StopMoving || why == ringactor.StopReplaced {
		return
	}
	for _, topic := range slices.Sorted(maps.Keys(g.topics)) {
		m.system.Root.Send(pidOf(cluster.TopicActorKind, topic), &topicpb.Change{Remove: []*topicpb.Subscriber{g.subscriber()}})
	}
}

// noteTopic notes whether a PID has subscribed to a topic. It returns nil unless the PID is that of a grain on this node.
func (m *member) noteTopic(pid *actor.PID, topic string, subscribes bool) *grain {
	m.mu.Lock()
	defer m.mu.Unlock()
	g := m.grains[pid.GetId()]
	switch {
	case g == nil || pid.GetAddress() != m.system.Address():
		return nil
	case !subscribes:
		delete(g.topics, topic)
	case g.topics == nil:
		g.topics = map[string]bool{topic: true}
	default:
		g.topics[topic] = true
	}
	return g
}

func (g *grain) subscriber() *topicpb.Subscriber {
	return &topicpb.Subscriber{Kind: g.identity.GetKind(), Identity: g.identity.GetIdentity(), WhileActive: true}
}
