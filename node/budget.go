package node

import (
	"cmp"
	"fmt"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"go.uber.org/zap"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/raftactor"
)

const (
	budgetInterval = time.Second
	// logsFullChecks is for how many checks in a row the logs must be full. A burst of writes fills
	// them for a moment.
	logsFullChecks = 10
	// budgetLogPause is the shortest time between two warnings about the same budget.
	budgetLogPause = time.Minute
)

// budgetLimits are the budgets of a node in bytes; 0 is none.
type budgetLimits struct {
	log   uint64
	state uint64
}

// with replaces defaults by what is configured.
func (l budgetLimits) with(cfg Config) budgetLimits {
	return budgetLimits{log: cmp.Or(cfg.Budget.LogMiB<<20, l.log), state: cmp.Or(cfg.Budget.StateMiB<<20, l.state)}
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
	logs     budgetReport
	state    budgetReport
	logsFull int // checks in a row
}

// budgetReport is what the monitor keeps for one budget.
type budgetReport struct {
	limit    uint64
	used     actors.Gauge
	cause    client.Cause
	nextStep string
	message  string        // of the present finding
	quiet    time.Duration // until when nothing is logged
}

// start makes the budget that the groups of the node share.
func (m *budgetMonitor) start(ctx actor.Context, n *Node, defaults budgetLimits) *raftactor.Budget {
	limits, metrics := defaults.with(n.cfg), n.system.Metrics()
	report := func(name string, limit uint64, cause client.Cause, nextStep string) budgetReport {
		metrics.Gauge("rivven_budget_limit_bytes", "The node's budget for logs or state; 0 is none.", "budget", name).Set(float64(limit))
		used := metrics.Gauge("rivven_budget_used_bytes", "What all replicas on the node use of a budget.", "budget", name)
		return budgetReport{limit: limit, used: used, cause: cause, nextStep: nextStep}
	}
	m.node, m.budget = n, raftactor.NewBudget(n.cfg.ID, limits.log, limits.state, metrics)
	m.logs = report("log", limits.log, client.CauseLogBudget,
		"repair the node's halted replicas and failing snapshots; if it has none, raise budget.log_mib")
	m.state = report("state", limits.state, client.CauseStateBudget,
		"delete data, add nodes, or restart the node with more memory and disk, or with a higher budget.state_mib")
	if limits != (budgetLimits{}) {
		n.system.Log().Named("node").Info("budgets set", zap.Uint64("log_mib", limits.log>>20), zap.Uint64("state_mib", limits.state>>20))
		m.check(ctx)
	}
	return m.budget
}

func (m *budgetMonitor) check(ctx actor.Context) {
	logs, state := m.budget.Used()
	if m.logsFull++; m.logs.limit == 0 || logs < m.logs.limit {
		m.logsFull = 0
	}
	var ofLogs, ofState string
	if m.logsFull >= logsFullChecks {
		ofLogs = "logs: snapshots don't make them shorter in time"
	}
	switch limit := m.state.limit; {
	case limit == 0:
	case state >= limit:
		ofState = "state: its groups refuse growth, while reads and deletes work"
	case state >= limit-limit/5:
		ofState = "state: at the budget its groups will refuse growth"
	}
	m.report(&m.logs, logs, ofLogs)
	m.report(&m.state, state, ofState)
	m.node.system.Env().After(budgetInterval, ctx.Self(), &budgetCheck{})
}

// report publishes the use of a budget. Without a problem it withdraws the finding.
func (m *budgetMonitor) report(r *budgetReport, used uint64, problem string) {
	system, message := m.node.system, ""
	r.used.Set(float64(used))
	if problem != "" {
		message = fmt.Sprintf("it uses %d%% of its budget of %d MiB for %s", used*100/r.limit, r.limit>>20, problem)
		if now := system.Env().Boot(); now >= r.quiet {
			r.quiet = now + budgetLogPause
			system.Log().Named("node").Warn("a budget is running out", zap.String("finding", message), zap.String("next_step", r.nextStep))
		}
	}
	if message != "" || r.message != "" { // again and again, because the receiver may have restarted
		r.message = message
		actors.ReportProblem(system.ActorSystem, actors.Problem{Cause: string(r.cause), Message: message, NextStep: r.nextStep})
	}
}
