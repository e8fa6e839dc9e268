package manager

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"go.uber.org/zap"

	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/manager/topicelections"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
	"github.com/hupe1980/rivven-cluster/ringactor/placement"
)

const (
	// kindCreationDelay is how long a new kind waits for as many nodes as it has replicas. Then it is created on the nodes that exist, and gets the other replicas when nodes join.
	// It is shorter than the default timeout of the requests that wait for the kind.
	kindCreationDelay = 7 * time.Second
	// movesPerNode, times the number of nodes, bounds the partitions whose replicas move at the same time.
	movesPerNode = 4
	// emptyMovesPerNode is the same for each ordinary kind that is planned alone, whose replicas have no state to copy.
	emptyMovesPerNode = 32
)

// kindPlanner creates the kinds that nodes announce, and moves their replicas. It runs on the controller.
type kindPlanner struct {
	m *manager
	// reported holds, by group, the version of the wanted replicas that the group has reached and that the metadata
	// doesn't record as settled yet.
	reported map[string]uint64
	// stranded holds the reports of groups that have a leader although no majority of their wanted replicas is up.
	stranded map[string]*partition.UnsettledGroup
	// waiting holds the kinds that wait for more nodes, and since when on the boot clock.
	waiting map[string]time.Duration
	// unserved contains the kinds that no node runs.
	unserved map[string]bool
	// balancedState and balancedNodes are the input of the last plan that found no replica to move.
	balancedState *metadata.State
	balancedNodes []placement.Node
	// notedState is the last state for which noteUsualOwners had nothing left to do.
	notedState *metadata.State

	loads loads
}

func newKindPlanner(m *manager) kindPlanner {
	return kindPlanner{m: m, reported: map[string]uint64{}, stranded: map[string]*partition.UnsettledGroup{}, waiting: map[string]time.Duration{}, unserved: map[string]bool{}}
}

// onReport notes which groups have reached the wanted replicas. A report that doesn't fit the metadata is ignored: the node sends it again while it is true.
func (k *kindPlanner) onReport(ctx actor.Context, from uint64, report *partition.ReportSettled) {
	if !k.m.isController() || !k.m.cache.loaded || len(report.GetGroups())+len(report.GetUnsettled()) > maxReported {
		return
	}
	state := k.m.cache.state
	for _, g := range report.GetGroups() {
		p := k.unsettled(state, g.GetGroup(), g.GetVersion())
		if p != nil && slices.ContainsFunc(p.Replicas, func(r *metadata.KindReplica) bool { return r.NodeId == from }) {
			k.reported[g.GetGroup()] = g.GetVersion()
		}
	}
	k.noteStranded(state, from, report.GetUnsettled())
	if len(k.reported)+len(k.stranded) > 0 {
		k.m.controller.schedulePlan(ctx)
	}
}

// unsettled returns the partition of a group if version is the partition's current version and the metadata doesn't
// record it as settled yet. Otherwise it returns nil.
func (k *kindPlanner) unsettled(state metadata.State, group string, version uint64) *metadata.KindPartition {
	if p := partitionAt(state, group, version); p.GetSettledVersion() != version {
		return p
	}
	return nil
}

// partitionAt returns the partition of a group if version is the partition's current version, and otherwise nil.
func partitionAt(state metadata.State, group string, version uint64) *metadata.KindPartition {
	id, ok := partition.ParseGroup(group)
	p := state.KindPartition(id.Kind, id.Partition)
	if !ok || p == nil || state.Kind(id.Kind).Group(p) != id || p.Version != version {
		return nil
	}
	return p
}

