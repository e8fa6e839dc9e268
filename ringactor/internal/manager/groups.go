package manager

import (
	"maps"
	"slices"
	"strings"

	"github.com/asynkron/protoactor-go/actor"
	"go.uber.org/zap"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
)

// maxReported bounds the groups in one report to the controller.
const maxReported = 1_000

// kindGroups tells the actor [actors.NameGroups] which replicas of kinds this node should have, and the router where they are. It runs the servers of their partitions, and reports
// to the controller which groups have reached the wanted replicas.
type kindGroups struct {
	m      *manager
	opened *openedReplicas
	// sentState is the state that the hosting actor and the router received last, sentIndex the last log index at which
	// the kinds were still the same, and sentGroups the message with the groups that this node runs in that state.
	sentState  *metadata.State
	sentIndex  uint64
	sentGroups *consensus.HostGroups
	wanted     wantedGroups // what sentGroups was made from
	// directory is the view of the metadata that the servers were last given.
	directory *directory
	// servers holds the running servers by the name of the group.
	servers map[string]*server
	// stopping is set once the manager stops, and its servers with it.
	stopping bool
	// retryNeeded is true if a server could not be started or has stopped by itself.
	retryNeeded bool
	// openedCount is the number of opened replicas when syncServers last ran.
	openedCount int
	// unreported collects the groups for the next report to the controller. While it isn't nil, a reportDue is in the mailbox.
	unreported *partition.ReportSettled
	// comparedKinds holds the ids of the kinds whose settings were already compared with this node's settings.
	comparedKinds map[string]uint64
	// raising is set while a proposal of raiseReplicas is in flight.
	raising bool
}

type server struct {
	pid      *actor.PID
	replica  Replica
	stopping bool
	// releasing is true while the server finishes a handover. It is stopped after that if it is still unwanted.
	releasing, unwanted bool
}

// reportDue is sent to the manager itself. It arrives after the GroupSettled events that are already in the mailbox, so
// that they go into one report.
type reportDue struct{}

// update sends the wanted groups to the hosting actor and to the router if they have changed. With again it sends them in any case, because a receiver may have restarted.
func (g *kindGroups) update(ctx actor.Context, again bool) {
	cache := &g.m.cache
	if !g.m.freshness.confirmed {
		return
	}
	state := cache.state
	g.sentIndex = cache.index
	var moved []*metadata.KindPartition
	sameGroups := g.sentState != nil
	if sameGroups {
		moved, sameGroups = movedPartitions(*g.sentState, state)
	}
	if !sameGroups {
		g.opened.setFeatureLevel(state.MinFeatureLevel())
		g.checkTypes(ctx, state)
	}
	g.setDirectory(ctx, !sameGroups)
	var changed []string
	switch {
	case !sameGroups:
		g.rebuild(ctx)
	case len(moved) > 0:
		changed = g.patch(ctx, moved)
	case !again:
		return
	}
	list := *g.sentGroups
	if !again {
		list.Changed = changed
	}
	ctx.Request(g.m.cfg.Groups, &list)
	ctx.Send(g.m.cfg.Router, g.opened.servers.RouterTable(g.m.reporter.routerTable(*g.sentState), sameGroups && !again))
}

// checkTypes stops the servers of the kinds that this node has begun or ceased to serve. When they have stopped,
// syncServers starts the right ones.
func (g *kindGroups) checkTypes(ctx actor.Context, state metadata.State) {
	changed := g.m.types.judge(ctx, state)
	g.m.types.record(ctx)
	if len(changed) == 0 {
		return
	}
	for _, group := range slices.Sorted(maps.Keys(g.servers)) {
		if id, _ := partition.ParseGroup(group); slices.Contains(changed, id.Kind) {
			g.stopServer(ctx, group)
		}
	}
	g.m.reporter.announce(ctx)
}

// serves reports whether this node runs a kind, and its types don't conflict.
func (g *kindGroups) serves(k *metadata.Kind) bool {
	return g.opened.runs(k) && g.m.types.admissionOf(k.Name) != conflicting
}

// standsIn reports whether this node can only finish the transactions of a kind.
func (g *kindGroups) standsIn(k *metadata.Kind) bool {
	return g.opened.standsIn(k) || g.m.types.admissionOf(k.Name) == conflicting
}

