package router

import (
	"maps"
	"slices"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/ordinary"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/protocol"
)

// The partitions of ordinary actors remember nothing across a change of leader. So a request that a
// leader may have received is never sent to another one. An actor may answer late or never, so a
// request leaves the stream when the server has confirmed it. Package ordinary has the protocol.

const (
	// confirmLeaderAfter is the time without a message of the leader after which it is asked before
	// it gets a request. Otherwise the first request to a node that is gone had an unknown outcome.
	confirmLeaderAfter = time.Second
	// abandonAfter is how long answers of a deposed leader are awaited.
	abandonAfter = ordinary.Grace + time.Second
	// endOfStreamWait is how long a server that may have given its partition up has to say which requests it has got.
	endOfStreamWait = 2 * time.Second
)

// abandon is the timer after which the requests that were delivered before a stream fail.
type abandon struct {
	partition *partitionRoute
	stream    uint64
}

// addSend puts a small message without a sender into the send before it. It reports false if q needs its own request.
func (p *partitionRoute) addSend(last *protocol.Request, q *request, now time.Duration) bool {
	switch {
	case !p.isOrdinary:
		return false
	case q.sender != nil, len(q.headers) > 0, q.trace != "", len(q.content.GetValue()) > protocol.MaxFurtherSend:
		return false
	case last.GetTimeoutMs() != 0, last.GetMessage().GetTypeUrl() != q.content.GetTypeUrl(), q.key == "":
		return false
	}
	last.AddSend(protocol.FurtherSend{Number: q.number, AgeUs: q.ageUs(now), Key: q.key, Value: q.content.GetValue()})
	p.noteSent(q, now)
	return true
}

// confirmLeader asks the leader of an idle partition whether it still leads. Requests wait for
// the answer.
func (p *partitionRoute) confirmLeader(ctx actor.Context) {
	if p.leader == nil || p.next > 0 || p.search.rounds > 0 || p.r.env.Boot()-p.heard < confirmLeaderAfter {
		return
	}
	p.search.rounds++
	if p.relay.via != 0 {
		p.probeThrough(ctx, p.relay.via, p.leader.GetNodeId())
	} else {
		p.probe(ctx, p.leader.GetNodeId())
	}
}

// checkHearsay asks a leader that another replica has named. It gets no request before it has
// answered, because it may be gone, or may not run the kind.
func (p *partitionRoute) checkHearsay(ctx actor.Context, by, leader uint64) {
	if !p.r.hasReplica(leader, p.group) { // the search has asked all others
		p.probe(ctx, leader)
	}
	p.probeThrough(ctx, by, leader)
}

// hasUnconfirmed reports whether requests were sent that the server has neither confirmed nor refused.
func (p *partitionRoute) hasUnconfirmed() bool {
	return slices.ContainsFunc(p.open, func(q *request) bool { return q.ambiguous && !q.answered })
}

// awaitsEndOfStream reports whether it is too early for a new stream. After a planned move, the last replies of the old
// leader may arrive later than the news of its successor. The next check asks again.
func (p *partitionRoute) awaitsEndOfStream(term uint64) bool {
	return p.kind.resize != nil ||
		term != p.term && p.leader != nil && p.hasUnconfirmed() && p.silence() < endOfStreamWait
}

// leaveTerm fails the requests that the leader of the last term may have received.
func (p *partitionRoute) leaveTerm(ctx actor.Context) {
	for _, q := range slices.Clone(p.open) {
		if q.ambiguous && !q.answered {
			p.r.fail(ctx, q, p.String()+" has another leader")
		}
	}
	if len(p.delivered) > 0 {
		p.r.env.After(abandonAfter, ctx.Self(), &abandon{p, p.stream})
	}
}

// failDelivered fails the delivered requests that no answer will come for.
func (p *partitionRoute) failDelivered(ctx actor.Context, why string, lost func(*request) bool) {
	for _, number := range slices.Sorted(maps.Keys(p.delivered)) {
		if q := p.delivered[number]; lost(q) {
			p.r.fail(ctx, q, why)
		}
	}
}

