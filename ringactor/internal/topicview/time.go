package topicview

import (
	"slices"
	"time"

	"github.com/hupe1980/rivven-cluster/actors"
)

// toleranceMs is by how much two wall clocks may differ and still agree.
const toleranceMs = 1000

// Time is what a node has learned from the wall clocks of the cluster. Each reading is kept as an offset: the
// clock's Unix time minus this node's Env.Boot, in milliseconds. An offset stays the same unless that clock is set, so
// the time runs on between two polls whatever happens to the clocks.
type Time struct {
	// A majority of the clocks has reached earliest, and a majority hasn't passed latest.
	earliest, latest int64
	known            bool
}

// OwnOffset reads this node's wall clock.
func OwnOffset(env actors.Env) int64 { return env.Now().UnixMilli() - env.Boot().Milliseconds() }

// Agree reports whether two offsets are near each other.
func Agree(a, b int64) bool { return max(a-b, b-a) <= toleranceMs }

// IsAgreed reports whether a majority of the clocks agrees on the time, or once has.
func (t Time) IsAgreed() bool { return t.known && Agree(t.earliest, t.latest) }

// After returns the time after a poll of so many clocks, of which some have answered.
func (t Time) After(polled int, offsets []int64) Time {
	majority := polled/2 + 1
	if len(offsets) < majority {
		return t
	}
	slices.Sort(offsets)
	next := Time{earliest: offsets[len(offsets)-majority], latest: offsets[majority-1], known: true}
	if !next.IsAgreed() && t.IsAgreed() { // the time so far breaks the tie
		next.earliest = min(max(t.earliest, next.earliest), next.latest)
		next.latest = next.earliest
	}
	return next
}

// Time returns the result of the last poll.
func (v *View) Time() Time { return *v.time.Load() }

// SetTime publishes the result of a poll.
func (v *View) SetTime(t Time) { v.time.Store(&t) }

// ForWriting returns the time for new events. In doubt it is too late, so that they don't expire early.
func (t Time) ForWriting(env actors.Env) time.Time {
	if !t.known {
		return env.Now()
	}
	return timeAt(env, t.latest)
}

// ForExpiry returns a time that has certainly come, and false if no majority of the clocks has answered yet.
func (t Time) ForExpiry(env actors.Env) (time.Time, bool) { return timeAt(env, t.earliest), t.known }

// timeAt prefers this node's clock, which is more exact than a reading from another.
func timeAt(env actors.Env, offset int64) time.Time {
	own, boot := env.Now(), env.Boot().Milliseconds()
	if Agree(own.UnixMilli()-boot, offset) {
		return own
	}
	return time.UnixMilli(boot + offset)
}