// rebuild derives all groups and servers from the present state.
func (g *kindGroups) rebuild(ctx actor.Context) {
	state := g.m.cache.state
	g.wanted = newWantedGroups(state, g.m.cache.index, g.m.cfg.NodeID, g.opened)
	g.sentState = &state
	g.sentGroups = &consensus.HostGroups{Groups: g.wanted.onThisNode(), Locate: g.wanted.locate}
	g.compareSettings()
	g.syncServers(ctx)
}

// patch has the result of rebuild if only some partitions have moved. It returns the names of the groups that have changed.
func (g *kindGroups) patch(ctx actor.Context, moved []*metadata.KindPartition) (names []string) {
	state, list := g.m.cache.state, *g.sentGroups
	var changed []*metadata.KindPartition
	g.wanted, changed = g.wanted.next(state, g.m.cache.index, moved)
	list.Groups, list.Locate = g.wanted.patched(list.Groups, changed), g.wanted.locate
	g.sentState, g.sentGroups = &state, &list
	for _, p := range changed {
		names = append(names, state.Kind(p.Kind).Group(p).Name())
	}
	for _, p := range moved {
		k := state.Kind(p.Kind)
		switch id := k.Group(p); {
		case g.serves(k) && isWantedOn(state.Node(g.m.cfg.NodeID), p):
			g.startServer(ctx, k, id)
		case g.opened.has(id.Name()):
			g.syncOpened(ctx, id.Name())
		}
	}
	g.m.metrics.servers.Set(float64(len(g.servers)))
	return names
}

// isWantedOn reports whether a partition should have a replica on a node, in its present data directory.
func isWantedOn(n *metadata.Node, p *metadata.KindPartition) bool {
	return slices.ContainsFunc(p.Replicas, func(r *metadata.KindReplica) bool { return r.NodeId == n.GetNodeId() && r.Replica == n.GetReplica() })
}

// locate implements Locate of [consensus.HostGroups].
func (w wantedGroups) locate(group string) (consensus.HostedGroup, bool) {
	id, ok := partition.ParseGroup(group)
	if k := w.state.Kind(id.Kind); ok && k != nil && k.Id <= id.KindID {
		switch p := w.state.KindPartition(id.Kind, id.Partition); {
		case p == nil, id.KindID < p.LowestGroupId: // also the child of a split that was cancelled
		case k.Group(p) == id:
			return w.hostedGroup(k, p), true
		default: // a repair has replaced this group, or is still creating it
			return consensus.HostedGroup{Group: group, Fenced: id.KindID < p.GroupId}, true
		}
	}
	// A kind's id is the log index of its creation. If the state includes that index and lacks the group, the group was
	// deleted.
	return consensus.HostedGroup{Group: group}, !ok || id.KindID > w.index
}

func (w wantedGroups) hostedGroup(k *metadata.Kind, p *metadata.KindPartition) consensus.HostedGroup {
	id := k.Group(p)
	hosted := consensus.HostedGroup{Group: id.Name(), Version: p.Version, SettledVersion: p.SettledVersion, Machine: w.opened.machine(k, id)}
	leader := w.preferredLeader(k, p)
	for _, r := range p.Replicas {
		n := w.state.Node(r.NodeId)
		hosted.Replicas = append(hosted.Replicas, consensus.HostedReplica{
			Peer:    &consensus.Peer{NodeId: r.NodeId, Replica: r.Replica, Address: n.GetAddress()},
			CanLead: canLead(n, k.Name), Preferred: leader == r.NodeId,
		})
	}
	return hosted
}

// compareSettings warns once if a kind was created with other settings than this node has.
func (g *kindGroups) compareSettings() {
	for i := range g.m.cfg.Kinds {
		own := g.m.cfg.Kinds[i].toMetadata()
		created := g.m.cache.state.Kind(own.Name)
		if created == nil || g.comparedKinds[own.Name] == created.Id {
			continue
		}
		g.comparedKinds[own.Name] = created.Id
		fields := []zap.Field{zap.String("kind", own.Name), zap.String("created", kindTagValue(created)), zap.String("configured", kindTagValue(own))}
		switch {
		case own.Type != created.Type:
			g.m.log.Error("kind has another type in the cluster, this node doesn't run it: give one of the two another name", fields...)
		case len(g.m.cfg.Kinds[i].NeededBy) > 0: // raiseReplicas changes this kind's replication factor
		case isLedger(g.m.cfg.Kinds[i]): // the controller has chosen its replication factor
		case own.Partitions != created.Partitions && !own.AutoSplit && created.ResizedAt == 0,
			own.ReplicationFactor != created.ReplicationFactor:
			g.m.log.Warn(`kind has other settings in the cluster, which stay: "kinds update" changes them`, fields...)
		}
	}
}

