package manager

import (
	"cmp"
	"maps"
	"math"
	"slices"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"go.uber.org/zap"

	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/internal/leaderrank"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/manager/autoscale"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/manager/topicelections"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
	"github.com/hupe1980/rivven-cluster/ringactor/placement"
)

const (
	// loadTicks is the number of ticks between two reports of a node's load, and between two plans that balance loads.
	loadTicks = 10
	// loadLifetime is how long the controller uses a node's report of its load.
	loadLifetime = 25 * time.Second
	// A load report omits a partition whose size and load are below these, unless its transactions span other partitions.
	reportedBytes = 1 << 20
	reportedBusy  = 10
	// tradePlans is how many plans in a row must suggest the same trade of replicas before it is made. A few plans may
	// lack a partition's size, while that partition or the metadata change their leader.
	tradePlans = 4

	reasonSize = "balance of sizes"
	reasonLoad = "balance of loads"
)

// reportLoad sends the controller the sizes and loads of the partitions that this node leads.
func (m *manager) reportLoad(ctx actor.Context) {
	report := &partition.ReportLoad{Processors: 1}
	if env, ok := m.env.(processorCounter); ok {
		report.Processors = uint32(env.Processors()) //nolint:gosec // positive and small
	}
	for _, l := range m.groups.opened.servers.Loads() {
		if l.Bytes >= reportedBytes || l.Busy >= reportedBusy || l.Hops > 0 {
			report.Groups = append(report.Groups, l)
		}
	}
	slices.SortStableFunc(report.Groups, func(a, b *partition.GroupLoad) int {
		return cmp.Or(cmp.Compare(b.Busy/reportedBusy, a.Busy/reportedBusy), cmp.Compare(b.Bytes, a.Bytes))
	})
	report.Groups = report.Groups[:min(len(report.Groups), maxReported)]
	m.addUsage(ctx, report)
	reported := m.hasReportedLoad
	switch m.hasReportedLoad = len(report.Groups) > 0 || report.DiskFreeBytes != nil; {
	case !reported && !m.hasReportedLoad:
	case m.isController():
		m.controller.kinds.onLoad(m.cfg.NodeID, report)
	case m.leader != nil:
		ctx.Send(m.toController(report))
	}
}

// loads holds the nodes' load reports on the controller, and what the balancing remembers between plans.
type loads struct {
	reports map[uint64]loadReport // by node
	due     bool
	homes   autoscale.Homes

	trade   autoscale.Trade
	planned int // how many plans in a row have suggested trade
}

type loadReport struct {
	*partition.ReportLoad
	at time.Duration
}

func (k *kindPlanner) onLoad(from uint64, report *partition.ReportLoad) {
	if !k.m.isController() || k.m.cache.state.Node(from) == nil || len(report.GetGroups()) > maxReported {
		return
	}
	if k.loads.reports == nil {
		k.loads.reports = map[uint64]loadReport{}
	}
	k.loads.reports[from] = loadReport{report, k.m.env.Boot()}
}

func (k *kindPlanner) onLoadTick() {
	for _, node := range slices.Sorted(maps.Keys(k.loads.reports)) {
		if k.m.env.Boot()-k.loads.reports[node].at > loadLifetime {
			delete(k.loads.reports, node)
		}
	}
	if k.m.isController() && (len(k.loads.reports) > 0 || hasHomes(k.m.cache.state)) {
		k.loads.due, k.m.controller.planNeeded = true, true
	}
}

