package session

import (
	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/remote/internal/delivery"
	"github.com/hupe1980/rivven-cluster/remote/internal/wire"
	"github.com/hupe1980/rivven-cluster/remote/transport"
)

// mainConn decides when the main connection is dialed, and what its end means for the peer.
type mainConn struct {
	session        *session
	wasConnected   bool
	unusedFailures int // failed attempts in a row during which nothing was sent to the peer
	// retried is set when an attempt is repeated because another peer connected. That happens once, or frequent connections to others would
	// keep a hopeless attempt from failing.
	retried bool
}

func (m *mainConn) dial() {
	s := m.session
	m.retried = false
	s.outgoing[transport.KindMain].dial(s.peer.Address, s.expectedNode())
}

// dialNow dials without waiting for the end of the backoff.
func (m *mainConn) dialNow() {
	if out := &m.session.outgoing[transport.KindMain]; !m.session.drainer.active && (out.phase == PhaseIdle || out.phase == PhaseWaiting) {
		m.dial()
	}
}

// redial is called when the peer seems to be reachable, for example after an incoming connection. An attempt that is under way is repeated once it is older
// than redialAfter, because QUIC repeats its packets at growing intervals. On a long link the earlier attempt still succeeds first, and is used.
func (m *mainConn) redial() {
	if out := &m.session.outgoing[transport.KindMain]; out.phase == PhaseDialing {
		out.startTimer(max(redialAfter-(m.session.core.Env.Boot()-out.dialedAt), 0))
		return
	}
	m.dialNow()
}

// dialAgain is called by the timer that redial has set. It leaves the earlier attempts under way.
func (m *mainConn) dialAgain() {
	out := &m.session.outgoing[transport.KindMain]
	retried, first := m.retried, out.firstDialID
	m.dial()
	m.retried, out.firstDialID = retried, first
}

// onRetryNow tries again at once, because another peer has connected: the network may be back.
func (m *mainConn) onRetryNow() {
	s := m.session
	out := &s.outgoing[transport.KindMain]
	switch {
	case s.core.BlockedError(s.core.NodeOf(s.peer)) != nil:
	case out.phase == PhaseWaiting, s.dead && out.phase == PhaseIdle:
		m.dialNow()
	case out.phase == PhaseDialing && !m.retried:
		m.retried = true
		m.redial()
	}
}

// isAlias handles an address at which this node itself answers, or a peer whose main address is another one. It reports whether
// that is so.
func (m *mainConn) isAlias(ctx actor.Context, out *outgoingConn, info *actors.PeerInfo) bool {
	s := m.session
	switch {
	case s.core.IsSelf(info):
		s.peer.BecomeSelf()
	case info.Address != s.peer.Address:
		real := s.core.Peers.Get(info.Address)
		if real == nil || real.Canonical() == s.peer {
			out.conn.Close(transport.CodeLimit, delivery.ErrPeerLimit.Error())
			return true
		}
		s.peer.BecomeAliasOf(real.Canonical())
	default:
		return false
	}
	s.resolver.answer(ctx, info, nil)
	conn := out.conn
	out.conn = nil
	out.setPhase(PhaseIdle)
	conn.Close(transport.CodeAlias, "this node is known as "+info.Address)
	return true
}

// onConnected handles the HelloAck of the main connection.
func (m *mainConn) onConnected(ctx actor.Context, out *outgoingConn) {
	s := m.session
	s.openQueues()
	s.peer.Session.Connected()
	if m.wasConnected && s.connected == nil {
		s.peer.Session.Reconnects.Add(1)
		s.core.metrics.reconnects.Add(1)
	}
	m.wasConnected, s.dead, s.idle, m.unusedFailures = true, false, false, 0
	s.core.refusals.forget(s.info.NodeID, s.peer.Address)
	out.sendQueues()
	s.reportConnected(s.info)
	s.peer.RepeatWatches()
	s.resolver.answer(ctx, s.info, nil)
	out.heartbeat = s.core.Env.After(heartbeatInterval, s.self, &heartbeat{out.conn.ID()})
	for _, kind := range []transport.Kind{transport.KindBulk, transport.KindDatagram} {
		if class := kind.Classes()[0]; !s.peer.Outboxes[class].Empty() {
			s.onConnectionNeeded(kind)
		}
	}
}