// raiseReplicas raises the replication factor of each built-in kind to the highest factor among the kinds that depend
// on it. The controller can't do that, because only the nodes that run a kind know what it depends on.
func (g *kindGroups) raiseReplicas(ctx actor.Context) {
	state := g.m.cache.state
	for i := range g.m.cfg.Kinds {
		own, needed := &g.m.cfg.Kinds[i], uint32(0)
		for _, name := range own.NeededBy {
			needed = max(needed, state.Kind(name).GetReplicationFactor())
		}
		k := state.Kind(own.Name)
		if k == nil || k.ReplicationFactor >= needed || g.raising || !g.m.freshness.confirmed {
			continue
		}
		command := &metadata.UpdateKind{Name: k.Name, Id: k.Id, ReplicationFactor: needed}
		g.raising = true
		actors.Ask(ctx, g.m.cfg.Meta, consensus.NewPropose(command), g.m.cfg.RequestTimeout, func(res any, err error) {
			g.raising = false
			if _, err := consensus.Reply[*consensus.Proposed](res, err); err == nil {
				g.m.log.Info("kind gets as many replicas as those that depend on it", zap.String("kind", k.Name), zap.Uint32("replication_factor", needed))
			}
		})
	}
}

// retryServers restarts the servers that have failed. It also starts servers for replicas that run although they are no
// longer wanted, because these vote, and may lead, until the group has removed them.
func (g *kindGroups) retryServers(ctx actor.Context) {
	if g.retryNeeded || g.opened.count() != g.openedCount {
		g.syncServers(ctx)
	}
}

// syncServers starts and stops servers until there is one for each partition that this node runs and has a replica of.
// If no node with a replica runs a durable kind, the partition gets a stand-in: a server that can finish transactions
// without the app's code.
func (g *kindGroups) syncServers(ctx actor.Context) {
	if g.sentState == nil {
		return
	}
	g.retryNeeded = false
	state, wanted := *g.sentState, map[string]bool{}
	self := state.Node(g.m.cfg.NodeID)
	for i := range g.m.cfg.Kinds {
		k := state.Kind(g.m.cfg.Kinds[i].Name)
		if k == nil || !g.serves(k) {
			continue
		}
		for p := range state.KindPartitionsOf(k.Name) {
			if isWantedOn(self, p) {
				id := k.Group(p)
				wanted[id.Name()] = true
				g.startServer(ctx, k, id)
			}
		}
	}
	opened := g.opened.groups()
	g.openedCount = len(opened) // replicas open on other goroutines
	for _, group := range opened {
		if !wanted[group] {
			g.syncOpened(ctx, group)
		}
	}
	g.m.metrics.servers.Set(float64(len(g.servers)))
}

// syncOpened starts or stops the server of an opened replica that isn't wanted here, or whose kind this node doesn't run.
func (g *kindGroups) syncOpened(ctx actor.Context, group string) {
	id, _ := partition.ParseGroup(group)
	if id.KindID > g.sentIndex { // this node's metadata still lags after a restart
		return
	}
	state := *g.sentState
	k, p := state.Kind(id.Kind), state.KindPartition(id.Kind, id.Partition)
	switch deleted := k.Group(p) != id; {
	case deleted:
		g.opened.forget(group)
		g.openedCount--
		if k.GetId() <= id.KindID && id.KindID < k.GetResizedAt() {
			g.releaseServer(ctx, group, true)
		} else {
			g.stopServer(ctx, group)
		}
	case g.standsIn(k) && hasRunner(state, p): // a node with the kind's code will take over
		g.stopServer(ctx, group)
	case isWantedOn(state.Node(g.m.cfg.NodeID), p), p.GetSettledVersion() < p.GetVersion(): // the replica may lead until others have replaced it
		g.startServer(ctx, k, id)
	default:
		g.releaseServer(ctx, group, false)
	}
}

// hasRunner reports whether a partition has a replica on a live node that can lead it with the kind's handler.
func hasRunner(state metadata.State, p *metadata.KindPartition) bool {
	return slices.ContainsFunc(p.GetReplicas(), func(r *metadata.KindReplica) bool {
		n := state.Node(r.NodeId)
		return n.GetState() == metadata.NodeAlive && canLead(n, p.GetKind())
	})
}