// plan adds the commands that create kinds, split their partitions, and move their replicas and leaders.
func (k *kindPlanner) plan(ctx actor.Context, t *commandBatch) {
	k.settle(t)
	k.adoptStranded(t)
	if t.isFull() { // more urgent commands have filled the batch
		return
	}
	nodes := k.nodes(t.state)
	k.splitToMinimum(t, len(nodes))
	k.planByLoad(t, nodes)
	k.noteUsualOwners(t)
	created := k.nextKind(ctx, t.state, nodes)
	if created == nil && k.isBalanced(t.state, nodes) {
		return
	}
	if k.shrink(t) {
		return // the next plan makes the other moves
	}
	runners := countRunners(nodes)
	hosts := newKindHosts(t.state, nodes, runners)
	sets := replicaSets(t.state, hosts)
	if created != nil {
		restricted := hosts.restrict(created)
		for i := range created.Partitions {
			sets = append(sets, placement.ReplicaSet{Name: created.Name, Index: i, Factor: int(created.ReplicationFactor), Kind: restricted})
		}
	}
	moves, err := planReplicas(sets, hosts.nodes, plannedAlone(t.state, created), false)
	if err != nil {
		k.m.log.Error("planning the replicas of kinds failed", zap.Error(err))
		return
	}
	moves = slices.DeleteFunc(topicelections.Unpaused(t.state, moves), func(m placement.ReplicaMove) bool { // a move could depose a leader mid-split
		return m.Reason == placement.ReplicaBalance && isSplitting(t.state, t.state.KindPartition(m.Name, m.Index))
	})
	k.create(t, created, moves)
	for i := range moves {
		if created == nil || moves[i].Name != created.Name {
			k.move(t, &moves[i])
		}
	}
	k.reportUnserved(t.state, runners)
	if len(moves) == 0 {
		k.balancedState, k.balancedNodes = &t.state, nodes
	}
}

// plannedAlone says which kinds have a plan of their own. Ordinary actors can be spread evenly only if every node has its
// share of that very kind's replicas. Kinds that are too small for that stay in the common plan, or they would all be put on
// the same nodes. created is a kind that the state doesn't have yet, or nil.
func plannedAlone(state metadata.State, created *metadata.Kind) func(kind string) bool {
	level := state.MinFeatureLevel()
	return func(name string) bool {
		k := cmp.Or(state.Kind(name), created)
		isLarge := int(k.GetPartitions()) >= max(state.NodeCount(), 2)
		return k.GetType() == metadata.KindPerPartition || followsOwners(k, level) && isLarge
	}
}

// planReplicas balances the replicas of all kinds together, except for those that have to be planned alone. It returns the
// moves that can start now, or with all the complete plan.
func planReplicas(
	sets []placement.ReplicaSet, nodes []placement.Node, isAlone func(kind string) bool, all bool,
) (moves []placement.ReplicaMove, _ error) {
	plans := [][]placement.ReplicaSet{nil} // the first is the common one
	for len(sets) > 0 {
		count := slices.IndexFunc(sets, func(s placement.ReplicaSet) bool { return s.Name != sets[0].Name })
		if count < 0 {
			count = len(sets)
		}
		if isAlone(sets[0].Name) {
			plans = append(plans, sets[:count])
		} else {
			plans[0] = append(plans[0], sets[:count]...)
		}
		sets = sets[count:]
	}
	for i, plan := range plans {
		limit := emptyMovesPerNode * len(nodes)
		if i == 0 {
			limit = movesPerNode * len(nodes)
		}
		limit += countStalled(plan, nodes)
		if all {
			limit = placement.Unlimited
		}
		more, err := placement.PlanReplicas(plan, nodes, limit)
		if err != nil {
			return nil, err
		}
		moves = append(moves, more...)
	}
	return moves, nil
}

// isBalanced reports whether nothing has changed since a plan without moves.
func (k *kindPlanner) isBalanced(state metadata.State, nodes []placement.Node) bool {
	return k.balancedState != nil && state.SameKinds(*k.balancedState) &&
		slices.EqualFunc(nodes, k.balancedNodes, func(a, b placement.Node) bool { return a.Status == b.Status })
}

// settle records which groups have reached the wanted replicas.
func (k *kindPlanner) settle(t *commandBatch) {
	for _, group := range slices.Sorted(maps.Keys(k.reported)) {
		if t.isFull() {
			return
		}
		if p := k.unsettled(t.state, group, k.reported[group]); p != nil {
			k.m.controller.try(t, &metadata.SettleKindPartition{Kind: p.Kind, Id: t.state.Kind(p.Kind).Id, Partition: p.Partition, Version: p.Version})
		}
		delete(k.reported, group)
	}
}

