package observer

import (
	"slices"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"go.uber.org/zap"
	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/actors/membership"
	"github.com/hupe1980/rivven-cluster/internal/messages/nodeview"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
)

const (
	// detourAfter is how long the node's replica may know no leader before the proxy asks other
	// replicas. Most elections are over by then.
	detourAfter = time.Second
	// checkInterval is the time between two looks at a replica that has no leader, or is behind.
	checkInterval = 250 * time.Millisecond
)

// ProxyConfig configures the proxy of a node.
type ProxyConfig struct {
	NodeID    uint64
	ClusterID string
	// Group is the node's replica of the metadata, or its observer.
	Group *actor.PID
	// Membership names other nodes while the replica knows none. It may be nil.
	Membership *actor.PID
	// Relayed has the messages that may reach the leader's node through another node, by the id of their actor.
	Relayed map[string][]proto.Message
}

// ProxyProps returns the props of the actor [actors.NameMetadata], through which the other actors of a
// node use the metadata. It answers the same messages as the group's actor.
func ProxyProps(cfg ProxyConfig) *actor.Props {
	subscribed := new(subscribers) // they outlive a restart, as those of a replica do
	return actor.PropsFromProducer(func() actor.Actor { return &proxy{cfg: cfg, subscribers: subscribed} }, actors.Named(actors.NameMetadata))
}

// proxy normally passes requests on to the node's replica, and its events back. While the replica
// doesn't hear the leader, the proxy takes a detour: it also runs an observer, which follows another
// replica.
//
// Both sources have the commands of one log in order, and say when they skip some. So the proxy
// passes on whatever is above the last index that it has published, from either source, and its
// subscribers get each command once.
type proxy struct {
	cfg         ProxyConfig
	env         actors.Env
	log         *zap.Logger
	detouring   actors.Gauge
	relay       relay
	subscribers *subscribers

	// What the node's replica has said.
	self       *consensus.Peer // nil while the proxy has no subscription
	own        *consensus.LeaderChanged
	ownRoute   Route
	ownApplied uint64
	lostAt     time.Duration // since when it has known no leader
	lastLeader string        // the address of the last one that it knew

	detour   *observer // nil unless one is under way
	target   uint64    // the detour ends when the replica has a leader and has applied this index
	checking bool      // a check is scheduled or under way

	// What the subscribers know.
	index  uint64
	state  *metadata.State // at index; nil if the last event had none
	leader *consensus.LeaderChanged
	route  Route
}

func proxyAt(address string) *actor.PID { return actor.NewPID(address, actors.NameMetadata) }

func (p *proxy) Receive(ctx actor.Context) {
	switch m := ctx.Message().(type) {
	case *actor.Started:
		p.start(ctx)
	case *actor.Stopping, *actor.Restarting:
		if p.detour != nil {
			p.detour.stop(ctx)
		}
	case *actor.Terminated:
		p.onTerminated(ctx, m.Who)
	case *timer:
		if m.owner == ctx.Actor() {
			m.run()
		}

	// The node's replica.
	case *consensus.Subscribed:
		p.onSubscribed(ctx, m)
	case *consensus.LeaderChanged:
		p.onOwnLeader(ctx, m)
	case Route:
		p.ownRoute = m
		p.publishLeader(ctx)
	case *consensus.Applied:
		p.ownApplied = m.Entry.Index
		p.onEvent(ctx, m)
	case *consensus.Restored:
		p.ownApplied = m.Index
		p.onEvent(ctx, m)

	// Requests.
	case *actors.Inbound:
		if relayed, ok := m.Message.(*ToLeader); ok && m.Peer != nil {
			p.relay.serve(ctx, m.Peer, relayed, p.own.GetLeader())
		}
	case *consensus.Subscribe:
		p.subscribers.add(ctx, ctx.Sender(), p.greeting()...)
	case *nodeview.GetState:
		if p.detourIsAhead() {
			p.detour.shareState(ctx)
		} else {
			ctx.Forward(p.cfg.Group)
		}
	case *consensus.GetStatus:
		p.serveStatus(ctx, m)
	case *consensus.Query:
		p.serve(ctx, m, p.usesDetour() && !m.GetStale() || p.detourIsAhead() && m.GetStale())
	case *consensus.Propose, *consensus.ReadIndex, *consensus.OpenSession, *consensus.TransferLeadership, *consensus.ChangeMembership:
		p.serve(ctx, m.(proto.Message), p.usesDetour())
	case *consensus.TakeSnapshot:
		ctx.Forward(p.cfg.Group)
	}
}

