package node

import (
	"cmp"
	"math"

	"github.com/asynkron/protoactor-go/actor"
	"go.uber.org/zap"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/internal/disk/checkpoint"
	"github.com/hupe1980/rivven-cluster/internal/disk/room"
	"github.com/hupe1980/rivven-cluster/internal/status/logstatus"
	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/node/internal/health/logwatch"
	"github.com/hupe1980/rivven-cluster/node/internal/start/raftwiring"
	"github.com/hupe1980/rivven-cluster/raftactor"
)

// budgetLimits are the budgets of a node in bytes; 0 is none.
type budgetLimits struct {
	log    uint64
	state  uint64
	memory uint64
	cache  uint64
}

// Half of the cache is for changes that no checkpoint has yet, and half for blocks of state files.
func (l budgetLimits) changes() uint64 { return l.cache / 2 }
func (l budgetLimits) pages() uint64   { return l.cache / 2 }

// diskReserve is the room for the checkpoints of changes that were accepted. A change may need a
// whole page.
func (l budgetLimits) diskReserve() uint64 { return 4 * l.cache }

// with replaces defaults by what is configured.
func (l budgetLimits) with(cfg Config) budgetLimits {
	return budgetLimits{
		log:    cmp.Or(cfg.Budget.LogMiB<<20, l.log),
		state:  cmp.Or(cfg.Budget.StateMiB<<20, l.state),
		memory: cmp.Or(cfg.Budget.MemoryMiB<<20, l.memory),
		cache:  cmp.Or(cfg.Budget.CacheMiB<<20, l.cache),
	}
}

// budgetCheck is the timer of the budgetMonitor.
type budgetCheck struct{}

// IgnoreDeadLetterLogging keeps protoactor quiet about the last timer of a node.
func (*budgetCheck) IgnoreDeadLetterLogging() {}

// budgetMonitor shows the use of the budgets in metrics, findings and the log. It is a part of the
// root actor.
type budgetMonitor struct {
	node     *Node
	budget   *raftactor.Budget
	limits   budgetLimits
	store    *checkpoint.Store // nil if all states are in memory
	disks    *room.Disks
	shortage room.Shortage
	topics   *logwatch.Monitor
	ofTopics map[string]*budgetReport // by cause
	logs     budgetReport
	state    budgetReport
	meter    *raftwiring.BudgetMeter

	usedChanges actors.Gauge
}

// budgetReport is what the monitor keeps for one budget.
type budgetReport struct {
	cause   client.Cause
	message string // of the present finding
	log     raftwiring.FindingLog
}

// start makes the budget that the groups of the node share.
func (m *budgetMonitor) start(ctx actor.Context, n *Node, storage Storage) *raftactor.Budget {
	limits, metrics := storage.budgets.with(n.cfg), n.system.Metrics()
	m.node, m.limits, m.store = n, limits, checkpoint.Of(storage.Files)
	if m.store != nil {
		m.store.SetReserve(limits.diskReserve())
	}
	m.budget = raftactor.NewBudget(n.cfg.ID, limits.log, limits.state, metrics)
	m.budget.LimitMemory(limits.memory, limits.changes())
	m.meter = raftwiring.NewBudgetMeter(m.budget, raftwiring.BudgetLimits{Log: limits.log, State: limits.state, Memory: limits.memory}, refusesGrowth, metrics)
	m.usedChanges = metrics.Gauge("rivven_state_unwritten_bytes", "Memory of the changes that no checkpoint has yet.")
	m.logs.cause, m.state.cause = client.CauseLogBudget, client.CauseStateBudget
	if limits != (budgetLimits{}) {
		n.system.Log().Named("node").Info("budgets set", zap.Uint64("log_mib", limits.log>>20), zap.Uint64("state_mib", limits.state>>20),
			zap.Uint64("memory_mib", limits.memory>>20), zap.Uint64("cache_mib", limits.cache>>20))
		m.check(ctx)
	}
	return m.budget
}

func (m *budgetMonitor) check(ctx actor.Context) {
	found := m.meter.Check()
	_, state := m.budget.Used()
	_, changes := m.budget.UsedMemory()
	m.usedChanges.Set(float64(changes))
	m.report(&m.logs, found.Log, "repair the node's halted replicas and failing snapshots; if it has none, raise budget.log_mib")

	cramped := m.judgeDisk()
	m.budget.SetDiskFull(cramped)
	m.checkTopics(ctx)
	switch {
	case cramped:
		m.report(&m.state, "its disk has only the room that checkpoints need: "+needsMajority, "delete data, add nodes, or give the node more disk")
	case found.Memory != "" && state < cmp.Or(m.limits.state, math.MaxUint64):
		m.report(&m.state, found.Memory, "delete data of machine kinds or of the metadata, or restart the node with more memory, or with a higher budget.memory_mib")
	default:
		m.report(&m.state, found.State, "delete data, add nodes, or restart the node with more disk, or with a higher budget.state_mib")
	}
	m.node.system.Env().After(raftwiring.BudgetInterval, ctx.Self(), &budgetCheck{})
}

// judgeDisk reports whether the Raft groups are short of room, and tells the logs what they must leave free.
func (m *budgetMonitor) judgeDisk() (short bool) {
	if m.store == nil {
		return false
	}
	if free, known := m.store.Free(); known {
		m.budget.SetDiskFree(free)
	}
	disk := m.store.Measure()
	m.disks.Data().SetReserve(disk.Reserve())
	return m.shortage.Judge(disk, m.node.system.Env().Boot())
}

// watchLogs makes the monitor of the topics' logs. A node without budgets begins its checks with its first log.
func (m *budgetMonitor) watchLogs(ctx actor.Context, n *Node, storage Storage) *logwatch.Monitor {
	dataDir, self, isIdle := "", ctx.Self(), storage.budgets.with(n.cfg) == budgetLimits{}
	if storage.dataDir != nil {
		dataDir = n.cfg.DataDir
	}
	replicas := logstatus.Install(n.system.ActorSystem, func() {
		if isIdle {
			n.system.Root.Send(self, &budgetCheck{})
		}
	})
	m.disks = room.Install(n.system.ActorSystem, dataDir)
	m.topics, m.ofTopics = logwatch.New(n.cfg.ID, m.disks, replicas, n.system.Metrics()), map[string]*budgetReport{}
	return m.topics
}

func (m *budgetMonitor) checkTopics(ctx actor.Context) {
	for _, p := range m.topics.Check(ctx) {
		if m.ofTopics[p.Cause] == nil {
			m.ofTopics[p.Cause] = &budgetReport{}
		}
		m.publish(m.ofTopics[p.Cause], "the logs of topics need attention", p)
	}
}

const (
	refusesGrowth = "its groups refuse growth, while reads and deletes work"
	needsMajority = "where a majority has room, its copies are at risk of falling behind; otherwise " + refusesGrowth
)

// report publishes a finding. Without a message it withdraws it.
func (m *budgetMonitor) report(r *budgetReport, message, nextStep string) {
	m.publish(r, raftwiring.BudgetWarning, actors.Problem{Cause: string(r.cause), Message: message, NextStep: nextStep})
}

func (m *budgetMonitor) publish(r *budgetReport, warning string, p actors.Problem) {
	system := m.node.system
	r.log.Warn(system, warning, p.Message, p.NextStep)
	if p.Message != "" || r.message != "" { // again and again, because the receiver may have restarted
		r.message = p.Message
		actors.ReportProblem(system.ActorSystem, p)
	}
}
