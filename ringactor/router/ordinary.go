package router

import (
	"maps"
	"slices"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/ordinary"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/protocol"
)

// ordinaryRoute is the route to a partition of ordinary actors.
//
// Such a partition remembers nothing across a change of leader. So a request that a leader may have received is never
// sent to another one. An actor may answer late or never, so a request leaves the stream when the server has confirmed
// it. Package ordinary has the protocol.
type ordinaryRoute struct {
	*partitionRoute
	delivered map[uint64]*request // confirmed, and not answered yet; by number
}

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
	partition *ordinaryRoute
	stream    uint64
}

func (p *ordinaryRoute) forget(ctx actor.Context, answered *request, now time.Duration) {
	if answered.delivered {
		delete(p.delivered, answered.number)
	} else {
		p.dequeue(ctx, answered, now)
	}
}

func (p *ordinaryRoute) onDropped() { clear(p.delivered) }

// nextBatch keeps the order of all requests, because the server skips a number that is below one that it has taken.
func (p *ordinaryRoute) nextBatch(traced *actors.Traces, now time.Duration) (batch []*protocol.Request) {
	p.fillBatch(now, func(q *request) {
		if len(batch) == 0 || !p.addSend(batch[len(batch)-1], q, now) {
			batch = append(batch, p.ownRequest(q, traced, now))
		}
		send := protocol.FurtherSend{Number: q.number, AgeUs: q.ageUs(now), Key: q.key}
		for _, value := range q.more {
			send.Number++
			send.Value = value
			batch[len(batch)-1].AddSend(send)
		}
	})
	return batch
}

func (p *ordinaryRoute) ownRequest(q *request, traced *actors.Traces, now time.Duration) *protocol.Request {
	sent := p.markSent(q, traced, now)
	sent.Headers = q.headers
	if q.sender == nil {
		sent.TimeoutMs = 0
	} else {
		sent.DefaultTimeout = q.defaultTimeout
	}
	return sent
}

// addSend puts a small message without a sender into the send before it. It reports false if q needs its own request.
func (p *ordinaryRoute) addSend(last *protocol.Request, q *request, now time.Duration) bool {
	switch {
	case q.sender != nil, len(q.headers) > 0, q.trace != "", len(q.content.GetValue()) > protocol.MaxFurtherSend:
		return false
	case last.GetTimeoutMs() != 0, last.GetMessage().GetTypeUrl() != q.content.GetTypeUrl(), q.key == "":
		return false
	}
	last.AddSend(protocol.FurtherSend{Number: q.number, AgeUs: q.ageUs(now), Key: q.key, Value: q.content.GetValue()})
	p.noteSent(q, now)
	return true
}

// beforeSend asks the leader of an idle partition whether it still leads. Requests wait for
// the answer.
func (p *ordinaryRoute) beforeSend(ctx actor.Context) {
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

// onHearsay asks a leader that another replica has named. It gets no request before it has
// answered, because it may be gone, or may not run the kind.
func (p *ordinaryRoute) onHearsay(ctx actor.Context, by, _ uint64, named *consensus.Peer) {
	leader := named.GetNodeId()
	if !p.r.hasReplica(leader, p.group) { // the search has asked all others
		p.probe(ctx, leader)
	}
	p.probeThrough(ctx, by, leader)
}

// hasUnconfirmed reports whether requests were sent that the server has neither confirmed nor refused.
func (p *ordinaryRoute) hasUnconfirmed() bool {
	return slices.ContainsFunc(p.open, func(q *request) bool { return q.ambiguous && !q.answered })
}

// mayConnect is false while the end of the last stream is awaited. After a planned move, the last replies of the old
// leader may arrive later than the news of its successor. The next check asks again.
func (p *ordinaryRoute) mayConnect(term uint64) bool {
	awaitsEnd := term != p.term && p.leader != nil && p.hasUnconfirmed() && p.silence() < endOfStreamWait
	return p.kind.resize == nil && !awaitsEnd
}

// leaveTerm fails the requests that the leader of the last term may have received.
func (p *ordinaryRoute) leaveTerm(ctx actor.Context) {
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
func (p *ordinaryRoute) failDelivered(ctx actor.Context, why string, lost func(*request) bool) {
	for _, number := range slices.Sorted(maps.Keys(p.delivered)) {
		if q := p.delivered[number]; lost(q) {
			p.r.fail(ctx, q, why)
		}
	}
}

func (p *ordinaryRoute) onAbandon(ctx actor.Context, m *abandon) {
	p.failDelivered(ctx, "the node of the actor no longer leads "+p.String(), func(q *request) bool { return q.stream <= m.stream })
}

func (p *ordinaryRoute) onExited(ctx actor.Context, node uint64) {
	p.failDelivered(ctx, "the process of the actor has ended", func(q *request) bool { return q.sentTo == node })
	if p.leader.GetNodeId() == node {
		p.leader = nil
	}
}

// takesRepliesThrough is also true for the relays of earlier streams, because the server doesn't send a reply again.
func (p *ordinaryRoute) takesRepliesThrough(via uint64) bool {
	return via == p.relay.via || slices.Contains(p.relay.used, via)
}

// onReplies accepts replies of any stream, because a request is delivered only once.
func (p *ordinaryRoute) onReplies(ctx actor.Context, node uint64, m *protocol.Replies) {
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
			switch {
			case q == nil || !q.ambiguous || q.sentTo != node:
			case len(q.more) > 0:
				p.r.endSends(ctx, q, 1, answerOf(reply), now)
			default:
				q.leaveSlot()
				q.answerHeaders = reply.GetHeaders()
				p.r.finishAt(ctx, q, answerOf(reply), now)
			}
		}
	}
}

// failLostRefusals ends the messages whose replies were lost with a connection, if a refusal was among those. The next
// confirmation would otherwise count them all as delivered.
func (p *ordinaryRoute) failLostRefusals(ctx actor.Context, node, lastRefused uint64) {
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
func (p *ordinaryRoute) confirm(ctx actor.Context, node, upTo uint64, now time.Duration) {
	for len(p.open) > 0 {
		q := p.open[0]
		if q.number > upTo || !q.ambiguous || q.sentTo != node {
			return
		}
		p.redirects = 0
		if confirmed := upTo - q.number + 1; confirmed <= uint64(len(q.more)) { // a refusal follows
			p.r.endSends(ctx, q, int(confirmed), nil, now) //nolint:gosec // it is at most a length
			return
		}
		q.leaveSlot()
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
func (p *ordinaryRoute) onStreamEnded(ctx actor.Context, from uint64, neverDelivered bool) {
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
