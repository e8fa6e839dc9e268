package leader

import (
	"maps"
	"slices"
	"time"

	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/transactions"
)

const (
	// An overtaker's turn is paid off after overtakingPrice times its length, so overtakers get a third of a key's time.
	overtakingPrice = 3
	// maxOvertakingDebt allows bursts, because requests don't arrive evenly.
	maxOvertakingDebt = 150 * time.Millisecond
)

// overtaking lets plain requests run between two locks. Each transaction holds its key for several commits, so a
// request that needs only one turn would otherwise time out behind a line of patient transactions.
//
// No sender's requests swap places. Plain requests never pass each other, and each transaction has a sender of its
// own, because the calls that begin one wait for its answer.
type overtaking struct {
	// paidAt says for each key when the turns of its overtakers are paid off. It keeps them from starving the transactions.
	paidAt map[string]time.Duration
}

// advance moves the first plain request that has waited for a key's lock ahead of the transactions that have waited
// with it. It does so only if the key is free, and that request or a later one is less patient than the first transaction.
func (o *overtaking) advance(b *batch, k *keyQueue, now time.Duration) {
	key := k.first.Key
	if !k.first.mayBeOvertaken() || o.paidAt[key]-now > maxOvertakingDebt || b.Gate().IsLocked(key) {
		return
	}
	before := k.first
	for before.next != nil && before.next.mayBeOvertaken() {
		before = before.next
	}
	r := before.next
	if !hasHastyRequest(r, k.first.wholeTimeout()) {
		return
	}
	before.next = r.next
	if k.last == r {
		k.last = before
	}
	r.next = k.first
	k.first = r
	r.overtakes = true
}

// hasHastyRequest reports whether the line from r on contains a plain request that has waited for the lock, and whose
// timeout is clearly shorter than the given one. The search ends at a job, which nobody passes.
func hasHastyRequest(r *request, timeout time.Duration) bool {
	for ; r != nil && r.wasSetAside; r = r.next {
		if r.timeout > 0 && r.wholeTimeout()*5/4 < timeout && !transactions.Is(r.Message) {
			return true
		}
	}
	return false
}

func (r *request) mayBeOvertaken() bool { return r.wasSetAside && transactions.Is(r.Message) }

// charge counts the turn of an overtaker. A turn that has blocked counts for at most a second.
func (o *overtaking) charge(key string, began, took time.Duration) {
	if o.paidAt == nil {
		o.paidAt = map[string]time.Duration{}
	}
	o.paidAt[key] = max(o.paidAt[key], began) + overtakingPrice*min(took, time.Second)
}

// forgetPaid forgets the keys that have no debt.
func (o *overtaking) forgetPaid(now time.Duration) {
	for _, key := range slices.Sorted(maps.Keys(o.paidAt)) {
		if o.paidAt[key] <= now {
			delete(o.paidAt, key)
		}
	}
}
