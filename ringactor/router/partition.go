package router

import (
	"fmt"
	"slices"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/emptypb"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/internal/testhooks/lowered"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/protocol"
)

const (
	// maxBatchBytes bounds the messages of one Requests, unless a single one is larger.
	maxBatchBytes = 256 << 10
	// maxInFlight and maxInFlightBytes bound what a server has not answered yet. The rest waits here.
	maxInFlight      = 4096
	maxInFlightBytes = 4 << 20

	// maxRedirects is how many redirects in a row are followed at once. Later ones wait for the next [leaderCheck].
	maxRedirects = 3
)

// partitionRoute is what the routes to durable and to ordinary actors have in common. It finds the leader of one
// partition, and sends it the requests in a stream of numbered messages. When the leader changes or a message was lost,
// the open requests are sent again in a new stream.
type partitionRoute struct {
	protocol streamProtocol // the route that embeds this one

	r     *router
	kind  *kindRoute
	index uint32
	group string
	usage Limit

	// open are the requests in the order of their numbers, from the first one that is not answered. Those before next were sent in the present stream.
	open          []*request
	next          int
	inFlightBytes int
	inFlightMore  int  // the further sends of the runs among them
	changed       bool // see router.changed
	overtaken     bool // one before next was not sent, so another stream is needed

	stream, position uint64
	resendAfter      time.Duration
	roundTrip        time.Duration // to the leader's server, 0 until it is measured
	redirects        int           // in a row, without an answer in between

	// lanesIn is nil unless senders may have lanes to the actors of this partition.
	lanesIn *layout

	search leaderSearch
	relay  relayRoute
	// leader is nil until a server has said who leads. It stays until a leader with a higher term is known, or until its server says that it doesn't lead.
	leader *consensus.Peer
	term   uint64
	server *actor.PID
	heard  time.Duration // when the leader's server sent its last message
	moved  time.Duration // when it last answered the oldest request
}

// streamProtocol is where a [durableRoute] and an [ordinaryRoute] differ. A durable partition remembers its answers, so
// any leader may get a request again. An ordinary one doesn't, so a request goes to one leader only.
type streamProtocol interface {
	destination
	// beforeSend may begin a search for the leader, for which the requests then wait.
	beforeSend(actor.Context)
	// nextBatch returns the requests of the next message, and adds their traces.
	nextBatch(traced *actors.Traces, now time.Duration) []*protocol.Request
	onReplies(ctx actor.Context, node uint64, m *protocol.Replies)
	// takesRepliesThrough reports whether replies count that have come through a node's relay.
	takesRepliesThrough(via uint64) bool

	// onHearsay is called when a replica names another node as the leader of a later term.
	onHearsay(ctx actor.Context, by, term uint64, leader *consensus.Peer)
	// mayConnect reports whether a stream to the leader of a term may begin now.
	mayConnect(term uint64) bool
	// leaveTerm is called before the first stream of another term.
	leaveTerm(actor.Context)
	// onExited is called when the process of a node has ended, and onDropped when the route is discarded.
	onExited(ctx actor.Context, node uint64)
	onDropped()
}

// newActorRoute returns the route to a partition of durable or ordinary actors.
func newActorRoute(k *kindRoute, index uint32) *partitionRoute {
	p := &partitionRoute{r: k.r, kind: k, index: index, group: k.groupName(index), resendAfter: resendAfter.Min}
	if k.kind.GetType().IsOrdinary() {
		p.protocol = &ordinaryRoute{partitionRoute: p, delivered: map[uint64]*request{}}
	} else {
		p.protocol = &durableRoute{partitionRoute: p}
	}
	return p
}

func (p *partitionRoute) String() string {
	return p.kind.partitionName(p.index)
}

func (p *partitionRoute) waiting() *Limit { return &p.usage }

func (p *partitionRoute) groupName() string { return p.group }

func (p *partitionRoute) add(ctx actor.Context, q *request) {
	i := len(p.open)
	for i > 0 && p.open[i-1].number > q.number { // it comes from the parent of a split
		i--
	}
	p.open, p.overtaken = slices.Insert(p.open, i, q), p.overtaken || i < p.next
	p.r.scheduleSend(ctx, p)
}

