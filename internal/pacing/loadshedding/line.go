// Package loadshedding decides which requests an overloaded queue refuses, and how often a client repeats them.
// It reads no clock, and nothing in it but [Retries] is safe for concurrent use.
package loadshedding

import "time"

// Reason is the reason of a failure that a [Line] has caused. It is sent between nodes and to clients.
const Reason = "overloaded"

const (
	// shortWait is the least time for which a request may wait during an overload.
	shortWait = 200 * time.Millisecond
	// shortTurns raises that for slow requests. With fewer of them waiting, the queue would often run dry.
	shortTurns = 20
	// minReserve is the least time that is left for an answer to reach its caller.
	minReserve = 50 * time.Millisecond
	// minWork is for how long a queue must have worked without a break before it refuses anything.
	minWork = 100 * time.Millisecond
	// stallTime without a turn means that requests wait for something else than each other, such as a leader.
	stallTime = time.Second

	// An overload ends when the queue has been empty for idleTime, or has refused nothing for calmTime.
	idleTime = 50 * time.Millisecond
	calmTime = time.Second
	// proofTime ends it in any case. Many callers that ask again at once would otherwise keep it up for
	// ever, although all of them could be served within their deadlines.
	proofTime = time.Minute
)

// Line judges the requests that reach the front of a queue by how long they have waited. Its zero value is ready.
//
// At first a request may wait for nearly all of its timeout, so a burst that can be served is. The first
// request for which that isn't enough proves an overload. From then on requests may wait only briefly, so
// that those which are admitted are answered long before their deadlines, and the others hear of it early.
// Like CoDel (Nichols and Jacobson, 2012), it measures waits, and predicts nothing from the queue's length.
type Line struct {
	lastTurn  time.Duration
	busySince time.Duration // since then a request has been waiting at each turn
	pace      time.Duration // the mean time between such turns
	finish    time.Duration // the mean time from a turn to its answer

	// missed is the longest timeout that has proved too short, or 0 without an overload. Requests with
	// clearly longer ones aren't affected, so that an impatient caller can't have a patient one refused.
	missed      time.Duration
	provedAt    time.Duration
	lastRefusal time.Duration
}

// Admit reports whether a request has its turn now. Its timeout counts from the beginning of its wait.
// With a timeout of 0 it is always admitted.
func (l *Line) Admit(now, waited, timeout time.Duration) bool {
	l.follow(now, waited)
	switch {
	case timeout == 0:
	case l.IsTooLate(now, waited, timeout):
		return false
	case timeout <= l.missed+l.missed/4 && waited > l.Patience():
		l.lastRefusal = now
		return false
	}
	if gap := now - l.lastTurn; waited >= gap {
		l.pace += (gap - l.pace) / 16
	}
	l.lastTurn = now
	return true
}

// IsTooLate reports whether a request has waited for others until it can't be answered in time. That
// proves an overload. The request may be anywhere in the queue.
func (l *Line) IsTooLate(now, waited, timeout time.Duration) bool {
	return timeout > 0 && waited >= timeout-l.reserve(timeout) && l.Missed(now, waited, timeout)
}

// Missed notes a request whose time has run out, and reports whether the turns of others are the cause.
func (l *Line) Missed(now, waited, timeout time.Duration) bool {
	l.follow(now, waited)
	if now-l.busySince < max(waited/4, minWork) {
		return false
	}
	l.missed, l.provedAt, l.lastRefusal = max(l.missed, timeout), now, now
	return true
}

// Answered notes how long it has taken from a request's turn to its answer.
func (l *Line) Answered(took time.Duration) { l.finish += (took - l.finish) / 8 }

// Patience returns for how long a request may wait during an overload.
func (l *Line) Patience() time.Duration { return max(shortWait, shortTurns*l.pace, l.finish) }

// LastTurn returns when it has last admitted a request.
func (l *Line) LastTurn() time.Duration { return l.lastTurn }

// reserve returns the time that a request must have left at its turn.
func (l *Line) reserve(timeout time.Duration) time.Duration {
	return min(max(l.finish+max(minReserve, timeout/16), 6*l.pace), timeout/2)
}

// follow notices a break in the work, and the end of an overload.
func (l *Line) follow(now, waited time.Duration) {
	gap := now - l.lastTurn
	idle, stalled := gap-waited, gap > max(stallTime, 8*l.pace)
	if idle > 0 || stalled {
		l.busySince = now
	}
	if l.missed != 0 && (stalled || idle > idleTime || now-l.lastRefusal > max(calmTime, l.Patience()) || now-l.provedAt > proofTime) {
		l.missed = 0
	}
}
