package raftwiring

import (
	"fmt"
	"time"

	"go.uber.org/zap"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/raftactor"
)

const (
	// BudgetInterval is the time between two calls of [BudgetMeter.Check].
	BudgetInterval = time.Second
	// BudgetLogPause is the shortest time between two warnings about the same budget.
	BudgetLogPause = time.Minute
	// BudgetWarning is the message of those warnings.
	BudgetWarning = "a budget is running out"

	// logsFullChecks is for how many checks in a row the logs must be full. A burst of writes fills them for a moment.
	logsFullChecks = 10
)

// BudgetLimits are the budgets of a node in bytes; 0 is none.
type BudgetLimits struct{ Log, State, Memory uint64 }

// BudgetFindings describe the budgets that are running out. The others have "".
type BudgetFindings struct{ Log, State, Memory string }

// BudgetMeter shows the use of a node's budgets in metrics, and says which of them are running out.
type BudgetMeter struct {
	budget   *raftactor.Budget
	limits   BudgetLimits
	whenFull string
	logsFull int // checks in a row

	usedLog, usedState, usedMemory actors.Gauge
}

// NewBudgetMeter returns the meter of a budget that has these limits. whenFull says what happens at a limit for state.
func NewBudgetMeter(budget *raftactor.Budget, limits BudgetLimits, whenFull string, metrics actors.Metrics) *BudgetMeter {
	gauge := func(name string, limit uint64) actors.Gauge {
		metrics.Gauge("rivven_budget_limit_bytes", "The node's budget for logs, state, or the state in memory; 0 is none.", "budget", name).Set(float64(limit))
		return metrics.Gauge("rivven_budget_used_bytes", "What all replicas on the node use of a budget.", "budget", name)
	}
	return &BudgetMeter{
		budget: budget, limits: limits, whenFull: whenFull,
		usedLog: gauge("log", limits.Log), usedState: gauge("state", limits.State), usedMemory: gauge("memory", limits.Memory),
	}
}

// Check updates the metrics. A budget for state is running out once four fifths of it are used.
func (m *BudgetMeter) Check() BudgetFindings {
	logs, state := m.budget.Used()
	memory, _ := m.budget.UsedMemory()
	m.usedLog.Set(float64(logs))
	m.usedState.Set(float64(state))
	m.usedMemory.Set(float64(memory))

	m.logsFull++
	if m.limits.Log == 0 || logs < m.limits.Log {
		m.logsFull = 0
	}
	found := BudgetFindings{State: m.describeState(state, m.limits.State, "state"), Memory: m.describeState(memory, m.limits.Memory, "state in memory")}
	if m.logsFull >= logsFullChecks {
		found.Log = describeUse(logs, m.limits.Log, "logs: snapshots don't make them shorter in time")
	}
	return found
}

func (m *BudgetMeter) describeState(used, limit uint64, what string) string {
	switch {
	case limit == 0 || used < limit-limit/5:
		return ""
	case used >= limit:
		return describeUse(used, limit, what+": "+m.whenFull)
	}
	return describeUse(used, limit, what+": at the budget its groups will refuse growth")
}

func describeUse(used, limit uint64, problem string) string {
	return fmt.Sprintf("it uses %d%% of its budget of %d MiB for %s", used*100/limit, limit>>20, problem)
}

// FindingLog logs the findings about one budget, at most one in [BudgetLogPause]. Its zero value is ready for use.
type FindingLog struct{ quietUntil time.Duration }

// Warn does nothing if the finding is "".
func (l *FindingLog) Warn(system *actors.System, message, finding, nextStep string) {
	if now := system.Env().Boot(); finding != "" && now >= l.quietUntil {
		l.quietUntil = now + BudgetLogPause
		system.Log().Named("node").Warn(message, zap.String("finding", finding), zap.String("next_step", nextStep))
	}
}
