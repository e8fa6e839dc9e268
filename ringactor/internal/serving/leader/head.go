package leader

import (
	"errors"

	"github.com/hupe1980/rivven-cluster/ringactor/internal/state/holds"
)

var errHoldsChanged = errors.New("a hold has begun or ended")

// followCheckpoint rebuilds the head on top of the replica's state when a checkpoint has begun or ended. The replica
// would reject offers that derive from the old head, and the old checkpoint soon becomes unreadable.
func (p *pipeline) followCheckpoint() {
	applied := p.replica.State()
	if !p.serving || applied.SameFooting(&p.head) {
		return
	}
	state := *applied
	for _, b := range p.inFlight {
		if next, err := state.Apply(p.term, b.Entry); err == nil { // otherwise it is applied already, or never will be
			state = next
			p.replica.Offer(b.Entry, state)
		}
	}
	if state.Last == p.head.Last {
		p.head = state
	}
}

// missesHold reports whether a Hold has changed the replica's state, which the head then no longer
// continues. While entries are in flight, the group's refusal of them tells the same.
func (p *pipeline) missesHold() bool {
	applied, head := p.replica.State().Tx(), p.head.Tx()
	return p.serving && len(p.inFlight)+p.holdsInFlight == 0 && (holds.Any(applied) || holds.Any(head)) && !holds.Same(applied, head)
}