func (p *proxy) start(ctx actor.Context) {
	sys := actors.Of(ctx)
	p.env, p.log, p.relay = sys.Env(), sys.Log().Named("observer"), newRelay(p.cfg, sys.Metrics())
	p.detouring = sys.Metrics().Gauge("rivven_ring_metadata_detour", "1 while this node's replica of the metadata has no leader or catches up, and the node follows another replica.")
	p.detouring.Set(0)
	p.leader = &consensus.LeaderChanged{Group: actors.GroupMeta}
	p.lostAt = p.env.Boot() - detourAfter + checkInterval // a leader finds a node that starts at once
	p.subscribe(ctx)
}

func (p *proxy) after(ctx actor.Context, d time.Duration, run func()) {
	p.env.After(d, ctx.Self(), &timer{p, run})
}

// subscribe waits for the group's actor, which is missing while a replica replaces an observer.
func (p *proxy) subscribe(ctx actor.Context) {
	if !subscribeTo(ctx, p.cfg.Group) {
		p.after(ctx, subscribeInterval, func() { p.subscribe(ctx) })
	}
}

func (p *proxy) onTerminated(ctx actor.Context, who *actor.PID) {
	if who.GetId() != p.cfg.Group.GetId() {
		p.subscribers.remove(who)
		return
	}
	p.self, p.ownRoute, p.ownApplied = nil, Route{}, 0
	p.endDetour(ctx)
	p.onOwnLeader(ctx, &consensus.LeaderChanged{Group: actors.GroupMeta, Term: p.own.GetTerm()})
	p.subscribe(ctx)
}

// onSubscribed begins the events of the replica.
func (p *proxy) onSubscribed(ctx actor.Context, m *consensus.Subscribed) {
	if p.self != nil {
		return
	}
	if p.self, p.ownApplied = m.GetSelf(), m.GetApplied(); m.GetApplied() > p.index {
		p.index, p.state = m.GetApplied(), nil
	}
	for _, event := range p.greeting() {
		p.subscribers.publish(ctx, event)
	}
}

// greeting returns the events with which a subscription begins. They wait for the replica's own.
func (p *proxy) greeting() []any {
	if p.self == nil {
		return nil
	}
	return []any{&consensus.Subscribed{Applied: p.index, Self: p.self}, p.route, p.leader}
}

func (p *proxy) onOwnLeader(ctx actor.Context, m *consensus.LeaderChanged) {
	if p.own.GetLeader() != nil {
		p.lostAt, p.lastLeader = p.env.Boot(), p.own.GetLeader().GetAddress()
	}
	p.own = m
	p.publishLeader(ctx)
	p.scheduleCheck(ctx)
}

// onEvent handles an event of either source.
func (p *proxy) onEvent(ctx actor.Context, event any) {
	switch e := event.(type) {
	case *consensus.Applied:
		if e.Entry.Index <= p.index {
			return
		}
		p.index, p.state = e.Entry.Index, nil
		if state, ok := e.State.(metadata.State); ok && e.Err == nil {
			p.state = &state
		}
		p.subscribers.publish(ctx, e)
	case *consensus.Restored:
		if e.Index > p.index {
			p.index, p.state = e.Index, nil
			p.subscribers.publish(ctx, e)
		}
	default:
		p.publishLeader(ctx)
	}
}

// usesDetour reports whether the leader is the one that the detour knows. Only the node's own replica
// can say that this node leads: another one may not have noticed yet that it has stepped down.
func (p *proxy) usesDetour() bool {
	if p.detour == nil || p.detour.leader() == nil || p.detour.leader().GetNodeId() == p.cfg.NodeID {
		return false
	}
	return p.own.GetLeader() == nil || p.own.GetTerm() <= p.detour.status.GetTerm() && p.own.GetLeader().GetNodeId() != p.cfg.NodeID
}

func (p *proxy) detourIsAhead() bool {
	return p.detour != nil && p.detour.loaded && p.detour.index > p.ownApplied
}

func (p *proxy) publishLeader(ctx actor.Context) {
	leader, route := p.own, p.ownRoute
	if p.usesDetour() {
		leader, route = p.detour.leaderChanged(), p.detour.route
	}
	if route != p.route {
		p.route = route
		p.subscribers.publish(ctx, route)
	}
	if leader != nil && !proto.Equal(leader, p.leader) {
		p.leader = leader
		p.subscribers.publish(ctx, leader)
	}
}