// planByLoad adds the moves and splits that even out the nodes' loads and stored bytes. It waits until the replicas are
// evenly spread by number.
func (k *kindPlanner) planByLoad(t *commandBatch, all []placement.Node) {
	if !k.loads.due || !k.isBalanced(t.state, all) {
		return
	}
	k.loads.due = false
	nodes, partitions := k.balanceNodes(all), k.balancePartitions(t.state)
	if changes := k.loads.homes.Plan(k.m.env.Boot(), nodes, partitions); len(changes) > 0 {
		k.changeHomes(t, changes)
		return // the loads are about to change
	}
	moves, splits := autoscale.PlanLoad(nodes, partitions)
	paused := topicelections.BalancePaused(t.state)
	moves = slices.DeleteFunc(moves, func(m autoscale.LeaderMove) bool { return paused && m.Exchange != nil })
	k.keepLeaders(t, partitions, moves, splits)
	for _, move := range moves {
		k.moveLeader(t, move)
	}
	for _, split := range splits {
		k.split(t, t.state.KindPartition(split.Partition.Kind, split.Partition.Index), split.Reason, len(all))
	}
	trade, ok := autoscale.PlanSize(nodes, partitions)
	if !ok || paused || trade != k.loads.trade || len(moves)+len(splits) > 0 || slices.ContainsFunc(all, isDown) {
		k.loads.trade, k.loads.planned = trade, 0
	}
	if k.loads.planned++; ok && k.loads.planned == tradePlans && len(t.commands)+2 <= maxBatch {
		k.moveReplica(t, trade.Large, trade.From, trade.To, reasonSize)
		k.moveReplica(t, trade.Small, trade.To, trade.From, reasonSize)
		k.loads.planned = 0
	}
}

func hasHomes(state metadata.State) bool {
	for kind := range state.Kinds() {
		if kind.Home != 0 {
			return true
		}
	}
	return false
}

func (k *kindPlanner) changeHomes(t *commandBatch, changes []autoscale.HomeChange) {
	for _, c := range changes {
		added := k.m.controller.try(t, &metadata.SetKindHome{Name: c.Kind, Id: t.state.Kind(c.Kind).Id, Home: c.Node})
		if added {
			k.m.metrics.countMove(placement.LeaderBalance)
			k.m.log.Info("changing the home of a kind's leaders", zap.String("kind", c.Kind), zap.Uint64("home", c.Node), zap.String("reason", c.Reason))
		}
	}
}

// keepLeaders pins the busy partitions of a kind to their present leaders before a split or a move for load changes
// that kind. Otherwise the change would redistribute all the kind's leaderships, whatever their load.
func (k *kindPlanner) keepLeaders(t *commandBatch, partitions []autoscale.Partition, moves []autoscale.LeaderMove, splits []autoscale.Split) {
	changes := map[string]bool{}
	for _, move := range moves {
		changes[move.Partition.Kind] = true
	}
	for _, split := range splits {
		changes[split.Partition.Kind] = changes[split.Partition.Kind] || split.ForLoad
	}
	for i := range partitions {
		p := &partitions[i]
		if changes[p.Kind] && p.Home == 0 && p.Busy >= reportedBusy && p.Leader == p.Preferred && t.state.KindPartition(p.Kind, p.Index).PreferredLeader != p.Leader {
			k.preferLeader(t, p, p.Leader)
		}
	}
}

func (k *kindPlanner) preferLeader(t *commandBatch, p *autoscale.Partition, node uint64) bool {
	return k.m.controller.try(t, &metadata.PreferLeader{Kind: p.Kind, Id: t.state.Kind(p.Kind).Id, Partition: p.Index, NodeId: node})
}

func (k *kindPlanner) moveLeader(t *commandBatch, move autoscale.LeaderMove) {
	p := move.Partition
	if other := move.Exchange; other != nil {
		if len(t.commands)+3 > maxBatch {
			return
		}
		k.moveReplica(t, p.ID(), p.Leader, move.To, reasonLoad)
		k.moveReplica(t, other.ID(), move.To, p.Leader, reasonLoad)
	}
	if k.preferLeader(t, p, move.To) {
		k.m.metrics.countMove(placement.LeaderBalance)
		k.m.log.Info("moving a leadership to a node with less load", zap.String("kind", p.Kind), zap.Uint32("partition", p.Index), zap.Uint64("to", move.To))
	}
}

func isDown(n placement.Node) bool { return n.Status != placement.Alive && n.Status != placement.Lost }

