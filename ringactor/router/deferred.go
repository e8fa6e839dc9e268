package router

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/internal/pacing/backoff"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/protocol"
)

// maxDeferred is the number of callers on a node that may wait for deferred replies.
const maxDeferred = 100_000

// askAgain is the time until a caller asks for its reply without being told to. That covers a notice
// which is lost, as when the leader changes. A server forgets who has asked after five seconds.
var askAgain = backoff.Policy{Min: time.Second, Max: 4 * time.Second}

// deferred has the callers whose requests have taken effect, and will be answered by a later turn. For
// the rest of the router such a request is finished, so it holds up no other.
type deferred struct {
	byToken map[string][]*waiter
	count   int
}

// waiter is one of those callers. Its timer delivers the waiter itself.
type waiter struct {
	request *request
	group   string // that has deferred it
	token   string
	sender  *actor.PID // nil once it has its answer
	timer   actors.Timer
	askAt   time.Duration
	pause   time.Duration
	asking  bool
	again   bool // a notice has come while it was asking
}

// IgnoreDeadLetterLogging keeps the application's data out of protoactor's log.
func (*waiter) IgnoreDeadLetterLogging() {}

// awaitReply takes over the caller of a request that is about to be finished.
func (r *router) awaitReply(ctx actor.Context, q *request, group, token string) {
	w := &waiter{request: q, group: group, token: token, sender: q.sender, pause: askAgain.Min, askAt: r.env.Boot() + askAgain.Min}
	q.sender = nil
	switch {
	case w.sender == nil:
	case r.draining:
		ctx.Send(w.sender, w.unanswered("this node is stopping"))
	case r.deferred.count == maxDeferred:
		ctx.Send(w.sender, w.unanswered(fmt.Sprintf("%d callers wait on this node", maxDeferred)))
	default:
		q.waiter, r.deferred.byToken[token] = w, append(r.deferred.byToken[token], w)
		r.countWaiters(1)
		r.setTimer(ctx, w)
	}
}

func (r *router) countWaiters(change int) {
	r.deferred.count += change
	r.metrics.deferred.Set(float64(r.deferred.count))
}

func (w *waiter) unanswered(why string) *partition.Failed {
	return failed(partition.CodeUnknownOutcome, "%s, but %s: repeat it with the same request id to go on waiting",
		protocol.StillDeferred(w.request.kind, w.request.key), why)
}

func (r *router) setTimer(ctx actor.Context, w *waiter) {
	w.timer = r.env.After(min(w.askAt, w.request.deadline)-r.env.Boot(), ctx.Self(), w)
}

func (r *router) onWaiterTimer(ctx actor.Context, w *waiter) {
	now := r.env.Boot()
	switch {
	case w.sender == nil:
		return
	case now >= w.request.deadline:
		failure := w.unanswered("the time has run out")
		failure.Reason = partition.ReasonDeadline
		r.endWait(ctx, w, failure)
		return
	case now >= w.askAt:
		w.pause = askAgain.After(w.pause)
		w.askAt = now + w.pause
		r.askForReply(ctx, w)
	}
	r.setTimer(ctx, w)
}

// onLateReplies hands out the answers that have come with a notice. Like all answers, they count only if they
// are from the node that the router asks.
func (p *durableRoute) onLateReplies(ctx actor.Context, node uint64, m *protocol.Replies) {
	for _, reply := range m.GetLate() {
		if node != p.leader.GetNodeId() || reply.GetNumber() >= uint64(len(m.GetReplied())) {
			return
		}
		for _, w := range p.r.deferred.byToken[m.GetReplied()[reply.GetNumber()]] {
			if w.group != p.group { // a split has moved the key
				continue
			}
			answer := answerOf(reply)
			if aborted, ok := answer.(*protocol.Aborted); ok {
				answer = aborted.GetFailed()
			}
			p.r.endWait(ctx, w, answer)
		}
	}
}

// onReplied handles a server's notice, for the callers that still wait.
func (r *router) onReplied(ctx actor.Context, tokens []string) {
	for _, token := range tokens {
		for _, w := range r.deferred.byToken[token] {
			w.again = true
			r.askForReply(ctx, w)
		}
	}
}

func (r *router) askForReply(ctx actor.Context, w *waiter) {
	if w.asking {
		return
	}
	w.asking, w.again = true, false
	q := w.request
	question := &request{kind: q.kind, key: q.key, content: consensus.Pack(&protocol.AwaitReply{Token: w.token}), timeout: askAgain.Max}
	actors.Ask(ctx, ctx.Self(), question, 2*askAgain.Max, func(res any, err error) {
		w.asking = false
		_, open := res.(*protocol.Deferred)
		failure, _ := res.(*partition.Failed)
		aborted, _ := res.(*protocol.Aborted)
		switch {
		case w.sender == nil:
		case aborted != nil:
			r.endWait(ctx, w, aborted.GetFailed())
		case failure.GetCode() == partition.CodeNotFound:
			r.endWait(ctx, w, &partition.Failed{Code: partition.CodeRejected, Reason: "deleted", Message: fmt.Sprintf("kind %q was deleted before its key answered", q.kind)})
		case err == nil && !open && (failure == nil || question.replied && failure.GetCode() == partition.CodeUnknownOutcome || failure.GetCode() == partition.CodeRejected):
			r.endWait(ctx, w, res)
		case w.again:
			r.askForReply(ctx, w)
		}
	})
}

// endWait gives a caller its answer, which is nil if it no longer waits.
func (r *router) endWait(ctx actor.Context, w *waiter, answer any) {
	if w.sender == nil {
		return
	}
	if answer != nil {
		ctx.Send(w.sender, answer)
	}
	w.sender = nil
	w.timer.Stop()
	r.countWaiters(-1)
	others := slices.DeleteFunc(slices.Clone(r.deferred.byToken[w.token]), func(other *waiter) bool { return other == w })
	r.deferred.byToken[w.token] = others
	if len(others) == 0 {
		delete(r.deferred.byToken, w.token)
	}
}

// endWaits sends all callers to other nodes.
func (r *router) endWaits(ctx actor.Context) {
	for _, token := range slices.Sorted(maps.Keys(r.deferred.byToken)) {
		for _, w := range r.deferred.byToken[token] {
			r.endWait(ctx, w, w.unanswered("this node is stopping"))
		}
	}
}