func (p *partitionRoute) onAbandon(ctx actor.Context, m *abandon) {
	p.failDelivered(ctx, "the node of the actor no longer leads "+p.String(), func(q *request) bool { return q.stream <= m.stream })
}

// onExited is called when the process of a node has ended.
func (r *router) onExited(ctx actor.Context, node uint64) {
	for _, group := range slices.Sorted(maps.Keys(r.groups)) {
		if p := r.groups[group]; p.isOrdinary {
			p.failDelivered(ctx, "the process of the actor has ended", func(q *request) bool { return q.sentTo == node })
			if p.leader.GetNodeId() == node {
				p.leader = nil
			}
		}
	}
}

// onOrdinaryReplies accepts replies of any stream, because a request is delivered only once.
func (p *partitionRoute) onOrdinaryReplies(ctx actor.Context, node uint64, m *protocol.Replies) {
	if m.GetIncarnation() != p.r.cfg.Incarnation {
		return
	}
	current := p.isCurrent(node, m.GetStream())
	if current {
		p.onLeaderAlive(ctx)
		p.noteEcho(m.GetEchoUs(), p.heard)
	}
	if p.r.onHandedOverReplies(ctx, node, m); m.GetStream() == 0 {
		return
	}
	defer p.kind.continueResize(ctx)
	p.failLostRefusals(ctx, node, m.GetLastRefused())
	now := p.r.env.Boot()
	for _, reply := range m.GetReplies() {
		switch number := reply.GetNumber(); {
		case reply.GetHandsOver():
			p.followHandover(node)
		case reply.GetExtensionMs() > 0:
			p.r.extend(ctx, p.delivered[number], reply)
		case reply.GetFailed().GetCode() == partition.CodeNoLeader:
			if current {
				p.onStreamEnded(ctx, number, reply.GetNeverDelivered())
				current = false
			}
		case reply.GetFailed() == nil && reply.GetMessage() == nil:
			p.confirm(ctx, node, number, now)
		default:
			p.confirm(ctx, node, number-1, now)
			q := p.delivered[number]
			if len(p.open) > 0 && p.open[0].number == number {
				q = p.open[0]
			}
			if q != nil && q.ambiguous && q.sentTo == node {
				q.answerHeaders = reply.GetHeaders()
				p.r.finishAt(ctx, q, answerOf(reply), now)
			}
		}
	}
}

// failLostRefusals ends the messages whose replies were lost with a connection, if a refusal was among those. The next
// confirmation would otherwise count them all as delivered.
func (p *partitionRoute) failLostRefusals(ctx actor.Context, node, lastRefused uint64) {
	if len(p.open) == 0 || p.open[0].number > lastRefused {
		return
	}
	for _, q := range slices.Clone(p.open) {
		if q.number <= lastRefused && q.sender == nil && q.ambiguous && !q.answered && q.sentTo == node {
			p.r.fail(ctx, q, "its actor's node has refused messages, and the list of those was lost")
		}
	}
}

// confirm takes the requests up to a number out of the stream.
func (p *partitionRoute) confirm(ctx actor.Context, node, upTo uint64, now time.Duration) {
	for len(p.open) > 0 {
		q := p.open[0]
		if q.number > upTo || !q.ambiguous || q.sentTo != node {
			return
		}
		p.redirects = 0
		if q.sender == nil {
			p.r.finishAt(ctx, q, nil, now)
			q.recycle()
			continue
		}
		q.delivered, q.content = true, nil
		p.delivered[q.number] = q
		p.dequeue(ctx, q, now)
	}
}

// onStreamEnded looks for the leader, after a server has said that the present stream delivers no
// request from a number on.
func (p *partitionRoute) onStreamEnded(ctx actor.Context, from uint64, neverDelivered bool) {
	for _, q := range p.open {
		if q.number >= from && (q.firstStream == p.stream || neverDelivered) {
			q.ambiguous = false
		}
	}
	p.leader = nil
	if len(p.open) == 0 {
		return
	}
	p.redirects++
	p.search.rounds++ // the next check asks the replicas
	if p.redirects <= maxRedirects {
		p.findLeader(ctx)
	}
}