// send sends the requests that were not sent in the present stream, as far as the limits allow.
func (p *partitionRoute) send(ctx actor.Context) {
	if len(p.open) == 0 || p.kind.resize != nil {
		return
	}
	p.protocol.beforeSend(ctx)
	p.scheduleCheck(ctx)
	switch {
	case p.search.rounds > 0:
		return // what is not sent surely has no effect
	case p.leader == nil:
		p.findLeader(ctx)
		return
	case p.overtaken:
		p.connect(ctx, p.leader, p.term)
		return
	}
	for now := p.r.env.Boot(); ; {
		var traced actors.Traces
		batch := p.protocol.nextBatch(&traced, now)
		if len(batch) == 0 {
			return
		}
		p.position++
		p.transmit(ctx, &traced, &protocol.Requests{
			Incarnation: p.r.cfg.Incarnation, Term: p.term, Stream: p.stream, Position: p.position,
			Answered: p.answered(), Requests: batch, ClockUs: now.Microseconds(),
		})
	}
}

// fillBatch calls add for the next requests, as far as they fit into one message and into the window.
func (p *partitionRoute) fillBatch(now time.Duration, add func(*request)) {
	bytes, maxBytes := 0, p.batchBytes()
	for ; p.next < len(p.open) && p.next+p.inFlightMore < p.r.low.Int(lowered.RequestsInFlight, maxInFlight); p.next++ {
		q := p.open[p.next]
		if !p.isToBeSent(q, now) {
			continue
		}
		if bytes > 0 && bytes+q.bytes > maxBytes || p.inFlightBytes > 0 && p.inFlightBytes+q.bytes > maxInFlightBytes {
			break
		}
		add(q)
		bytes += q.bytes
	}
}

func (p *partitionRoute) batchBytes() int { return p.r.low.Int(lowered.RequestsBytes, maxBatchBytes) }

func (p *partitionRoute) isToBeSent(q *request, now time.Duration) bool {
	return !q.answered && q.stream != p.stream && q.deadline >= now // after a pause of the process, the timer may come later
}

// markSent returns a request as it goes into the present stream.
func (p *partitionRoute) markSent(q *request, traced *actors.Traces, now time.Duration) *protocol.Request {
	left := q.deadline - now
	timeoutMs := uint64(max(left-min(p.roundTrip, left/2), 0).Milliseconds()) + 1
	sent := &protocol.Request{
		Number: q.number, Key: q.key, Message: q.content, Id: q.id, IdOnlyForChanges: q.idOnlyForChanges, TimeoutMs: timeoutMs, Modulus: q.modulus,
		Baggage: q.trace.Baggage(), Principal: q.principal,
		AgeUs: q.ageUs(now),
	}
	traced.Add(q.number, q.trace)
	p.noteSent(q, now)
	return sent
}

func (q *request) ageUs(now time.Duration) uint32 {
	return uint32(now.Microseconds() - q.arrived.Microseconds()) //nolint:gosec // at most maxTimeout
}

// noteSent records that a request is in the present stream.
func (p *partitionRoute) noteSent(q *request, now time.Duration) {
	p.inFlightBytes += q.bytes
	p.inFlightMore += q.joined
	if q.stream != 0 {
		p.r.metrics.resent.Add(1)
	}
	if !q.ambiguous {
		q.firstStream, q.ambiguous = p.stream, true
	}
	q.stream, q.sentAt, q.sentTo = p.stream, now, p.leader.GetNodeId()
}

// connect begins a stream to a leader with all requests that are not answered.
func (p *partitionRoute) connect(ctx actor.Context, leader *consensus.Peer, term uint64) {
	if !p.protocol.mayConnect(term) {
		return
	}
	p.withdrawLanes()
	if term != p.term {
		p.protocol.leaveTerm(ctx)
	}
	if leader.GetNodeId() != p.leader.GetNodeId() {
		p.relay.via, p.roundTrip = 0, 0
	}
	p.relay.asked = nil
	p.leader, p.term = leader, term
	address := leader.GetAddress()
	if n := p.r.table.Node(leader.GetNodeId()); n.GetAddress() != "" {
		address = n.GetAddress()
	}
	id := actors.DurablePrefix + p.group
	if p.server = actor.NewPID(address, id); leader.GetNodeId() == p.r.cfg.NodeID {
		p.server = ctx.ActorSystem().NewLocalPID(id)
	}
	p.stream, p.position = p.r.next(), 0
	p.next, p.overtaken = 0, false
	p.inFlightBytes, p.inFlightMore = 0, 0
	p.heard = p.r.env.Boot()
	p.search.rounds = 0
	p.r.metrics.streams.Add(1)
	p.send(ctx)
}

