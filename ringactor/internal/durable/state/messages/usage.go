package messages

import (
	"time"

	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/epochs"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/storage/store"
)

const (
	// MaxOpen bounds the records of a partition in each of the outbox, the inbox and the activities,
	// whatever the budget allows. A leader keeps a little memory for each.
	MaxOpen = 2_000_000

	// MaxKept and MaxKeptBytes bound the dead letters of a partition. The inbox always has room for at least as much.
	MaxKept      = 10_000
	MaxKeptBytes = 32 << 20
	// OutboxBytes limits the total size of unconfirmed messages, as a kind's OutboxLimit limits their number. The same
	// two limits apply to activities.
	OutboxBytes = 32 << 20
	// OutboxPatience is after how long a message in the outbox counts as stuck. It is longer than an
	// election, and than the wait for a kind that doesn't exist.
	OutboxPatience = time.Minute
)

// The reasons of a Failure. They are stored, and programs compare them.
const (
	ReasonOutboxFull = "outbox_full"
	ReasonNoSuchKind = "no_such_kind"
	ReasonAttempts   = "attempts"
	ReasonDropped    = "dropped"
	ReasonPurged     = "purged"
	ReasonBadResult  = "bad_result"
	ReasonTooLarge   = "too_large"
	ReasonTimeout    = "timeout"
	ReasonCancelled  = "cancelled"
	ReasonCrashed    = "crashed"
	ReasonLost       = "lost"
	ReasonBlocked    = "blocked"
)

// Usage counts the pending records in one place, such as the outbox.
type Usage struct {
	Count   int
	Bytes   int
	Failing int // records that have failed at least once
}

// UsageCounters holds the counters for the three fields of each place's Usage, in the order in which a
// checkpoint stores them.
var UsageCounters = func() (all [3 * len(Places)]store.Counter) {
	for i := range all {
		all[i] = store.NewCounter()
	}
	return all
}()

func countersOf(p Place) (count, bytes, failing store.Counter) {
	at := 3 * (p - Outbox)
	return UsageCounters[at], UsageCounters[at+1], UsageCounters[at+2]
}

// UsageOf returns the number and size of the pending records in one place, such as the outbox.
func UsageOf(tx *store.Tx, p Place) Usage {
	count, bytes, failing := countersOf(p)
	return Usage{Count: int(count.Get(tx)), Bytes: int(bytes.Get(tx)), Failing: int(failing.Get(tx))}
}

// Reaches reports whether the place holds at least count records, or at least OutboxBytes bytes.
func (u Usage) Reaches(count int) bool { return u.Count >= count || u.Bytes >= OutboxBytes }

// QueuedBytes estimates how many bytes of the node's budget the outbox, the inbox and the activities take.
func QueuedBytes(tx *store.Tx) (bytes int64) {
	for _, p := range [...]Place{Outbox, Inbox, Activities} {
		u := UsageOf(tx, p)
		bytes += int64(u.Bytes + u.Count*overhead)
	}
	return bytes
}

// HasRoom reports whether a place is below both MaxKept records and MaxKeptBytes bytes.
func HasRoom(tx *store.Tx, p Place) bool {
	u := UsageOf(tx, p)
	return u.Count < MaxKept && u.Bytes < MaxKeptBytes
}

func tally(tx *store.Tx, it *Pending, sign int64) {
	if sign > 0 {
		epochs.Last.Raise(tx, it.GetNumber())
	}
	if !it.GetPlace().valid() {
		return
	}
	count, bytes, failing := countersOf(it.GetPlace())
	count.Add(tx, sign)
	bytes.Add(tx, sign*int64(it.SizeVT()))
	if it.GetFailures() > 0 {
		failing.Add(tx, sign)
	}
	if it.GetPlace() == Outbox && it.GetKindId() == 0 {
		countUnbound(tx, it.GetOtherKind(), sign)
	}
}
