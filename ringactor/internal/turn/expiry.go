package turn

import (
	"github.com/hupe1980/rivven-cluster/ringactor/internal/indexes"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/pauses"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/reminders"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/settings"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/store"
)

// putOffMs is after how long a leader looks again at the keys that could not expire.
const putOffMs = 1000

// Expiring is how far a leader has got through the keys whose time has come. It passes those that can't
// expire yet, so they hold up no others and cost no write. The zero value is the beginning.
type Expiring struct {
	after   *indexes.Stamp // nil unless a key was put off
	againMs int64          // when to begin again
}

// ExpiryMs returns when [Batch.ExpireKeys] next has work in a state, or indexes.Never.
func ExpiryMs(s *settings.Settings, tx *store.Tx, at Expiring) int64 {
	if s.ExpireAfter == 0 || pauses.Holds(tx, "") {
		return indexes.Never
	}
	next := int64(indexes.Never)
	if at.after != nil {
		next = at.againMs
	}
	for stamp := range indexes.Oldest(tx, at.after) {
		return min(next, stamp.GetTimeMs()+s.ExpireAfter.Milliseconds())
	}
	return next
}

// ExpireKeys deletes the next keys whose time has come, and returns where to go on.
func (b *Batch) ExpireKeys(r *Request, at Expiring) Expiring {
	step := b.newStep(r)
	for stamp := range indexes.Oldest(b.tx, at.after) {
		if b.overdueMs(stamp) < 0 {
			break
		}
		if !step.goesOn() {
			return at
		}
		if !b.expireKey(stamp) && at.after == nil {
			at = Expiring{stamp, b.clockMs() + putOffMs}
		}
		if at.after != nil {
			at.after = stamp
		}
	}
	if b.clockMs() >= at.againMs {
		return Expiring{}
	}
	return at
}

// expireIfDue comes before a turn, so that no handler sees a key whose time has come, however far the
// leader's own walk has got.
func (b *Batch) expireIfDue(key string) {
	if b.p.Settings.ExpireAfter == 0 || b.Entry.Clock == nil {
		return
	}
	if stamp := indexes.Stamps.Get(b.tx, key); stamp != nil && b.overdueMs(stamp) >= 0 {
		b.expireKey(stamp)
	}
}

func (b *Batch) overdueMs(stamp *indexes.Stamp) int64 {
	return b.clockMs() - stamp.GetTimeMs() - b.p.Settings.ExpireAfter.Milliseconds()
}

// expireKey deletes a key whose time has come. It reports false if that has to wait.
func (b *Batch) expireKey(stamp *indexes.Stamp) bool {
	key := stamp.GetKey()
	if b.base.Share.Owns(key) && b.isUsed(key) {
		if pauses.Holds(b.tx, key) || b.hasEarlierReminder(key, b.overdueMs(stamp)) || !b.expire(key) {
			return false
		}
	}
	indexes.Stamps.Delete(b.tx, key)
	return true
}

// expire reports whether it has deleted a key. One with unique values is deleted when the transaction that releases them commits.
func (b *Batch) expire(key string) bool {
	e, err := b.deletion(key)
	if err != nil {
		return false
	}
	e.byRuntime = true
	r := &Request{Key: key}
	if _, failed := b.finishTurn(r, &e); failed != nil {
		return false
	}
	b.Derived.Expired++
	return !r.undecided
}

// hasEarlierReminder reports whether a key has a reminder that has been due for longer. After an outage or
// a pause that one comes first, as it would have without: its turn may change the key.
func (b *Batch) hasEarlierReminder(key string, overdueMs int64) bool {
	for id := range reminders.OfKey(b.tx, key, nil) {
		nowMs, dueMs := b.Entry.Clock.GetWallMs(), id.GetDueMs()
		if id.GetRelative() {
			nowMs = b.clockMs()
		}
		if dueMs == reminders.HeldMs {
			dueMs = reminders.Get(b.tx, id).GetHeldDueMs()
		}
		if dueMs <= nowMs-overdueMs {
			return true
		}
	}
	return false
}