// nodes returns the registered nodes as placement sees them. The replicas of a node that has left or died are only replaced after a while: it may restart.
func (k *kindPlanner) nodes(state metadata.State) []placement.Node {
	nodes := k.m.controller.nodes(state)
	for i := range nodes {
		n := &nodes[i]
		n.Kinds = state.Node(n.ID).Kinds
		if n.Status == placement.Dead || n.Status == placement.Left {
			n.Status = placement.Dead
			if k.m.monitor.replacementDue(n.ID) {
				n.Status = placement.Lost
			}
		}
	}
	return nodes
}

// countRunners returns, for each kind, the number of nodes that run it and can get replicas.
func countRunners(nodes []placement.Node) map[string]int {
	runners := map[string]int{}
	for i := range nodes {
		if n := &nodes[i]; takesReplicas(n) {
			for _, kind := range n.Kinds {
				runners[kind]++
			}
		}
	}
	return runners
}

// replicaSets returns the partitions of all kinds as placement sees them. A group that has lost its majority can't change its members, so its
// replicas stay until their nodes return or the partition is repaired.
func replicaSets(state metadata.State, hosts *kindHosts) []placement.ReplicaSet {
	nodes := hosts.nodes
	sets := make([]placement.ReplicaSet, 0, state.KindPartitionCount())
	type replica struct {
		id uint64
		up bool
	}
	registered := make(map[uint64]replica, len(nodes))
	for i := range nodes {
		n := &nodes[i]
		registered[n.ID] = replica{state.Node(n.ID).Replica, n.Status == placement.Alive}
	}
	var all []uint64 // the replicas of many partitions, to save allocations
	for k := range state.Kinds() {
		restricted := hosts.restrict(k)
		for p := range state.KindPartitionsOf(k.Name) {
			set := placement.ReplicaSet{
				Name: k.Name, Index: p.Partition, Factor: int(k.ReplicationFactor), Kind: restricted,
				InFlight: p.SettledVersion < p.Version, Pinned: p.SettledVersion == 0, Owner: p.Owner,
			}
			if cap(all)-len(all) < len(p.Replicas) {
				all = make([]uint64, 0, 1024)
			}
			first, up := len(all), 0
			for _, r := range p.Replicas {
				all = append(all, r.NodeId)
				switch current := registered[r.NodeId]; {
				case current.id != r.Replica:
					set.Wiped = append(set.Wiped, r.NodeId)
				case current.up:
					up++
				}
			}
			set.Replicas = all[first:len(all):len(all)]
			if 2*up <= len(p.Replicas) {
				set.Pinned = true
			}
			sets = append(sets, set)
		}
	}
	return sets
}

// countStalled counts the moves that may wait for a node that is down. They must not keep other
// partitions from moving.
func countStalled(sets []placement.ReplicaSet, nodes []placement.Node) int {
	down := map[uint64]bool{}
	for i := range nodes {
		down[nodes[i].ID] = nodes[i].Status != placement.Alive
	}
	stalled := 0
	for i := range sets {
		if s := &sets[i]; s.InFlight && (s.Pinned || slices.ContainsFunc(s.Replicas, func(id uint64) bool { return down[id] })) {
			stalled++
		}
	}
	return stalled
}

func nodeIDs(replicas []*metadata.KindReplica) []uint64 {
	ids := make([]uint64, len(replicas))
	for i, r := range replicas {
		ids[i] = r.NodeId
	}
	return ids
}

// nextKind returns a kind that nodes announce and that can be created now, or nil. A plan creates only one kind,
// because the command may be large.
func (k *kindPlanner) nextKind(ctx actor.Context, state metadata.State, nodes []placement.Node) *metadata.Kind {
	missing := map[string]*metadata.Kind{}
	for _, member := range k.m.monitor.view.Sorted() {
		if !member.Up() || state.Node(member.GetNodeId()) == nil {
			continue
		}
		kinds, _ := k.m.monitor.kindsOf(member)
		for _, kind := range kinds {
			if missing[kind.Name] == nil && state.Kind(kind.Name) == nil {
				missing[kind.Name] = kind
			}
		}
	}
	initialVoters := cmp.Or(k.m.cfg.InitialVoters, metadata.MaxNodes)
	for _, name := range slices.Sorted(maps.Keys(missing)) {
		kind := missing[name]
		factor := int(kind.ReplicationFactor)
		ready := 0
		for i := range nodes {
			if n := &nodes[i]; n.Status == placement.Alive && n.Weight > 0 && !n.Drain && slices.Contains(n.Kinds, name) {
				ready++
			}
		}
		since, waits := k.waiting[name]
		switch {
		case ready >= factor, ready > 0 && ready >= initialVoters:
		case !waits:
			k.waiting[name] = k.m.env.Boot()
			k.m.env.After(kindCreationDelay, ctx.Self(), &planDue{})
			k.m.log.Info("kind waits for more nodes that run it", zap.String("kind", name), zap.Int("registered_nodes", ready), zap.Int("replication_factor", factor))
			continue
		case ready == 0 || k.m.env.Boot()-since < kindCreationDelay:
			continue
		}
		return kind
	}
	return nil
}