func (g *kindGroups) startServer(ctx actor.Context, k *metadata.Kind, id partition.Group) {
	group := id.Name()
	admission := g.m.types.admissionOf(k.Name)
	if running := g.servers[group]; running != nil {
		running.unwanted = false
		return
	}
	if admission == recording {
		return
	}
	r, err := g.opened.open(k, id)
	if admission == conflicting {
		r.Server = r.StandIn
	}
	if err == nil && r.Server == nil {
		return
	}
	var pid *actor.PID
	if err == nil {
		name := actors.DurablePrefix + group
		pid, err = ctx.SpawnNamed(r.Server.Clone(actors.Named(name)), name)
	}
	if err != nil {
		g.retryNeeded = true
		g.m.log.Error("starting the server of a partition failed, retrying", zap.String("group", group), zap.Error(err))
		return
	}
	g.servers[group] = &server{pid: pid, replica: r}
}

func (g *kindGroups) stopServer(ctx actor.Context, group string) {
	if s := g.servers[group]; s != nil && !s.stopping {
		s.stopping = true
		ctx.Stop(s.pid)
	}
}

// releaseServer stops a server once it has passed on what its successors need.
func (g *kindGroups) releaseServer(ctx actor.Context, group string, resized bool) {
	s := g.servers[group]
	if s == nil || s.replica.Release == nil {
		g.stopServer(ctx, group)
		return
	}
	s.unwanted = true
	if s.releasing && !resized || s.stopping {
		return
	}
	s.releasing = true
	s.replica.Release(ctx, s.pid, resized, func(any, error) {
		s.releasing = false
		if s.unwanted && g.servers[group] == s {
			g.stopServer(ctx, group)
		}
	})
}

// retireIfAsked makes the servers that can do so hand their partitions over, if the present message asks for that.
// Then it answers the sender.
func (g *kindGroups) retireIfAsked(ctx actor.Context) {
	answer := g.opened.servers.DrainAnswer(ctx.Message())
	if answer == nil {
		return
	}
	sender, waiting := ctx.Sender(), 1
	done := func(any, error) {
		if waiting--; waiting == 0 && sender != nil {
			ctx.Send(sender, answer)
		}
	}
	for _, group := range slices.Sorted(maps.Keys(g.servers)) {
		if s := g.servers[group]; s.replica.Retire != nil {
			waiting++
			s.replica.Retire(ctx, s.pid, done)
		}
	}
	done(nil, nil)
}

// onTerminated forgets a server. A server that stopped by itself is started again at the next tick.
func (g *kindGroups) onTerminated(ctx actor.Context, who *actor.PID) {
	group := strings.TrimPrefix(who.GetId(), actors.DurablePrefix)
	ended := g.servers[group]
	if ended == nil || g.stopping {
		return
	}
	delete(g.servers, group)
	if ended.stopping {
		g.syncServers(ctx)
		return
	}
	g.retryNeeded = true
	g.m.log.Warn("the server of a partition stopped by itself, restarting it", zap.String("group", group))
}

// onSettled reports a group to the controller, together with those whose events are in the mailbox. If a report is lost, the group sends its event again.
func (g *kindGroups) onSettled(ctx actor.Context, e *consensus.GroupSettled) {
	report := g.nextReport(ctx)
	report.Groups = append(report.Groups, &partition.SettledGroup{Group: e.Group, Version: e.Version})
}

func (g *kindGroups) onUnsettled(ctx actor.Context, e *consensus.GroupUnsettled) {
	report := g.nextReport(ctx)
	report.Unsettled = append(report.Unsettled, &partition.UnsettledGroup{Group: e.Group, Version: e.Version, Voters: e.Voters})
}

// nextReport returns the report to add a group to. If the current report is full, it is first sent to the controller.
func (g *kindGroups) nextReport(ctx actor.Context) *partition.ReportSettled {
	if len(g.unreported.GetGroups())+len(g.unreported.GetUnsettled()) == maxReported {
		g.report(ctx)
	}
	if g.unreported == nil {
		g.unreported = &partition.ReportSettled{}
		ctx.Send(ctx.Self(), &reportDue{})
	}
	return g.unreported
}

func (g *kindGroups) report(ctx actor.Context) {
	report := g.unreported
	g.unreported = nil
	switch {
	case report == nil:
	case g.m.isController():
		g.m.controller.kinds.onReport(ctx, g.m.cfg.NodeID, report)
	case g.m.leader != nil:
		ctx.Send(g.m.toController(report))
	}
}