// isCurrent reports whether a message is about the present stream, and from the node that it goes to.
func (p *partitionRoute) isCurrent(node, stream uint64) bool {
	return p.leader != nil && node == p.leader.GetNodeId() && stream == p.stream
}

// answerOf returns what the caller receives.
func answerOf(reply *protocol.Reply) proto.Message {
	switch {
	case reply.GetFailed().GetCode() == partition.CodeRequestIDReused:
		return withFirstReply(reply)
	case reply.GetFailed() != nil:
		return reply.GetFailed()
	case reply.GetMessage() == nil:
		return &emptypb.Empty{}
	}
	answer, err := protocol.Unpack(reply.GetMessage())
	if err != nil {
		return failed(partition.CodeUnknownOutcome, "the request took effect, but this program can't decode the answer: %v", err)
	}
	switch answer.(type) {
	case *partition.Failed, *consensus.Failed, *actor.DeadLetterResponse: // these would say "no effect"
		return failed(partition.CodeUnknownOutcome, "the request took effect, but the handler answered with a %T: return an error to refuse a request", answer)
	}
	return answer
}

// withFirstReply returns the refusal of a reused request id, with the reply to the first request.
func withFirstReply(reply *protocol.Reply) *partition.Failed {
	if unusable, ok := answerOf(&protocol.Reply{Message: reply.GetMessage()}).(*partition.Failed); ok {
		return failed(unusable.GetCode(), "its id was used with another input, for which %s", unusable.GetMessage())
	}
	refusal := proto.CloneOf(reply.GetFailed()) // the leader may keep the reply
	refusal.FirstReply = reply.GetMessage()
	return refusal
}

// dequeue removes answered and delivered requests from the front of the queue.
func (p *partitionRoute) dequeue(ctx actor.Context, answered *request, now time.Duration) {
	if answered.stream != 0 && answered.stream == p.stream {
		p.inFlightBytes -= answered.bytes
		p.inFlightMore -= answered.joined
	}
	first := 0
	for first < len(p.open) && (p.open[first].answered || p.open[first].delivered) {
		p.open[first] = nil
		first++
	}
	if first == 0 {
		return
	}
	// Requests that have overtaken others, or were sent twice, don't show how long the oldest one has to wait.
	if answered.stream != 0 && answered.stream == answered.firstStream {
		p.resendAfter = resendAfter.After(now - answered.sentAt)
	}
	p.open = p.open[first:]
	p.next = max(p.next-first, 0)
	if p.next < len(p.open) {
		p.r.scheduleSend(ctx, p)
	}
}

// onRedirect handles the refusal of a stream, or the message of a new leader to routers that look for one.
func (p *partitionRoute) onRedirect(ctx actor.Context, node uint64, m *protocol.Redirect) {
	if m.GetStream() == 0 {
		p.onProbed(ctx, node, m.GetTerm(), m.GetLeader())
		return
	}
	if !p.isCurrent(node, m.GetStream()) {
		return
	}
	p.redirects++
	newLeader := m.GetTerm() > p.term || m.GetTerm() == p.term && m.GetLeader().GetNodeId() == node
	if m.GetLeader() != nil && newLeader && p.redirects <= maxRedirects {
		p.connect(ctx, m.GetLeader(), m.GetTerm())
		return
	}
	p.leader = nil
	p.search.rounds++ // the next check asks the replicas
	if p.redirects <= maxRedirects {
		p.findLeader(ctx)
	}
}

func (p *partitionRoute) whyWaiting() string {
	if p.leader != nil {
		return fmt.Sprintf("node %d, which leads %s, did not answer in time", p.leader.GetNodeId(), p)
	}
	return p.kind.whyNoLeader(p.index)
}
