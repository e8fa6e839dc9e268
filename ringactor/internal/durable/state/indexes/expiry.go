package indexes

import (
	"time"

	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/storage/store"
)

// This file decides when the keys of a kind with ringactor.ExpireAfter are due to be deleted.
//
// Each key has a [Stamp] with the time of its last change. The stamps are filled
// and removed in the background just like the entries of an index. Package turn deletes the keys whose time is up.

// Expiry tells when the keys of one state expire.
type Expiry struct {
	Tx *store.Tx
	// ExpireAfter is the kind's setting. With 0, no key is ever overdue.
	ExpireAfter time.Duration
	// ClockMs is the time on the clock of relative reminders, which goes on while the cluster is down.
	ClockMs int64
}

// These bound how long a leader waits before it retries the keys that could not expire. The wait grows with the number
// of such keys, so that they can't keep the leader busy.
const (
	putOffMs    = 1000
	maxPutOffMs = 60_000
)

// OverdueMs returns how long ago a key should have expired. The result is negative if the key isn't due.
func (d Expiry) OverdueMs(key string) int64 {
	if d.ExpireAfter == 0 {
		return -1
	}
	stamp := Stamps.Get(d.Tx, key)
	if stamp == nil {
		return -1
	}
	return d.ClockMs - d.endMs(stamp)
}

func (d Expiry) endMs(stamp *Stamp) int64 { return stamp.GetTimeMs() + d.ExpireAfter.Milliseconds() }

// ExpiryWalk is a leader's progress through the keys that are due to expire. It skips keys that can't expire yet, so they
// delay no other keys and cost no write. The zero value starts at the oldest key.
type ExpiryWalk struct {
	after   *Stamp // nil unless a key was put off
	sinceMs int64  // when the first key was put off
	count   int64  // how many keys were put off
}

// AgainMs returns when to retry the keys that were due but couldn't expire, or Never.
func (at ExpiryWalk) AgainMs() int64 {
	if at.after == nil {
		return Never
	}
	return at.sinceMs + min(max(at.count/4, putOffMs), maxPutOffMs)
}

// NextMs returns when the next key expires, or Never. It ignores the keys that the walk has skipped because they
// couldn't expire.
func (d Expiry) NextMs(at ExpiryWalk) int64 {
	for stamp := range OldestStamps(d.Tx, at.after) {
		return d.endMs(stamp)
	}
	return Never
}

// Expire calls expire for the next keys whose time is up, and returns where to go on. A key that still has its stamp
// afterwards is skipped, and retried later. Expire calls goesOn before each key, and stops if that returns false.
func (d Expiry) Expire(at ExpiryWalk, goesOn func() bool, expire func(key string)) ExpiryWalk {
	for stamp := range OldestStamps(d.Tx, at.after) {
		if d.ClockMs < d.endMs(stamp) {
			break
		}
		if !goesOn() {
			return at
		}
		expire(stamp.GetKey())
		switch stays := Stamps.Get(d.Tx, stamp.GetKey()) != nil; {
		case stays && at.after == nil:
			at = ExpiryWalk{stamp, d.ClockMs, 1}
		case stays:
			at = ExpiryWalk{stamp, at.sinceMs, at.count + 1}
		}
	}
	if d.ClockMs >= at.AgainMs() {
		return ExpiryWalk{}
	}
	return at
}
