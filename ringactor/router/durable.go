package router

import (
	"cmp"
	"slices"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/fronts/watch"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/messages"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/protocol"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/reports/overloadreport"
)

// durableRoute is the route to a partition of durable actors.
//
// Only answers of the present stream count: one from an earlier stream may say that a request was refused, while the new
// stream makes it take effect. No answer gets lost by that, because the partition remembers those of requests that took
// effect.
type durableRoute struct {
	*partitionRoute
	mixed bool // the open requests may be of several classes
	// deliveries are the open requests that needn't wait until the requests before them are sent.
	deliveries []*request
}

func (p *durableRoute) add(ctx actor.Context, q *request) {
	p.mixed = len(p.open) > 0 && (p.mixed || q.class != p.open[0].class)
	if q.isDelivery() {
		p.deliveries = append(p.deliveries, q)
	}
	p.partitionRoute.add(ctx, q)
}

func (p *durableRoute) forget(ctx actor.Context, answered *request, now time.Duration) {
	if answered.isDelivery() {
		p.deliveries = slices.DeleteFunc(p.deliveries, func(q *request) bool { return q == answered })
	}
	p.dequeue(ctx, answered, now)
}

func (p *durableRoute) nextBatch(traced *actors.Traces, now time.Duration) (batch []*protocol.Request) {
	p.fillBatch(now, func(q *request) { batch = append(batch, p.markSent(q, traced, now)) })
	if len(batch) > 0 {
		return batch
	}
	for _, q := range p.deliveries { // the limits have held them back
		if p.isToBeSent(q, now) {
			return []*protocol.Request{p.markSent(q, traced, now)}
		}
	}
	bytes, maxBytes := 0, p.batchBytes()
	for _, q := range p.passing(now) {
		if bytes > 0 && bytes+q.bytes > maxBytes {
			break
		}
		batch = append(batch, p.markSent(q, traced, now))
		bytes += q.bytes
	}
	return batch
}

func (p *durableRoute) onReplies(ctx actor.Context, node uint64, m *protocol.Replies) {
	if m.GetPublished() && p.r.hub != nil {
		ctx.Send(p.r.hub, &watch.Published{Kind: p.kind.name, Partition: p.index})
		return
	}
	if len(m.GetReplied()) > 0 {
		p.onLateReplies(ctx, node, m)
		p.r.onReplied(ctx, m.GetReplied())
		return
	}
	if !p.isCurrent(node, m.GetStream()) || m.GetIncarnation() != p.r.cfg.Incarnation {
		return
	}
	p.redirects = 0
	p.onLeaderAlive(ctx)
	p.noteEcho(m.GetEchoUs(), p.heard)
	locked := false
	for _, reply := range m.GetReplies() {
		i, found := slices.BinarySearchFunc(p.open, reply.GetNumber(), func(q *request, n uint64) int { return cmp.Compare(q.number, n) })
		if !found || p.open[i].answered || p.open[i].stream != p.stream {
			continue
		}
		if isLockedOut(p.open[i], reply.GetFailed()) {
			locked, p.open[i].lockedOut = true, reply.GetFailed()
			continue
		}
		if i == 0 {
			p.moved = p.heard
		}
		answer := answerOf(reply)
		p.open[i].replied = reply.GetFailed().GetCode() != partition.CodeBusy
		if d, ok := answer.(*protocol.Deferred); ok && !protocol.IsAwaitReply(p.open[i].content) {
			p.r.awaitReply(ctx, p.open[i], p.group, d.GetToken())
		}
		if f := reply.GetFailed(); f.GetCode() == partition.CodeBusy {
			answer = busyAnswer(f, p.open[i].firstStream != p.stream)
		}
		p.r.finishAt(ctx, p.open[i], answer, p.heard)
	}
	if locked {
		p.onLockedOut(ctx)
	}
}

// busyAnswer returns what a caller learns of a refusal as busy. A leader whose queue is full refuses a
// request before it looks for the answer to an earlier attempt. The reasons below come from turns, which have looked.
func busyAnswer(f *partition.Failed, wasResent bool) *partition.Failed {
	switch reason := f.GetReason(); {
	case reason == protocol.ReasonSettled:
		return failed(partition.CodeBusy, "%s", f.GetMessage())
	case !wasResent, reason == consensus.ReasonOverBudget, reason == messages.ReasonOutboxFull, overloadreport.Is(f):
		return f
	}
	return failed(partition.CodeUnknownOutcome, "an attempt may have taken effect, check before retrying: %s", f.GetMessage())
}

func (p *durableRoute) takesRepliesThrough(via uint64) bool { return via == p.relay.via }

func (p *durableRoute) onHearsay(ctx actor.Context, _, term uint64, leader *consensus.Peer) {
	p.connect(ctx, leader, term)
}

// Sending a request again is harmless, so a change of leader needs no care.
func (*durableRoute) beforeSend(actor.Context)       {}
func (*durableRoute) mayConnect(uint64) bool         { return true }
func (*durableRoute) leaveTerm(actor.Context)        {}
func (*durableRoute) onExited(actor.Context, uint64) {}
func (*durableRoute) onDropped()                     {}
