package manager

import (
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"go.uber.org/zap"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/internal/messages/nodeview"
	"github.com/hupe1980/rivven-cluster/internal/process/crashes"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/keymap"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/manager/topicelections"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/topicview"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
	"github.com/hupe1980/rivven-cluster/ringactor/observer"
)

const (
	tickInterval = time.Second
	// indexTicks is the number of ticks between two questions for the log index of the metadata.
	indexTicks = 5
	// groupsRenewalTicks is the number of ticks after which the wanted groups are sent again, because their receiver may have restarted.
	groupsRenewalTicks = 5
)

// manager is the partition manager's actor. It dispatches messages to its parts; each part owns its state and has a file of its own.
type manager struct {
	cfg        Config
	keepConfig func(Config)
	log        *zap.Logger
	env        actors.Env
	metrics    instruments
	tick       *tick
	ticks      int

	// leader is the replica that leads the metadata group, nil while none is known.
	leader *consensus.Peer
	// route is how messages reach the leader's node.
	route observer.Route
	// subscribed is true once the metadata group has answered a subscription.
	subscribed bool
	// standings is what the hosting was told last.
	standings standings
	// hasReportedLoad is true if this node's last load report listed a partition or said that disk space is low.
	hasReportedLoad bool
	usage           usage

	cache      metadataCache
	clients    topicClients
	freshness  freshness
	monitor    nodeMonitor
	reporter   kindReporter
	controller controller
	requests   topicRequests
	groups     kindGroups
	types      typeCheck
	actors     topicActors
	exits      exitWatch
	links      linkWatch
	rooms      roomWatch
	own        ownPartitions
	view       sharedView
	clocks     clockPoll
	// previews counts the answers to GetPlan that are being computed.
	previews int
}

// tick is the manager's own timer. It isn't empty, so that the tick of an earlier incarnation has another address and is ignored.
type tick struct{ _ byte }

func newManager(cfg Config, opened *openedReplicas) *manager {
	m := &manager{cfg: cfg, tick: &tick{}}
	m.cache = metadataCache{m: m}
	m.clients = topicClients{m: m}
	m.monitor = nodeMonitor{m: m, downSince: map[uint64]time.Duration{}, deadOrLeftSince: map[uint64]time.Duration{}, reports: map[uint64]*ReportKinds{}}
	m.reporter = newKindReporter(m)
	m.controller = controller{m: m, retryDelay: planRetries.Min, kinds: newKindPlanner(m), tracked: topicelections.NewPlanner()}
	m.requests = topicRequests{m: m}
	m.groups = kindGroups{m: m, opened: opened, servers: map[string]*server{}, comparedKinds: map[string]uint64{}}
	m.types = typeCheck{m: m, verdicts: map[string]verdict{}}
	m.actors = topicActors{m: m}
	m.exits = exitWatch{m: m}
	m.links = newLinkWatch(m)
	m.rooms = roomWatch{m: m, received: map[uint64]receivedRoom{}}
	m.view, m.clocks = sharedView{m: m, next: map[string][]*actor.PID{}}, clockPoll{m: m}
	return m
}

// Receive handles one message.
func (m *manager) Receive(ctx actor.Context) {
	switch msg := ctx.Message().(type) {
	case *actor.Started:
		m.start(ctx)
	case *actor.Stopping:
		m.groups.stopping = true
		m.groups.opened.release()
		m.view.Publish(&topicview.Table{})
	case *actor.Terminated:
		m.groups.onTerminated(ctx, msg.Who)
		m.actors.onTerminated(msg.Who)
		m.subscribed = m.subscribed && msg.Who.GetId() != m.cfg.Meta.GetId()
	case *actors.PeerUp:
		m.exits.onPeerUp(ctx, msg)
		m.links.onPeerUp(msg)
	case *actors.PeerDown:
		m.exits.onPeerDown(ctx, msg)
		m.links.onPeerDown(msg)

	// Timers.
	case *tick:
		if msg == m.tick {
			m.onTick(ctx)
		}
	case *pingDue:
		m.exits.ping(ctx, msg)
	case *planDue:
		m.controller.alarm.Stop()
		m.controller.schedulePlan(ctx)
	case *backgroundDone:
		m.onBackgroundDone(ctx, msg)
	case *nodeview.CountLed:
		ctx.Respond(m.own.count(m))
	case *planRetry:
		m.controller.onRetry(ctx, msg)
	case Reconfigure:
		m.reconfigure(ctx, msg)
	case *requestRetry:
		m.requests.send(ctx, msg.request)

	case *nodeview.ReadTopics, *nodeview.ConfirmTopics, *nodeview.WriteTopics, *nodeview.AwaitTopics[metadata.State],
		*nodeview.AwaitKinds[metadata.State], *topicview.Refresh, *clientRetry:
		m.clients.receive(ctx)

	// Events of the groups that this node leads.
	case *consensus.GroupSettled:
		m.groups.onSettled(ctx, msg)
	case *consensus.GroupUnsettled:
		m.groups.onUnsettled(ctx, msg)
	case *keymap.Sealed:
		m.onSealed(ctx, msg)
	case *reportDue:
		m.groups.report(ctx)

	// Events of the metadata group.
	case *consensus.Subscribed:
		m.subscribed = true
		ctx.Watch(m.cfg.Meta)
		m.cache.load(ctx, msg.GetApplied())
	case *consensus.LeaderChanged:
		m.onLeaderChanged(ctx, msg)
	case observer.Route:
		m.route = msg
	case *consensus.Applied:
		m.cache.onState(ctx, msg.Entry.Index, msg.State)
	case *nodeview.State:
		m.cache.onState(ctx, msg.Index, msg.View)
	case *consensus.Restored:
		m.cache.load(ctx, msg.Index)

	case *nodeview.Members:
		m.onMembers(ctx, msg)

	// Requests of this node, and of others.
	case *partition.CreateTopic, *partition.DeleteTopic, *partition.GrowTopic, *partition.ListTopics, *partition.DescribeTopic, *partition.GetPlan:
		m.onRequest(ctx, msg, nil)
	case *actors.Inbound:
		m.onRequest(ctx, msg.Message, msg.Peer)
	default:
		m.groups.retireIfAsked(ctx)
	}
}

