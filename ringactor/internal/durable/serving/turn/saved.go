package turn

import (
	"math"

	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/replication/replica"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/transactions"
)

// CommitSaved takes a partition's state from a backup, and applies the changes that a transaction has prepared under a
// lock. The result is only good for an export, because the key gets just its state, its items and its reminders.
func CommitSaved(state replica.State, lock *transactions.Lock) replica.State {
	b, x := NewBatch(&Partition{}, Start{State: state, Clock: state.Clock, Level: math.MaxUint32}), lock.DecodeIntent()
	b.Chain.commitStep(lock.GetHop().Step(), &transactions.Intent{
		State: x.State, Items: x.GetItems(), Reminders: x.GetReminders(), CancelsReminders: x.GetCancelsReminders(), CancelledNames: x.GetCancelledNames(),
		OnlyClaims: true, // so no function of an index is called
	})
	state, _ = b.After() // can't fail, because the entry was built on this state
	return state
}
