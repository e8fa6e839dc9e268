package router

import (
	"cmp"
	"slices"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/protocol"
)

// A server lets a request wait only briefly for any one lock, and then refuses it. The request goes on waiting here,
// outside of the partition's stream. There it would hold up other keys, and the decision that unlocks its own.

const (
	// lockedPause is the time until such requests are sent again. Each of them adds lockedShare, which bounds their rate.
	lockedPause = 20 * time.Millisecond
	lockedShare = 250 * time.Microsecond
	// lockedReserve is the time that a request must have left to be sent again.
	lockedReserve = 100 * time.Millisecond
)

// maxLockedOut bounds the requests that wait for the locked keys of one kind.
var maxLockedOut = Limit{Requests: 4096, Bytes: 16 << 20}

// lockedOut has those requests. It is its own timer.
type lockedOut struct {
	kind     *kindRoute
	requests []*request
	usage    Limit
	// lines has the last refusal for each pair of a sender and a key. Their later requests must wait, too.
	lines map[line]*partition.Failed
}

// IgnoreDeadLetterLogging keeps the application's data out of protoactor's log.
func (*lockedOut) IgnoreDeadLetterLogging() {}

type line struct{ key, address, id string }

func lineOf(q *request) line { return line{q.key, q.sender.GetAddress(), q.sender.GetId()} }

func isLockedOut(q *request, f *partition.Failed) bool {
	waits := f.GetReason() == protocol.ReasonLocked || f.GetReason() == protocol.ReasonUnserved
	return waits && f.GetCode() == partition.CodeUnavailable && q.ofRuntime == nil
}

// noteFollowers gives each open request the next one of its sender to the same key.
func (p *durableRoute) noteFollowers() {
	next := map[line]*request{}
	for _, q := range slices.Backward(p.open) {
		q.follower, next[lineOf(q)] = cmp.Or(q.follower, next[lineOf(q)]), q
	}
}

// onLockedOut takes the requests that have just got their lockedOut out of the stream.
func (p *durableRoute) onLockedOut(ctx actor.Context) {
	p.noteFollowers()
	var refused []*request
	for i, q := range p.open {
		if q.lockedOut != nil && !q.answered {
			refused = append(refused, q)
			p.open[i] = &request{number: q.number, class: q.class, answered: true} // the stream is done with it
		}
	}
	for _, q := range refused {
		p.usage.remove(q)
		p.dequeue(ctx, q, p.heard)
		q.to, q.firstStream, q.stream, q.ambiguous = nil, 0, 0, false
		p.kind.lockOut(ctx, q, q.lockedOut)
	}
}

// overtaker returns the first later request in the line of one that is locked out which is not locked out itself, or nil.
func (q *request) overtaker() *request {
	f := q.follower
	for f != nil && f.lockedOut != nil {
		f = f.follower
	}
	return f
}

// joinsLine keeps a new request behind one of its sender that waits for the same key, and reports whether it has.
func (k *kindRoute) joinsLine(ctx actor.Context, q *request) bool {
	if k.lockedOut == nil || k.lockedOut.lines[lineOf(q)] == nil {
		return false
	}
	k.lockOut(ctx, q, k.lockedOut.lines[lineOf(q)])
	return true
}

func (k *kindRoute) lockOut(ctx actor.Context, q *request, why *partition.Failed) {
	if k.lockedOut == nil {
		k.lockedOut = &lockedOut{kind: k, lines: map[line]*partition.Failed{}}
		k.r.env.After(lockedPause+time.Duration(k.lastLockedOut)*lockedShare, ctx.Self(), k.lockedOut)
	}
	l := k.lockedOut
	if l.usage.exceeds(maxLockedOut, q) {
		k.r.finish(ctx, q, why)
		return
	}
	q.lockedOut, l.lines[lineOf(q)], l.requests = why, why, append(l.requests, q)
	l.usage.add(q)
}

// sendAgain gives the requests new numbers, because the server remembers its refusals. A request waits while a later
// one of its line is under way, and fails if that may have had an effect, so they never take effect out of order.
func (l *lockedOut) sendAgain(ctx actor.Context) {
	k, r := l.kind, l.kind.r
	k.lockedOut, k.lastLockedOut = nil, len(l.requests)
	slices.SortStableFunc(l.requests, func(a, b *request) int { return cmp.Compare(a.number, b.number) })
	for _, q := range l.requests {
		switch overtaker := q.overtaker(); {
		case !r.deadlines.queue.contains(q) || q.to != nil:
		case q.deadline-r.env.Boot() < lockedReserve || r.draining || overtaker != nil && overtaker.answered:
			r.finish(ctx, q, q.lockedOut)
		case overtaker != nil:
			k.lockOut(ctx, q, q.lockedOut)
		default:
			r.deadlines.queue.remove(q)
			q.number, q.lockedOut, q.follower = r.next(), nil, nil
			r.deadlines.queue.push(q)
			k.accept(ctx, q)
		}
	}
}
