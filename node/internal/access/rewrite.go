package access

import "time"

const (
	// rewriteTime leaves the admin API the rest of a second to notice that the token of a stream is revoked.
	rewriteTime = 750 * time.Millisecond
	rewritePoll = 10 * time.Millisecond
)

// removals are the tokens that have gone from the file within the last rewriteTime. A file that is rewritten in place is
// empty or short for a moment, and only waiting tells that from a revocation. Meanwhile such a token is neither accepted
// nor refused.
type removals struct {
	deadlines map[key]time.Time
}

// note records a change of the file.
func (r *removals) note(before, after *table) {
	deadlines, now := map[key]time.Time{}, time.Now()
	for k, deadline := range r.deadlines {
		if deadline.After(now) {
			deadlines[k] = deadline
		}
	}
	for k := range before.byKey {
		deadlines[k] = now.Add(rewriteTime)
	}
	for k := range after.byKey {
		delete(deadlines, k)
	}
	r.deadlines = deadlines
}

func (r *removals) timeLeft(k key) time.Duration {
	deadline, ok := r.deadlines[k]
	if !ok {
		return 0
	}
	return time.Until(deadline)
}

// timeLeftFor returns for how long any line with a method may still come back.
func (r *removals) timeLeftFor(method Method) (left time.Duration) {
	for k, deadline := range r.deadlines {
		if k.method == method {
			left = max(left, time.Until(deadline))
		}
	}
	return left
}

// awaitRewrite returns once no line with a method may still come back.
func (t *Tokens) awaitRewrite(method Method) {
	for waited := time.Duration(0); ; waited += rewritePoll {
		t.mu.Lock()
		t.refresh()
		mayReturn := t.removed.timeLeftFor(method) > 0
		t.mu.Unlock()
		if !mayReturn || waited >= rewriteTime {
			return
		}
		time.Sleep(rewritePoll)
	}
}
