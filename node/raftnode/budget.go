package raftnode

import (
	"cmp"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/node/internal/start/raftwiring"
	"github.com/hupe1980/rivven-cluster/raftactor"
)

// budgetMonitor shows the use of the budgets in metrics, and warns before they are used up. It runs in the root actor.
type budgetMonitor struct {
	limits      raftwiring.BudgetLimits // zero in a simulation
	meter       *raftwiring.BudgetMeter
	logs, state raftwiring.FindingLog
}

// budgetCheck is a timer. It names its monitor, because the root actor of the next node has the same PID.
type budgetCheck struct{ of *budgetMonitor }

func (*budgetCheck) IgnoreDeadLetterLogging() {}

func (m *budgetMonitor) start(ctx actor.Context, budget *raftactor.Budget) {
	if m.limits != (raftwiring.BudgetLimits{}) {
		m.meter = raftwiring.NewBudgetMeter(budget, m.limits, "its group refuses growth", actors.Of(ctx).Metrics())
		m.check(ctx)
	}
}

func (m *budgetMonitor) check(ctx actor.Context) {
	system, found := actors.Of(ctx), m.meter.Check()
	m.logs.Warn(system, raftwiring.BudgetWarning, found.Log, "look in the log for a halted replica or failing snapshots; if there are none, give the node a larger disk")
	m.state.Warn(system, raftwiring.BudgetWarning, cmp.Or(found.Memory, found.State), "delete data before the budget is used up, or restart the node with a higher Config.StateBytes")
	system.Env().After(raftwiring.BudgetInterval, ctx.Self(), &budgetCheck{m})
}
