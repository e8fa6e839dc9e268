package leader

import (
	"maps"
	"slices"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/internal/pacing/loadshedding"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/serving/turn"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/reports/overloadreport"
)

// searchInterval is how often a long queue is searched for late requests. It is well below the time that
// a loadshedding.Line leaves for an answer.
const searchInterval = 25 * time.Millisecond

// retryCommits is the time, in commits, that a request needs to return to its router, come back, wait for a lock again,
// and run a transaction over two partitions.
const retryCommits = 10

// pressure is the part of the server that sheds load: it refuses requests and prepares that have waited for too long,
// and reports the overload.
//
// A refusal goes through a batch like any other answer. So a request that has taken effect before, under
// its number or its id, gets its stored answer instead.
type pressure struct {
	*shared
	distance *distance
	shares   *shares

	prepares map[turn.PrepareLine]*loadshedding.Line // review removes the lines that weren't used lately
	commit   time.Duration                           // how long the last entry took to commit
	searched time.Duration                           // when refuseLate has last looked at the queue
	report   overloadreport.Report
}

func (p *pressure) line(c class) *loadshedding.Line { return &p.shares.byClass[c].Line }

// waitsForOthers reports whether a long wait of this request is a sign of overload. That excludes work that the
// cluster has already accepted, and requests that waited for a blocked handler call.
func (r *request) waitsForOthers() bool { return r.class != acceptedWork && !r.wasPutOff }

// checkDeadline sets the Refusal of a key's next request if its answer would come too late.
func (p *pressure) checkDeadline(k *keyQueue, now time.Duration) {
	switch r := k.first; {
	case r.Refusal != nil || r.timeout == 0:
	case p.isTooLate(k, now):
		p.refuse(r, now)
	case now-r.arrived >= r.timeout: // it has waited for something else than other requests
		p.metrics.expired.Add(1)
		r.Refusal = turn.TimeRanOut
	}
}

func (p *pressure) isTooLate(k *keyQueue, now time.Duration) bool {
	r := k.first
	return r.waitsForOthers() && !r.wasSetAside && p.line(r.class).IsTooLate(now, now-r.arrived, r.timeout, k.took)
}

// judge sets the Refusal of a request that is about to be evaluated, if the partition is too overloaded
// to answer it in time.
func (p *pressure) judge(r *request, now time.Duration) {
	if r.timeout == 0 {
		return
	}
	r.Waited, r.Timeout = now-r.arrived, r.timeout
	switch {
	case r.Refusal != nil || !r.waitsForOthers():
	case !p.admits(r, now), p.hasMissedLock(r):
		p.refuse(r, now)
	case r.patienceEnded && r.timeout-r.Waited < lockPatience: // the key stayed locked, and the router will give up
		p.report.Note(r.Key, now)
	default:
		p.report.NoteWait(r.Waited)
	}
}

// admits judges a request in the line that it has waited in. A key that is often locked has its own pace.
func (p *pressure) admits(r *request, now time.Duration) bool {
	if !r.wasSetAside {
		return p.line(r.class).Admit(now, r.Waited, r.timeout)
	}
	line := turn.PrepareLine(" " + r.Key)
	if r.overtakes { // in the transactions' line, its short wait would look like the end of an overload
		line = turn.PrepareLine(">" + r.Key)
	}
	return r.patienceEnded || p.lockLine(line).Admit(now, now-r.began(), r.wholeTimeout())
}

// lockLine returns a line in which transactions wait.
func (p *pressure) lockLine(name turn.PrepareLine) *loadshedding.Line {
	line := p.prepares[name]
	if line == nil {
		line = &loadshedding.Line{}
		p.prepares[name] = line
	}
	line.Answered(2 * p.commit) // the decision is committed at two keys
	return line
}

// hasMissedLock reports whether a request has waited for a lock in vain, and has no time for another attempt. Its
// router doesn't know the distance, and would send it again so late that the outcome became unknown.
func (p *pressure) hasMissedLock(r *request) bool {
	return r.patienceEnded && p.distance.spansRegions() && r.timeout-r.Waited < retryCommits*p.distance.least
}

func (p *pressure) refuse(r *request, now time.Duration) {
	r.Refusal = overloadreport.Refusal()
	p.refused(r.Key, now)
}

// refuseLate refuses the requests whose time is running out in the middle of the queue, while their callers can still
// learn of it. The queue isn't in the order of their deadlines if they have already waited behind others of their keys.
func (p *pressure) refuseLate(keys *rotation, now time.Duration) {
	if keys.Len() == 0 || now-max(p.searched, keyAt(keys.Oldest()).since) < searchInterval {
		return
	}
	p.searched = now
	for place := range keys.All() {
		if k := keyAt(place); k.first.Refusal == nil && p.isTooLate(k, now) {
			p.refuse(k.first, now)
			keys.Promote(place)
		}
	}
}

// keepsTurn reports whether a key stays at the front of the queue after its first request. It does if that request is
// refused as overload. But a key that has itself waited too long stays only for further refusals. With many flooded keys,
// a round over all keys would otherwise take longer than a quiet key's request may wait.
func (p *pressure) keepsTurn(k *keyQueue, now time.Duration) bool {
	line, next := p.line(k.first.class), k.first.next
	return overloadreport.Is(k.first.Refusal) && (now-k.since <= line.Patience() ||
		next != nil && next.class == k.first.class && next.waitsForOthers() && line.Sheds(now-next.arrived, next.timeout))
}

func (p *pressure) refused(key string, now time.Duration) {
	p.metrics.busy.Add(1)
	p.report.Note(key, now)
}

func (p *pressure) committed(took time.Duration) {
	p.commit = took
	p.answered(took)
}

// answered records how long a batch took to be committed or confirmed, so that admission leaves that much time for an answer.
func (p *pressure) answered(took time.Duration) {
	for c := range classes {
		p.line(c).Answered(took)
	}
}

// AdmitsPrepare reports whether a transaction's prepare may run, or is refused as overload. It implements turn.Runner.
func (p *pipeline) AdmitsPrepare(in turn.PrepareLine, key string, waited, timeout time.Duration) bool {
	now := p.env.Boot()
	admitted := p.pressure.lockLine(in).Admit(now, waited, timeout)
	if admitted {
		p.pressure.report.NoteWait(waited)
	} else {
		p.pressure.refused(key, now)
	}
	return admitted
}

func (p *pressure) review(ctx actor.Context) {
	now := p.env.Boot()
	for _, in := range slices.Sorted(maps.Keys(p.prepares)) {
		if now-p.prepares[in].LastTurn() > renewInterval {
			delete(p.prepares, in)
		}
	}
	p.report.Review(ctx.ActorSystem(), p.p.Group, `give the kind more nodes and partitions with "rivven-node kinds split `+p.p.Group.Kind+` --to N"`)
}