func (k *kindPlanner) moveReplica(t *commandBatch, id autoscale.PartitionID, from, to uint64, reason string) {
	p := t.state.KindPartition(id.Kind, id.Index)
	move := &placement.ReplicaMove{Replicas: nodeIDs(p.Replicas), Added: []uint64{to}}
	move.Replicas[slices.Index(move.Replicas, from)] = to
	slices.Sort(move.Replicas)
	command := &metadata.MoveKindPartition{
		Kind: p.Kind, Id: t.state.Kind(p.Kind).Id, Partition: p.Partition, Version: p.Version, Replicas: replicasAfter(t.state, p.Replicas, move), Reason: reason,
	}
	if k.m.controller.try(t, command) {
		k.m.metrics.countMove(placement.ReplicaBalance)
		k.m.log.Info("moving replicas", zap.String("kind", p.Kind), zap.Uint32("partition", p.Partition), zap.String("reason", reason),
			zap.Uint64s("added", move.Added), zap.Uint64s("removed", []uint64{from}))
	}
}

// balanceNodes returns the nodes that may get replicas. A node that hasn't reported is assumed to have as few
// processors as the smallest node that has.
func (k *kindPlanner) balanceNodes(all []placement.Node) (nodes []autoscale.Node) {
	fewest := uint32(0)
	for _, n := range all {
		if processors := k.loads.reports[n.ID].GetProcessors(); processors > 0 {
			fewest = min(cmp.Or(fewest, processors), processors)
		}
	}
	for _, n := range all {
		if n.Status == placement.Alive && !n.Drain && n.Weight > 0 {
			report := k.loads.reports[n.ID].ReportLoad
			nodes = append(nodes, autoscale.Node{
				ID: n.ID, Zone: n.Zone, Rack: n.Rack, Weight: n.Weight, Processors: cmp.Or(report.GetProcessors(), fewest, 1), Kinds: n.Kinds,
				ProcessorUse: report.GetProcessorUse(), FreeBytes: freeBytesIn(report),
			})
		}
	}
	return nodes
}

// freeBytesIn returns the free disk space in a node's report, which may be nil. Nodes report it only when it is low, so
// no value means plenty.
func freeBytesIn(report *partition.ReportLoad) uint64 {
	if report == nil || report.DiskFreeBytes == nil {
		return math.MaxUint64
	}
	return report.GetDiskFreeBytes()
}

// balancePartitions returns the durable partitions, each with its most recently reported size and load.
func (k *kindPlanner) balancePartitions(state metadata.State) (partitions []autoscale.Partition) {
	type measured struct {
		*partition.GroupLoad
		leader uint64
	}
	newest, reports := map[string]measured{}, k.loads.reports
	for _, node := range slices.Sorted(maps.Keys(reports)) {
		for _, l := range reports[node].GetGroups() {
			if other, ok := newest[l.GetGroup()]; !ok || reports[other.leader].at < reports[node].at {
				newest[l.GetGroup()] = measured{l, node}
			}
		}
	}
	for kind := range state.Kinds() {
		if kind.Type != metadata.KindDurable {
			continue
		}
		all, preferred := slices.Collect(state.KindPartitionsOf(kind.Name)), preferredLeaders(state, kind)
		zone := topicelections.LeaderZone(state, leaderrank.Kind(kind.Name))
		quiet := !slices.ContainsFunc(all, func(p *metadata.KindPartition) bool { return p.Filling || p.SettledVersion < p.Version })
		for _, p := range all {
			l := newest[kind.Group(p).Name()]
			steady := !l.GetSplitting() && (l.GroupLoad == nil || l.GetModulus() == p.Modulus)
			partitions = append(partitions, autoscale.Partition{
				Kind: p.Kind, Index: p.Partition, Replicas: nodeIDs(p.Replicas), Leader: l.leader, Preferred: preferred[p.Partition], Home: kind.Home,
				Bytes: l.GetBytes(), Busy: min(l.GetBusy(), 1000), Sustained: min(l.GetSustained(), 1000), HotKey: l.GetHotKey(), Hops: l.GetHops(), Turns: l.GetTurns(),
				MaySplit: kind.AutoSplit && steady && state.CanSplit(p) == nil, Quiet: quiet && steady, LeaderZone: bindingZone(state, zone, p),
				Racks: racksOf(state, p),
			})
		}
	}
	return partitions
}

func racksOf(state metadata.State, p *metadata.KindPartition) (racks []autoscale.Rack) {
	for _, r := range p.Replicas {
		if n := state.Node(r.NodeId); n.GetRack() != "" {
			racks = append(racks, autoscale.Rack{Zone: n.Zone, Name: n.Rack})
		}
	}
	return racks
}
