package leader

import (
	"errors"

	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/backupholds"
)

var errHoldsChanged = errors.New("a hold has begun or ended")

// followCheckpoint rebuilds the head, the state after all entries in flight, when a checkpoint has begun or ended. The
// replica would reject precomputed states that derive from the old head, and the old checkpoint soon becomes
// unreadable.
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

// missesHold reports whether a backup's hold has changed the replica's state without passing through this server,
// which leaves the head out of date. While entries are in flight, the server learns that from their refusal instead.
func (p *pipeline) missesHold() bool {
	applied, head := p.replica.State().Tx(), p.head.Tx()
	return p.serving && len(p.inFlight)+p.holdsInFlight == 0 && (backupholds.Any(applied) || backupholds.Any(head)) && !backupholds.Same(applied, head)
}
