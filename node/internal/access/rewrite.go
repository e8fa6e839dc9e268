package access

import (
	"crypto/sha256"
	"time"
)

const (
	// rewriteTime leaves the admin API the rest of a second to notice that the token of a stream is revoked.
	rewriteTime = 750 * time.Millisecond
	rewritePoll = 10 * time.Millisecond
)

// removals are the tokens that have gone from the file within the last rewriteTime. A file that is rewritten in place is
// empty or short for a moment, and only waiting tells that from a revocation. Meanwhile such a token is neither accepted
// nor refused.
type removals struct {
	deadlines map[[sha256.Size]byte]time.Time
	last      []entry // the tokens of the file before it was last emptied
}

// note records a change of the file.
func (r *removals) note(before, after []entry) {
	deadlines, now := map[[sha256.Size]byte]time.Time{}, time.Now()
	for hash, deadline := range r.deadlines {
		if deadline.After(now) {
			deadlines[hash] = deadline
		}
	}
	for _, e := range before {
		deadlines[e.hash] = now.Add(rewriteTime)
	}
	for _, e := range after {
		delete(deadlines, e.hash)
	}
	r.deadlines = deadlines
	if len(before) > 0 && len(after) == 0 {
		r.last = before
	}
}

func (r *removals) timeLeft(hash [sha256.Size]byte) time.Duration {
	deadline, ok := r.deadlines[hash]
	if !ok {
		return 0
	}
	return time.Until(deadline)
}

// justEmptied returns the previous tokens of a file that was emptied within the last rewriteTime. They remain valid
// if its new content is faulty.
func (r *removals) justEmptied() []entry {
	if len(r.last) == 0 || r.timeLeft(r.last[0].hash) <= 0 {
		return nil
	}
	return r.last
}