func (m *manager) start(ctx actor.Context) {
	sys := actors.Of(ctx)
	m.log, m.env, m.metrics = sys.Log().Named("ring"), sys.Env(), newInstruments(sys.Metrics())
	m.view.View = topicview.Of(ctx.ActorSystem())
	m.groups.opened.paused.Store(crashes.Of(ctx.ActorSystem()).Paused())
	if m.cfg.Meta == nil {
		m.cfg.Meta = sys.NewLocalPID(actors.RaftName(actors.GroupMeta))
	}
	if m.cfg.Groups == nil {
		m.cfg.Groups = sys.NewLocalPID(actors.NameGroups)
	}
	if m.cfg.Router == nil {
		m.cfg.Router = sys.NewLocalPID(actors.NameRouter)
	}
	if m.cfg.Membership == nil {
		m.cfg.Membership = sys.NewLocalPID(actors.NameSwim)
	}
	m.groups.opened.servers.Start(ctx)
	nodeview.FollowMembers(ctx, m.cfg.Membership)
	m.onTick(ctx)
}

func (m *manager) reconfigure(ctx actor.Context, changed Reconfigure) {
	m.cfg.ReplicationFactor, m.cfg.FailoverGrace, m.cfg.ReplacementDelay = changed.Settings()
	m.keepConfig(m.cfg)
	// The running timers of nodes that are already down use the old delays, so plan again after the new delays too.
	m.env.After(m.cfg.FailoverGrace, ctx.Self(), &planDue{})
	m.env.After(m.cfg.ReplacementDelay, ctx.Self(), &planDue{})
}

func (m *manager) onTick(ctx actor.Context) {
	m.cache.onTick(ctx)
	m.confirmFreshness(ctx)
	if m.isController() || m.ticks%groupsRenewalTicks == 0 {
		m.publishStandings(ctx)
	}
	m.groups.update(ctx, m.ticks%groupsRenewalTicks == 0)
	m.groups.retryServers(ctx)
	m.groups.raiseReplicas(ctx)
	m.types.record(ctx)
	m.reporter.announce(ctx)
	m.links.onTick(ctx)
	m.rooms.onTick(ctx)
	m.clocks.advance(ctx)
	m.actors.onTick(ctx)
	if m.ticks%loadTicks == 0 {
		m.reportLoad(ctx)
		m.controller.kinds.onLoadTick()
	}
	m.clients.onTick(ctx)
	m.ticks++
	m.controller.advance(ctx)
	m.metrics.observe(m)
	m.env.After(tickInterval, ctx.Self(), m.tick)
}

func (m *manager) onMembers(ctx actor.Context, now *nodeview.Members) {
	m.monitor.view, m.monitor.slow = now.View, slowNodesOf(now.View)
	m.publishStandings(ctx)
	m.onTableChanged(ctx)
	m.controller.advance(ctx)
}

// onTableChanged is called after each change of a node, a topic, a kind or a partition, and of a member.
func (m *manager) onTableChanged(ctx actor.Context) {
	m.controller.planNeeded = true
	m.monitor.updateDownNodes(ctx)
	m.publishDraining()
	if !m.cache.state.SameKinds(m.standings.state) {
		m.publishStandings(ctx)
	}
	m.clients.onTableChanged(ctx)
	m.confirmFreshness(ctx)
	m.groups.update(ctx, false)
	m.clocks.advance(ctx)
	m.actors.sync(ctx)
	m.exits.ping(ctx, nil)
	m.rooms.introduce(ctx)
	m.reporter.announce(ctx)
}

func (m *manager) onLeaderChanged(ctx actor.Context, e *consensus.LeaderChanged) {
	wasController := m.isController()
	m.leader = e.GetLeader()
	m.confirmFreshness(ctx)
	switch {
	case m.isController() && !wasController:
		m.log.Info("became the partition controller", zap.Uint64("term", e.GetTerm()))
		m.controller.start()
	case !m.isController() && wasController:
		m.log.Info("no longer the partition controller", zap.Uint64("term", e.GetTerm()), zap.Uint64("leader", m.leader.GetNodeId()))
		m.controller.stepDown(ctx)
	}
	m.rooms.sent = nil
	m.rooms.introduce(ctx)
	m.controller.advance(ctx)
}

// isController reports whether this node's replica leads the metadata group.
func (m *manager) isController() bool {
	return m.leader != nil && m.leader.GetNodeId() == m.cfg.NodeID
}
