package activityrunner

import (
	"sync/atomic"
	"time"

	"github.com/hupe1980/rivven-cluster/actors"
)

// pulse tracks when an attempt has last reported progress. The node's keeper checks it, so it makes no difference
// whether the attempt's partition has moved. All times are on Env.Boot.
type pulse struct {
	timeout   time.Duration // longest time allowed between two reports, 0 for no limit
	last      atomic.Int64
	reporting atomic.Int32 // reports under way; waiting for their commit doesn't count as a stall
	stalledAt atomic.Int64 // when the progress timeout passed, or 0
}

// report suspends the progress timeout while the function sends a report. done restarts the timeout.
func (p *pulse) report(env actors.Env) (done func()) {
	p.reporting.Add(1)
	return func() {
		p.last.Store(int64(env.Boot()))
		p.reporting.Add(-1)
	}
}

// checkPulse is the timer on which the keeper checks whether an attempt has stalled.
type checkPulse struct{ *Running }

// IgnoreDeadLetterLogging keeps the application's data out of protoactor's log.
func (*checkPulse) IgnoreDeadLetterLogging() {}

// watchPulse ends the context of an attempt that has stalled, or has the keeper check it again later.
func (a *Running) watchPulse(env actors.Env) {
	p, now := &a.pulse, env.Boot()
	left := p.timeout
	if p.reporting.Load() == 0 {
		left -= now - time.Duration(p.last.Load())
	}
	switch keeper := a.node.Keeper(); {
	case a.finished.Load() || a.Outcome() != nil:
	case left <= 0:
		p.stalledAt.Store(int64(now))
		a.cancel()
	case keeper != nil:
		env.After(left, keeper, &checkPulse{a})
	}
}

// IsOverdue reports whether the function has ignored one of its timeouts for too long.
func (a *Running) IsOverdue(now time.Duration) bool {
	stalledAt := time.Duration(a.pulse.stalledAt.Load())
	return now >= a.Overdue || stalledAt != 0 && now >= stalledAt+overdueAfter
}
