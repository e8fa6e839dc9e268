package replica

import (
	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/state/items"
)

// StateBytes returns how much of the node's budget the partition's records take.
//
// A split stores half of the partition twice for a while. The budget counts it once, so that a split
// needs room only on the disk, and takes none from requests.
func (m *machine) StateBytes() uint64 {
	if m.state.Share.GetFilledBy() != 0 {
		return 0
	}
	return uint64(max(m.state.Bytes()-m.givenAway, 0))
}

// givenAwayIn estimates the bytes of the next state that belong to the other half of a split: half of the partition's
// size when the sweep begins, less what has been freed since.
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

// UseBudget passes the budget on to the server, which refuses turns before it proposes them.
func (m *machine) UseBudget(b consensus.Budget) { m.replica.budget.Store(&b) }