// create adds the command that creates a kind with the replicas that were planned.
func (k *kindPlanner) create(t *commandBatch, kind *metadata.Kind, moves []placement.ReplicaMove) {
	if kind == nil {
		return
	}
	command := &metadata.CreateKind{Name: kind.Name, Type: kind.Type, ReplicationFactor: kind.ReplicationFactor, Partitions: make([]*metadata.KindReplicas, kind.Partitions)}
	command.AutoSplit = kind.AutoSplit
	command.ManyKinds = t.state.KindCount() >= metadata.MaxKinds
	fewest := int(kind.ReplicationFactor)
	for i := range moves {
		if m := &moves[i]; m.Name == kind.Name {
			command.Partitions[m.Index] = &metadata.KindReplicas{Replicas: replicasAfter(t.state, nil, m)}
			fewest = min(fewest, len(m.Replicas))
		}
	}
	if !k.m.controller.try(t, command) {
		return
	}
	delete(k.waiting, kind.Name)
	k.m.log.Info("creating a kind", zap.String("kind", kind.Name), zap.Uint32("partitions", kind.Partitions), zap.Uint32("replication_factor", kind.ReplicationFactor))
	if fewest < int(kind.ReplicationFactor) {
		k.m.log.Warn("kind starts with fewer replicas than its replication factor, it gets the others when more nodes join",
			zap.String("kind", kind.Name), zap.Int("replicas", fewest), zap.Uint32("replication_factor", kind.ReplicationFactor))
	}
}

// move adds the command that moves replicas of a partition.
func (k *kindPlanner) move(t *commandBatch, m *placement.ReplicaMove) {
	p := t.state.KindPartition(m.Name, m.Index)
	command := &metadata.MoveKindPartition{
		Kind: m.Name, Id: t.state.Kind(m.Name).Id, Partition: m.Index, Version: p.Version, Replicas: replicasAfter(t.state, p.Replicas, m), Reason: m.Reason.String(),
	}
	if k.m.controller.try(t, command) {
		k.m.metrics.countMove(m.Reason)
		k.m.log.Info("moving replicas", zap.String("kind", m.Name), zap.Uint32("partition", m.Index), zap.Stringer("reason", m.Reason),
			zap.Uint64s("added", m.Added), zap.Uint64s("removed", m.Removed))
	}
}

// replicasAfter returns the replicas of a partition after a move. Added replicas belong to the present data directories
// of their nodes.
func replicasAfter(state metadata.State, before []*metadata.KindReplica, m *placement.ReplicaMove) []*metadata.KindReplica {
	after := make([]*metadata.KindReplica, len(m.Replicas))
	for i, id := range m.Replicas {
		after[i] = &metadata.KindReplica{NodeId: id, Replica: state.Node(id).GetReplica()}
		if at := slices.IndexFunc(before, func(r *metadata.KindReplica) bool { return r.NodeId == id }); at >= 0 && !slices.Contains(m.Added, id) {
			after[i] = before[at]
		}
	}
	return after
}

// reportUnserved warns once of each kind that no node runs any more.
func (k *kindPlanner) reportUnserved(state metadata.State, runners map[string]int) {
	unserved := map[string]bool{}
	for kind := range state.Kinds() {
		if runners[kind.Name] > 0 {
			continue
		}
		unserved[kind.Name] = true
		if !k.unserved[kind.Name] {
			k.m.log.Warn("no node runs a kind, so its requests fail: start a node that runs it, or delete the kind", zap.String("kind", kind.Name))
		}
	}
	k.unserved = unserved
}
