package leader

import (
	"slices"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/ringactor/internal/history"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/messages"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/turn"
)

// release lets the work go on that was held while its key was paused. The state doesn't say how far that
// has got, so a leader walks through all that is held when it begins, and whenever the pauses change.
type release struct {
	*shared
	waiting *waiting

	at     turn.Release
	walks  uint64 // counts how often it has begun
	queued bool   // a job waits or is in flight
}

func (x *release) beginAgain() {
	x.at = turn.Release{}
	x.walks++
}

func (x *release) tend(ctx actor.Context) {
	if x.at.Done || x.queued || !x.isOpen() {
		return
	}
	if !turn.HasHeld(x.head.Tx()) {
		x.at.Done = true
		return
	}
	from, walks := x.at, x.walks
	queueStep(x.waiting, &x.queued, func(b *turn.Batch, r *turn.Request) turn.Release { return b.Release(r, from) }, func(next turn.Release) {
		if x.walks == walks {
			x.at = next
		}
		x.wakeIn(ctx, 0) // the step may have had no entry
	})
}

func (x *release) endTerm() { x.queued = false }

// historyExpiry removes the turns from the history that have had their time.
type historyExpiry struct {
	*shared
	waiting *waiting
	clock   *clock

	queued bool
}

// tend is called every few seconds, and goes on by itself until nothing is left.
func (x *historyExpiry) tend() {
	tx := x.head.Tx()
	if x.queued || history.Table.Len(tx) == 0 || x.p.Settings.StandIn || !x.isOpen() {
		return
	}
	nowMs := x.clock.now().elapsedMs
	if !turn.HasOldHistory(tx, x.p.Settings.History, nowMs) {
		return
	}
	queueStep(x.waiting, &x.queued, (*turn.Batch).ExpireHistory, func(more bool) {
		if more {
			x.tend()
		}
	})
}

func (x *historyExpiry) endTerm() { x.queued = false }

// RunsOn implements views.Leader.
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

// Reported implements turn.Runner.
func (p *pipeline) Reported(activity, node uint64, returned bool) {
	if a := p.activities.open[activity]; a != nil {
		a.node, a.returned = node, returned
	}
}

// SendsRemoved implements turn.Runner.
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
