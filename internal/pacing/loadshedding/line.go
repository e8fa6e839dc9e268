// Package loadshedding decides in which order a queue serves its requests, which of them it refuses when it is
// overloaded, and how often a client repeats those. It reads no clock, and nothing in it but [Retries] is
// safe for concurrent use.
package loadshedding

import (
	"slices"
	"time"
)

// Reason is the reason of a failure that a [Line] has caused. It is sent between nodes and to clients.
const Reason = "overloaded"

const (
	// shortWait is for how long a request may usually wait during an overload.
	shortWait = 200 * time.Millisecond
	// shortTurns raises that for slow requests. With fewer of them waiting, the queue would often run dry.
	shortTurns = 20
	// minReserve is the least time that is left for an answer to reach its caller.
	minReserve = 50 * time.Millisecond
	// minWork is for how long a queue must have worked without a break before it refuses anything.
	minWork = 100 * time.Millisecond
	// stallTime without a turn means that requests wait for something else than each other, such as a leader.
	stallTime = time.Second

	// An overload ends when the queue has been empty for idleTime, and proofTime after it was last proved.
	idleTime  = 50 * time.Millisecond
	proofTime = 4500 * time.Millisecond
)

// Line judges the requests that reach the front of a queue by how long they have waited. Its zero value is ready.
//
// At first a request may wait for nearly all of its timeout, so a burst that can be served is. The first
// request for which that isn't enough proves an overload. From then on requests may wait only briefly, so
// that those which are admitted are answered long before their deadlines, and the others hear of it early.
// Like CoDel (Nichols and Jacobson, 2012), it measures waits, and predicts nothing from the queue's length.
//
// Those early refusals prove nothing. Callers that ask again after them look just like an overload, even if all
// of them could be served within their deadlines. Only letting them wait tells the two apart, so a proof expires.
type Line struct {
	lastTurn   time.Duration
	busySince  time.Duration // since then a request has been waiting at each turn
	pace       time.Duration // the mean time between such turns
	finish     time.Duration // the mean time from a turn to its answer
	lastFinish time.Duration
	// longestWait is set by an Order. A request that has overtaken others says nothing about a break in the work.
	longestWait time.Duration

	proofs []proof // empty without an overload; one for each range of similar timeouts
}

// proof says that a timeout has been too short. It only affects requests with similar timeouts, so that patient and
// impatient callers can't have each other refused.
type proof struct{ timeout, at time.Duration }

// Admit reports whether a request has its turn now. Its timeout counts from the beginning of its wait.
// With a timeout of 0 it is always admitted.
func (l *Line) Admit(now, waited, timeout time.Duration) bool {
	l.follow(now, waited)
	switch {
	case timeout == 0:
	case l.IsTooLate(now, waited, timeout, 0):
		return false
	case l.Sheds(waited, timeout):
		return false
	}
	if gap := now - l.lastTurn; max(waited, l.longestWait) >= gap {
		l.pace += (gap - l.pace) / 16
	}
	l.lastTurn = now
	return true
}

// IsTooLate reports whether a request has waited for others until it can't be answered in time. That proves an overload.
// The request may be anywhere in the queue. turn is how long the last request of the same sort has taken, or 0.
func (l *Line) IsTooLate(now, waited, timeout, turn time.Duration) bool {
	if timeout == 0 || waited < timeout-l.reserve(timeout, turn) {
		return false
	}
	l.follow(now, waited)
	if max(now-l.busySince, turn) < max(waited/4, minWork) {
		return false
	}
	if p := l.proofFor(timeout); p != nil {
		p.at = now
	} else {
		l.proofs = append(l.proofs, proof{timeout, now})
	}
	return true
}

// Sheds reports whether a request has waited for longer than the present overload allows. A short timeout allows
// less, so that most of it is left for the answer.
func (l *Line) Sheds(waited, timeout time.Duration) bool {
	return waited > min(l.Patience(), timeout/3) && l.proofFor(timeout) != nil
}

// isUrgent reports whether a request needs its turn now, to be answered within half of its timeout or to escape an early refusal.
func (l *Line) isUrgent(waited, timeout time.Duration) bool {
	return timeout > 0 && (waited+l.pace+l.finish >= timeout/2 || l.proofFor(timeout) != nil)
}

func (l *Line) proofFor(timeout time.Duration) *proof {
	for i := range l.proofs {
		if p := &l.proofs[i]; (timeout - p.timeout).Abs() <= min(timeout, p.timeout)/4 {
			return p
		}
	}
	return nil
}

// Answered notes how long it has taken from a request's turn to its answer.
func (l *Line) Answered(took time.Duration) {
	l.finish, l.lastFinish = l.finish+(took-l.finish)/8, took
}

// Patience returns for how long a request may wait during an overload.
func (l *Line) Patience() time.Duration { return max(shortWait, shortTurns*l.pace, l.finish) }

// LastTurn returns when it has last admitted a request.
func (l *Line) LastTurn() time.Duration { return l.lastTurn }

// reserve returns the time that a request must have left at its turn. It includes the turns that run until the
// answer leaves: an overloaded queue would otherwise run each request just before its deadline, and answer none in time.
func (l *Line) reserve(timeout, turn time.Duration) time.Duration {
	ample := max(l.finish+max(minReserve, timeout/16), 6*max(l.pace, turn))
	// Between regions, this can be most of a short timeout. The added quarter is for answers that are slower than the mean.
	needed := min(l.finish, l.lastFinish)*5/4 + min(4*l.pace, minReserve)
	return max(min(ample, timeout/2), min(needed, timeout-timeout/8))
}

// follow notices a break in the work, and the end of an overload.
func (l *Line) follow(now, waited time.Duration) {
	gap := now - l.lastTurn
	idle, stalled := gap-max(waited, l.longestWait), gap > max(stallTime, 8*l.pace)
	if idle > 0 || stalled {
		l.busySince = now
	}
	if len(l.proofs) > 0 {
		l.proofs = slices.DeleteFunc(l.proofs, func(p proof) bool { return stalled || idle > idleTime || now-p.at > proofTime })
	}
}
