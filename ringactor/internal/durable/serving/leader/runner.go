package leader

import (
	"slices"

	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/serving/turn"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/messages"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/reminders"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/unique"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/protocol"
)

// runner combines the parts of the server that a batch calls while it runs turns. It implements turn.Runner.
type runner struct {
	*pipeline
	turn.Attempts
	turn.Queues
}

func (p *pipeline) RandomNumber() uint64      { return p.random.Uint64() }
func (p *pipeline) NewActivityID() string     { return p.env.NewID().String() }
func (p *pipeline) BeginTurn(r *turn.Request) { p.watcher.begin(r) }
func (p *pipeline) TimeIsUp() bool {
	p.cutShort = p.env.Boot()-p.fillBegan >= timeSlice
	return p.cutShort || p.screen.endsBatch()
}
func (p *pipeline) DescribeLoad(stats *protocol.Stats) { p.load.describe(stats, p.env.Boot()) }
func (p *pipeline) ErrorOf(r *reminders.Reminder) string {
	return p.findings.reminderErrors[errorKeyOf(r)]
}

// ClaimsExamined returns how many existing keys were examined to build the unique indexes. It implements views.Leader.
func (p *pipeline) ClaimsExamined() uint64 {
	return turn.ProgressOf[turn.FillClaims](&p.p.Jobs).Examined
}

// AllHaveReached reports whether all partitions have reached a unique index's stage. It implements turn.Runner.
func (p *pipeline) AllHaveReached(d *unique.Declaration) bool { return p.stages.allHaveReached(d) }

// RunsOn reports whether an activity has an attempt, and on which node. It implements views.Leader.
func (p *pipeline) RunsOn(activity uint64) (node uint64, running bool) {
	switch a := p.activities.open[activity]; {
	case a == nil:
		return 0, false
	case a.running != nil:
		return p.node, true
	default:
		return a.node, true
	}
}

// Reported records on which node an activity's attempt runs, and whether it has returned. It implements turn.Runner.
func (p *pipeline) Reported(activity, node uint64, returned bool) {
	if a := p.activities.open[activity]; a != nil {
		a.node, a.returned = node, returned
	}
}

// SendsRemoved reports whether a message that has left the outbox is still being delivered. It implements turn.Runner.
func (p *pipeline) SendsRemoved() bool {
	if p.courier.routing == nil {
		return false
	}
	applied := p.replica.State().Tx()
	isRemoved := func(it outgoing) bool { return messages.Get(applied, it.number) == nil }
	for _, to := range inOrder(p.courier.kinds) {
		for _, r := range inOrder(to.routes) {
			if slices.ContainsFunc(r.queue[:r.sending], isRemoved) {
				return true
			}
		}
	}
	return false
}