func (p *proxy) serve(ctx actor.Context, request proto.Message, byDetour bool) {
	if byDetour {
		p.detour.serve(ctx, request)
		return
	}
	ctx.Forward(p.cfg.Group)
}

// serveStatus answers after the events that the status counts as applied. The replica's answer may
// overtake them, so it goes through the mailbox again.
func (p *proxy) serveStatus(ctx actor.Context, m *consensus.GetStatus) {
	if p.usesDetour() && p.detour.loaded {
		p.detour.serve(ctx, m)
		return
	}
	sender := ctx.Sender()
	actors.Ask(ctx, p.cfg.Group, m, localAskTimeout, func(res any, err error) {
		if err != nil {
			res = consensus.NewFailed(consensus.CodeDropped, "this node's replica of the metadata does not answer", nil)
		}
		if sender != nil {
			ctx.Send(ctx.Self(), &timer{p, func() { ctx.Send(sender, res) }})
		}
	})
}

// scheduleCheck looks at the replica for as long as it has no leader or a detour is under way.
func (p *proxy) scheduleCheck(ctx actor.Context) {
	if p.checking || p.self == nil || p.own.GetLeader() != nil && p.detour == nil {
		return
	}
	p.checking = true
	p.after(ctx, checkInterval, func() {
		if p.self == nil {
			p.checking = false
			return
		}
		actors.Ask(ctx, p.cfg.Group, &consensus.GetStatus{}, localAskTimeout, func(res any, _ error) {
			if status, ok := res.(*consensus.Status); ok && p.self != nil {
				p.check(ctx, status)
			}
			p.checking = false
			p.scheduleCheck(ctx)
		})
	})
}

// check begins or ends the detour. A halted replica gets none: it may have another history than the
// others, and its node is meant to fail loudly.
func (p *proxy) check(ctx actor.Context, status *consensus.Status) {
	hasLeader := p.own.GetLeader() != nil
	switch {
	case status.GetRole() == consensus.RoleObserver, status.GetHalted() != "":
		p.endDetour(ctx)
	case p.detour != nil && hasLeader && status.GetApplied() >= p.target:
		p.endDetour(ctx)
	case p.detour != nil:
		p.target = p.index // under load the replica may never have the very newest index
	case !hasLeader && p.env.Boot()-p.lostAt >= detourAfter:
		p.findReplicas(ctx, status)
	}
}

// findReplicas begins the detour with the replicas that this one knows. One that has never heard a
// leader knows none, and tries the members.
func (p *proxy) findReplicas(ctx actor.Context, status *consensus.Status) {
	if known := replicasOf(status); len(known) > 0 || p.cfg.Membership == nil {
		p.beginDetour(ctx, known)
		return
	}
	actors.Ask(ctx, p.cfg.Membership, &membership.GetMembers{}, checkInterval, func(res any, _ error) {
		members, _ := res.(*membership.Members)
		var addresses []string
		for _, m := range members.GetMembers() {
			if m.Up() {
				addresses = append(addresses, m.GetAddress())
			}
		}
		p.beginDetour(ctx, addresses)
	})
}

func (p *proxy) beginDetour(ctx actor.Context, addresses []string) {
	own := ctx.Self().GetAddress()
	addresses = slices.DeleteFunc(addresses, func(address string) bool { return address == own })
	if p.detour != nil || p.self == nil || len(addresses) == 0 {
		return
	}
	p.log.Info("this node's replica of the metadata knows no leader, asking other replicas")
	cfg := Config{NodeID: p.cfg.NodeID, Replica: p.self.GetReplica(), Address: own, Replicas: addresses}
	p.detour = &observer{cfg: cfg.withDefaults(), publish: p.onEvent, index: p.index, unreached: p.lastLeader}
	if p.state != nil {
		p.detour.state, p.detour.loaded = *p.state, true
	}
	p.target = p.index
	p.detouring.Set(1)
	p.detour.start(ctx)
}

// endDetour lets the requests that are under way end by themselves.
func (p *proxy) endDetour(ctx actor.Context) {
	if p.detour != nil {
		p.detour.stopped, p.detour = true, nil
		p.detouring.Set(0)
		p.publishLeader(ctx)
	}
}