// onClosed dials at once if the peer may still be running. After a refusal, or if the peer is stopping, the next attempt follows after a
// backoff.
func (m *mainConn) onClosed(ctx actor.Context, out *outgoingConn, was Phase, err error) {
	s := m.session
	for _, class := range transport.KindMain.Classes() {
		s.peer.Outboxes[class].Detach(false)
	}
	s.renewAfterLoss(err)
	switch {
	case out.closing == closeRenew && acknowledged(err, transport.CodeRenew):
		m.dial()
		return
	case out.closing == closeIdle && acknowledged(err, transport.CodeIdle):
		m.onIdleClosed()
		return
	}
	s.reportDisconnected(err)
	s.peer.FailRequests()
	switch {
	case out.closing == closeReplaced:
		m.dial()
	case s.dead, out.closing == closePeerLeaves, isRefusal(err), hasExited(err):
		out.onFailed(ctx, err)
	default:
		m.dial()
	}
}

// onIdleClosed handles the end of an unused connection. The next message asks for another one.
func (m *mainConn) onIdleClosed() {
	s := m.session
	s.idle = s.connected != nil
	waits := false
	for _, class := range transport.KindMain.Classes() {
		s.peer.Outboxes[class].Detach(true)
		waits = waits || !s.peer.Outboxes[class].Empty()
	}
	if waits || len(s.resolver.waiting) > 0 {
		m.dial()
	}
}

// onFailed gives up what waits for the peer and schedules the next attempt.
func (m *mainConn) onFailed(ctx actor.Context, out *outgoingConn, err error) {
	s := m.session
	s.reportDisconnected(err)
	s.resolver.answer(ctx, nil, err)
	if blockedHere(err) {
		s.giveUpBlocked()
	}
	s.peer.MarkUnreachable(delivery.DropUnreachable)
	if !s.datagrams.hasAddress() {
		s.peer.RefuseClass(actors.Datagram, delivery.DropUnreachable)
	}
	s.peer.FailRequests()
	if s.drainer.active || blockedHere(err) && s.core.BlockedError(s.core.NodeOf(s.peer)) != nil {
		out.stopDialing()
		return
	}
	longest := backoffMax
	if m.wasConnected && s.peer.InUse.Load() {
		longest = backoffWanted
	}
	if m.forgetIfUnused() {
		return
	}
	out.setPhase(PhaseWaiting)
	out.startTimer(s.backoff(out.failures, longest))
}

// forgetIfUnused ends the session if nothing was sent to the peer during many attempts, and reports whether it did.
func (m *mainConn) forgetIfUnused() bool {
	s := m.session
	if s.peer.InUse.Swap(false) || s.incoming[transport.KindMain].conn != nil || s.expectedNode() != 0 {
		m.unusedFailures = 0
		return false
	}
	m.unusedFailures++
	limit := maxFailuresNeverConnected
	if m.wasConnected {
		limit = maxFailuresOnceConnected
	}
	if m.unusedFailures < limit {
		return false
	}
	s.tellManager(&Forget{s.peer})
	return true
}

// heartbeat is the timer of a connection's next heartbeat.
type heartbeat struct{ conn uint64 }

func (m *mainConn) sendHeartbeat(msg *heartbeat) {
	s := m.session
	if out := &s.outgoing[transport.KindMain]; out.phase == PhaseUp && out.conn.ID() == msg.conn {
		s.peer.Enqueue(actors.Control, wire.Item{Kind: uint8(wire.Frame_HEARTBEAT), Size: wire.HeartbeatPaddingSize})
		out.heartbeat = s.core.Env.After(heartbeatInterval, s.self, msg)
	}
}
