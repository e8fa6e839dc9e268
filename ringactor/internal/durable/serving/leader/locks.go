package leader

import (
	"maps"
	"slices"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/serving/turn"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/messages"
)

const (
	// lockPatience is for how long a request waits here for one lock. Then it is refused, and waits in its router,
	// because an open request stalls the router's stream to the whole partition. If the lock is already older than this,
	// the request is refused at once. Between regions it is raised to the time of lockCommits.
	lockPatience = 150 * time.Millisecond
	lockCommits  = 8
	// The patience begins again whenever the lock changes hands, so a line that moves keeps its order. That ends before
	// other keys would suffer: when the router has sent maxOvertakers later requests, which is half of its window, or
	// when maxAside requests wait for locks.
	maxOvertakers, maxAside = 2048, 4096
)

// locks is the part of the server that queues the work for keys that are locked or catching up. Requests from routers
// wait in memory, in order. Stored messages, prepares and reminders are represented in the same queue by one job, which
// takes turns with the requests. So neither sort of work starves the other.
type locks struct {
	*shared
	waiting    *waiting
	distance   *distance
	overtaking overtaking

	waking      map[string]bool // keys with a queued job that will run their stored waiting work
	lockedByJob string          // the key that such a job has just locked
	scanned     bool            // such a job was queued for every key that has stored waiting work
	until       time.Duration   // when the first waiting request must be refused, 0 if none waits
}

// setsAside takes the next request out of the queue if its key is locked or must handle overdue work first, and
// reports whether the queue has changed.
func (l *locks) setsAside(ctx actor.Context, b *batch, k *keyQueue, now time.Duration) bool {
	r := k.first
	isLocked := b.Gate().IsLocked(r.Key)
	isRequest := func(other *request) bool { return !other.wakes }
	switch {
	case !isLocked && (r.wakes || !b.Waiters.IsCatchingUp(r.Key)):
		return false
	case r.wakes:
	case !turn.NeedsKey(&r.Request) || r.patienceEnded:
		return false
	case !isLocked:
		l.wake(r.Key)
	case !slices.ContainsFunc(l.waiting.aside[r.Key], isRequest) && b.Waiters.LockedFor(r.Key) > l.patience():
		r.patienceEnded = r.wasSetAside
		return false
	}
	for ; ; r = k.first { // the rest of the line follows without another look at the lock
		if isLocked && r.isOutOfTime(now) {
			r.patienceEnded = true
			break
		}
		l.waiting.setAside(k)
		if r.wakes {
			break
		}
		l.beginPatience(ctx, r, isLocked, now)
		if next := k.first; next == nil || !next.wasSetAside || next.patienceEnded || next.Refusal != nil {
			break
		}
	}
	return true
}

func (l *locks) beginPatience(ctx actor.Context, r *request, isLocked bool, now time.Duration) {
	r.wasSetAside, r.lockSince = true, r.arrived
	if isLocked && r.router.accepted-r.sequence < maxOvertakers && l.waiting.asideCount < maxAside {
		r.lockSince = now
	}
	if until := l.patienceEnd(r); l.until == 0 || until < l.until {
		l.until = until
		l.wakeIn(ctx, max(until-now, 0))
	}
}

// isOutOfTime reports whether a request in a line that moves has no time to wait for another lock. It leaves alone,
// because the end of its patience would send the whole line back to the routers.
func (r *request) isOutOfTime(now time.Duration) bool {
	return r.wasSetAside && r.timeout > 0 && r.arrived+r.timeout-now < min(3*(now-r.lockSince), r.timeout/2)
}

func (l *locks) patience() time.Duration { return max(lockPatience, lockCommits*l.distance.least) }

// patienceEnd returns when a request stops waiting for a lock. That is early enough for the caller to
// learn that it had no effect.
func (l *locks) patienceEnd(r *request) time.Duration {
	if r.timeout == 0 {
		return r.lockSince + l.patience()
	}
	return r.lockSince + min(l.patience(), (r.arrived+r.timeout-r.lockSince)/2)
}

// notice requeues the requests for keys that a batch has unlocked, and queues a job for keys whose stored work waits.
func (l *locks) notice(b *batch) {
	for _, key := range b.Waiters.TakeTouched() {
		if !b.Gate().IsLocked(key) {
			l.waiting.restore(key)
		}
		if b.Waiters.HasWaiters(key) {
			l.wake(key)
		}
	}
	l.lockedByJob = ""
}

func (l *locks) wake(key string) {
	if l.waking[key] {
		return
	}
	l.waking[key] = true
	job := l.waiting.queueJob(key, func(b *turn.Batch, r *turn.Request) {
		delete(l.waking, key)
		b.Waiters.Wake(r)
		if b.Gate().IsLocked(key) {
			l.lockedByJob = key
		}
	}, func() {})
	job.wakes, job.yields = true, l.lockedByJob == key
}

func (l *locks) tend(ctx actor.Context) {
	if !l.scanned && l.isOpen() {
		l.scanned = true
		for key := range messages.LockedOutKeys(l.head.Tx()) {
			l.wake(key)
		}
	}
	if l.until == 0 {
		return
	}
	if now := l.env.Boot(); now >= l.until {
		l.endPatience(now)
	}
	if l.until != 0 {
		l.wakeIn(ctx, l.until-l.env.Boot())
	}
}

// endPatience stops waiting for a key's lock once any request of the key has waited long enough. All its requests are
// released to be refused together, so they keep their order.
func (l *locks) endPatience(now time.Duration) {
	l.until = 0
	for _, key := range slices.Sorted(maps.Keys(l.waiting.aside)) {
		requests := slices.DeleteFunc(slices.Clone(l.waiting.aside[key]), func(r *request) bool { return r.wakes })
		if slices.ContainsFunc(requests, func(r *request) bool { return l.patienceEnd(r) <= now }) {
			for _, r := range requests {
				r.patienceEnded = true
			}
			l.waiting.restore(key)
			continue
		}
		for _, r := range requests {
			if l.until == 0 || l.patienceEnd(r) < l.until {
				l.until = l.patienceEnd(r)
			}
		}
	}
}

// review requeues everything that waits for a lock, every few seconds. That also frees the jobs of keys that a split
// has taken away.
func (l *locks) review() {
	for _, key := range slices.Sorted(maps.Keys(l.waiting.aside)) {
		l.waiting.restore(key)
	}
	l.scanned = false
	l.overtaking.forgetPaid(l.env.Boot())
}

// forgetInFlight requeues the requests that wait for locks, because the discarded entries may have taken or freed locks.
func (l *locks) forgetInFlight() {
	l.waiting.putBack(nil)
	l.scanned, l.until = false, 0
}

func (l *locks) endTerm(actor.Context) { clear(l.waking) }
