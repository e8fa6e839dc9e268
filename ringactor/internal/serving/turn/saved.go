package turn

import (
	"math"

	"github.com/hupe1980/rivven-cluster/ringactor/internal/replication/replica"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/state/transactions"
)

// CommitSaved returns a state from a backup in which the key of a lock has committed. It is only good for an
// export, because the key gets just its state, its items and its reminders.
func CommitSaved(state replica.State, lock *transactions.Lock) replica.State {
	b, x := NewBatch(&Partition{}, Start{State: state, Clock: state.Clock, Level: math.MaxUint32}), lock.DecodeIntent()
	b.Chain.commitStep(lock.GetHop().Step(), &transactions.Intent{
		State: x.State, Items: x.GetItems(), Reminders: x.GetReminders(), CancelsReminders: x.GetCancelsReminders(), CancelledNames: x.GetCancelledNames(),
		OnlyClaims: true, // so no function of an index is called
	})
	state, _ = b.After() // it was made for this state
	return state
}
