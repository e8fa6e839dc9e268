package router

import (
	"cmp"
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
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/fronts/watch"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/messages"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/protocol"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/reports/overloadreport"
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

// partitionRoute sends the requests of one partition to its leader.
//
// They go in a stream of numbered messages. When the leader changes or a message was lost, all requests that are not answered are sent again in a new stream. Only answers of
// the present stream count: one from an earlier stream may say that a request was refused, while the new stream makes it take effect. No answer gets lost by that, because the
// partition remembers those of requests that took effect.
type partitionRoute struct {
	r     *router
	kind  *kindRoute
	index uint32
	group string
	usage Limit

	// open are the requests in the order of their numbers, from the first one that is not answered. Those before next were sent in the present stream.
	open          []*request
	next          int
	inFlightBytes int
	changed       bool // see router.changed
	overtaken     bool // one before next was not sent, so another stream is needed
	mixed         bool // the open requests may be of several classes
	// deliveries are the open requests that needn't wait until the requests before them are sent.
	deliveries []*request

	stream, position uint64
	resendAfter      time.Duration
	roundTrip        time.Duration // to the leader's server, 0 until it is measured
	redirects        int           // in a row, without an answer in between

	isOrdinary bool
	delivered  map[uint64]*request // to ordinary actors, and not answered yet; by number

	search leaderSearch
	relay  relayRoute
	// leader is nil until a server has said who leads. It stays until a leader with a higher term is known, or until its server says that it doesn't lead.
	leader *consensus.Peer
	term   uint64
	server *actor.PID
	heard  time.Duration // when the leader's server sent its last message
	moved  time.Duration // when it last answered the oldest request
}

func newPartitionRoute(k *kindRoute, index uint32) *partitionRoute {
	p := &partitionRoute{r: k.r, kind: k, index: index, group: k.groupName(index), resendAfter: resendAfter.Min}
	if p.isOrdinary = k.kind.GetType().IsOrdinary(); p.isOrdinary {
		p.delivered = map[uint64]*request{}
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
	p.mixed = len(p.open) > 0 && (p.mixed || q.class != p.open[0].class)
	p.open, p.overtaken = slices.Insert(p.open, i, q), p.overtaken || i < p.next
	if q.isDelivery() {
		p.deliveries = append(p.deliveries, q)
	}
	p.r.scheduleSend(ctx, p)
}

// send sends the requests that were not sent in the present stream, as far as the limits allow.
func (p *partitionRoute) send(ctx actor.Context) {
	if len(p.open) == 0 || p.kind.resize != nil {
		return
	}
	if p.isOrdinary {
		p.confirmLeader(ctx)
	}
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
		batch := p.nextBatch(&traced, now)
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

// nextBatch returns the requests of the next message, and adds their traces.
func (p *partitionRoute) nextBatch(traced *actors.Traces, now time.Duration) []*protocol.Request {
	var batch []*protocol.Request
	bytes, maxBytes := 0, p.r.low.Int(lowered.RequestsBytes, maxBatchBytes)
	for ; p.next < len(p.open) && p.next < p.r.low.Int(lowered.RequestsInFlight, maxInFlight); p.next++ {
		q := p.open[p.next]
		if !p.isToBeSent(q, now) {
			continue
		}
		if bytes > 0 && bytes+q.bytes > maxBytes || p.inFlightBytes > 0 && p.inFlightBytes+q.bytes > maxInFlightBytes {
			break
		}
		if len(batch) == 0 || !p.addSend(batch[len(batch)-1], q, now) {
			batch = append(batch, p.markSent(q, traced, now))
		}
		bytes += q.bytes
	}
	if len(batch) > 0 {
		return batch
	}
	for _, q := range p.deliveries { // the limits have held them back
		if p.isToBeSent(q, now) {
			return []*protocol.Request{p.markSent(q, traced, now)}
		}
	}
	for _, q := range p.passing(now) {
		if bytes > 0 && bytes+q.bytes > maxBytes {
			break
		}
		batch = append(batch, p.markSent(q, traced, now))
		bytes += q.bytes
	}
	return batch
}

func (p *partitionRoute) isToBeSent(q *request, now time.Duration) bool {
	return !q.answered && q.stream != p.stream && q.deadline >= now // after a pause of the process, the timer may come later
}

// markSent returns a request as it goes into the present stream.
func (p *partitionRoute) markSent(q *request, traced *actors.Traces, now time.Duration) *protocol.Request {
	left := q.deadline - now
	timeoutMs := uint64(max(left-min(p.roundTrip, left/2), 0).Milliseconds()) + 1
	if p.isOrdinary && q.sender == nil {
		timeoutMs = 0
	}
	sent := &protocol.Request{
		Number: q.number, Key: q.key, Message: q.content, Id: q.id, IdOnlyForChanges: q.idOnlyForChanges, TimeoutMs: timeoutMs, Modulus: q.modulus,
		Baggage: q.trace.Baggage(), Principal: q.principal,
		AgeUs: q.ageUs(now),
	}
	if p.isOrdinary {
		sent.Headers = q.headers
		sent.DefaultTimeout = q.defaultTimeout && q.sender != nil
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
	if p.isOrdinary && p.awaitsEndOfStream(term) {
		return
	}
	if p.isOrdinary && term != p.term {
		p.leaveTerm(ctx)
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
	p.next, p.inFlightBytes, p.overtaken = 0, 0, false
	p.heard = p.r.env.Boot()
	p.search.rounds = 0
	p.r.metrics.streams.Add(1)
	p.send(ctx)
}

func (p *partitionRoute) onReplies(ctx actor.Context, node uint64, m *protocol.Replies) {
	if p.isOrdinary {
		p.onOrdinaryReplies(ctx, node, m)
		return
	}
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

func (p *partitionRoute) forget(ctx actor.Context, answered *request, now time.Duration) {
	if answered.isDelivery() {
		p.deliveries = slices.DeleteFunc(p.deliveries, func(q *request) bool { return q == answered })
	}
	if answered.delivered {
		delete(p.delivered, answered.number)
	} else {
		p.dequeue(ctx, answered, now)
	}
}

// dequeue removes answered and delivered requests from the front of the queue.
func (p *partitionRoute) dequeue(ctx actor.Context, answered *request, now time.Duration) {
	if answered.stream != 0 && answered.stream == p.stream {
		p.inFlightBytes -= answered.bytes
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
