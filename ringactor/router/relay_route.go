package router

import (
	"cmp"
	"math"
	"slices"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/protocol"
	"github.com/hupe1980/rivven-cluster/ringactor/router/internal/relaypb"
)

const (
	// relayAfterRounds is the round of a search from which the leader is also asked through others.
	relayAfterRounds = 3
	// directInterval is the time between two attempts to do without the relay.
	directInterval = 2 * time.Second
	// noTerm makes every server answer with a Redirect, without noting the sender as term 0 does.
	noTerm = math.MaxUint64
)

// relayRoute says how a partition's stream reaches a leader to which this node has no connection.
type relayRoute struct {
	via      uint64        // the node of the relay; 0 while the stream is direct
	asked    []uint64      // nodes through which the leader was asked during this stream
	directAt time.Duration // when the leader was last asked directly
	used     []uint64      // nodes that a stream has gone through
}

// nextHop returns the node that the stream is sent to.
func (p *partitionRoute) nextHop() uint64 { return cmp.Or(p.relay.via, p.leader.GetNodeId()) }

// transmit sends a message of the stream.
func (p *partitionRoute) transmit(ctx actor.Context, traced *actors.Traces, m *protocol.Requests) {
	if p.relay.via == 0 {
		message := traced.Envelope(m)
		message.Sender = ctx.Self()
		actors.SendEnvelope(actors.Default, ctx, p.server, message)
		return
	}
	leader := p.leader.GetNodeId()
	p.r.sendToRouter(ctx, p.relay.via, traced.Envelope(&relaypb.Relayed{Group: p.group, To: leader, Requests: m}))
	if now := p.r.env.Boot(); now-p.relay.directAt >= directInterval {
		p.relay.directAt = now
		p.probe(ctx, leader)
	}
}

// probeThrough asks a silent leader through a replica that follows it.
func (p *partitionRoute) probeThrough(ctx actor.Context, via, leader uint64) {
	if p.search.rounds < relayAfterRounds && via != p.relay.via || !p.r.isPeer(via) || !p.r.isPeer(leader) {
		return
	}
	if !slices.Contains(p.relay.asked, via) {
		p.relay.asked = append(p.relay.asked, via)
	}
	probe := &relaypb.Relayed{Group: p.group, To: leader, Requests: &protocol.Requests{Term: noTerm}}
	p.r.sendToRouter(ctx, via, &actor.MessageEnvelope{Message: probe})
}

// onRelayedAnswer handles a message of a server. It counts only if it comes from the relay that
// the question went to.
func (p *partitionRoute) onRelayedAnswer(ctx actor.Context, via uint64, m *relaypb.Relayed) {
	switch redirect := m.GetRedirect(); {
	case redirect != nil && redirect.GetStream() == 0:
		if slices.Contains(p.relay.asked, via) && redirect.GetLeader().GetNodeId() == m.GetFrom() {
			p.onLeaderReached(ctx, via, redirect)
		}
	case redirect != nil && via == p.relay.via:
		p.onRedirect(ctx, m.GetFrom(), redirect)
	case m.GetReplies() != nil && p.protocol.takesRepliesThrough(via):
		p.protocol.onReplies(ctx, m.GetFrom(), m.GetReplies())
	}
}

// onLeaderReached is called when a server has said through a relay that it leads.
func (p *partitionRoute) onLeaderReached(ctx actor.Context, via uint64, m *protocol.Redirect) {
	switch {
	case p.leader != nil && via == p.relay.via && m.GetTerm() == p.term:
		p.onLeaderAlive(ctx)
		p.resendOverdue(ctx)
	case !p.protocol.mayConnect(m.GetTerm()):
	case p.search.rounds > 0 && m.GetTerm() >= p.term:
		p.leader = m.GetLeader()
		if p.relay.via = via; !slices.Contains(p.relay.used, via) {
			p.relay.used = append(p.relay.used, via)
		}
		p.connect(ctx, m.GetLeader(), m.GetTerm())
	}
}
