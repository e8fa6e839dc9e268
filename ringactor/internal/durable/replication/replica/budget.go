package replica

import (
	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/items"
)

// StateBytes returns how much of the node's budget the partition's records take.
//
// A split stores half of the partition twice for a while. The budget counts that half once, so a split needs extra room
// only on the disk, and doesn't use up budget that requests need.
func (m *machine) StateBytes() uint64 {
	if m.state.Share.GetFilledBy() != 0 {
		return 0
	}
	return uint64(max(m.state.Bytes()-m.givenAway, 0))
}

// givenAwayIn estimates how many bytes of the next state a split has moved to another partition, but not yet deleted
// here: half of the partition's size when that cleanup (the sweep) begins, less what has been freed since.
func (m *machine) givenAwayIn(next *State) int64 {
	before := m.state.Share
	switch sweeps := next.Share.GetSweeps() && next.Share.GetFilledBy() == 0; {
	case sweeps && before.GetSweeps() && next.Share.GetModulus() == 2*before.GetModulus(): // the last sweep has not ended
		return (next.Bytes() + min(m.givenAway, next.Bytes())) / 2
	case sweeps && (!before.GetSweeps() || before.GetModulus() != next.Share.GetModulus()):
		return next.Bytes() / 2
	case m.givenAway > 0 && (sweeps || items.Clearing(next.Tx())):
		return max(m.givenAway-max(m.state.Bytes()-next.Bytes(), 0), 0)
	}
	return 0
}

// UseBudget passes the node's storage budget on to the partition's server, which refuses turns that exceed it before
// proposing them.
func (m *machine) UseBudget(b consensus.Budget) { m.replica.budget.Store(&b) }
