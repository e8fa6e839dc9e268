package events

import (
	"time"

	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/storage/store"
)

// slack is how long an event may stay beyond its retention time, so that one log entry can drop many events.
const slack = 5 * time.Second

// Retention says for how long a partition keeps its events, and how many bytes of them.
type Retention struct {
	Time  time.Duration
	Bytes int64
}

// Exceeded reports whether the stored events are too old or too large, so that some must be dropped. nowMs is the
// partition's elapsed time.
func (r Retention) Exceeded(tx *store.Tx, nowMs int64) bool {
	for oldest := range After(tx, "", 0) {
		age := time.Duration(nowMs-oldest.GetElapsedMs()) * time.Millisecond
		return int64(Bytes.Get(tx)) > r.Bytes || age-slack > r.Time
	}
	return false
}

// LastToDrop returns the number of the newest event to drop. It selects at most limit events.
func (r Retention) LastToDrop(tx *store.Tx, nowMs int64, limit int) (upTo uint64) {
	keep, bytes, count := r.Bytes, int64(Bytes.Get(tx)), 0
	if bytes > keep {
		keep -= keep / 8 // make extra room, or every new event would need an entry that drops an old event
	}
	for e := range After(tx, "", 0) {
		if count == limit || bytes <= keep && nowMs-e.GetElapsedMs() <= r.Time.Milliseconds() {
			break
		}
		bytes -= e.Memory()
		count++
		upTo = e.GetNumber()
	}
	return upTo
}

// Drop removes the events up to a number.
func Drop(tx *store.Tx, upTo uint64) {
	for e := range After(tx, "", 0) {
		if e.GetNumber() > upTo {
			return
		}
		Remove(tx, e.GetNumber())
		Dropped.Set(tx, e.GetNumber())
	}
}
