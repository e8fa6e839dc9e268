package leader

import (
	"errors"

	"github.com/hupe1980/rivven-cluster/ringactor/internal/sorts/holds"
)

// shareAfter is the number of entries after which a server that always has some in flight builds
// its head again.
const shareAfter = 16

var errHoldsChanged = errors.New("a hold has begun or ended")

// shareState builds the head on the replica's state. Each has its own copy of the records that
// were written since, so a leader would otherwise hold its state twice.
func (p *pipeline) shareState() {
	p.unshared++
	if len(p.inFlight) == 0 || p.unshared >= shareAfter {
		p.rebuildHead()
	}
}

// followCheckpoint builds the head again after a checkpoint, because the one before it can soon no
// longer be read.
func (p *pipeline) followCheckpoint() {
	if p.serving && p.replica.State().Tx().Base() != p.head.Tx().Base() {
		p.rebuildHead()
	}
}

func (p *pipeline) rebuildHead() {
	state := *p.replica.State()
	for _, b := range p.inFlight {
		if b.Entry.Base == state.Last {
			state, _ = state.Apply(p.term, b.Entry) // after an error it stays behind the head
		}
	}
	if state.Last == p.head.Last {
		p.head, p.unshared = state, 0
	}
}

// missesHold reports whether a Hold has changed the replica's state, which the head then no longer
// continues. While entries are in flight, the group's refusal of them tells the same.
func (p *pipeline) missesHold() bool {
	applied, head := p.replica.State().Tx(), p.head.Tx()
	return p.serving && len(p.inFlight)+p.holdsInFlight == 0 && (holds.Any(applied) || holds.Any(head)) && !holds.Same(applied, head)
}
