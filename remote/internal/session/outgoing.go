package session

import (
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"go.uber.org/zap"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/internal/pacing/backoff"
	"github.com/hupe1980/rivven-cluster/remote/internal/delivery"
	"github.com/hupe1980/rivven-cluster/remote/internal/wire"
	"github.com/hupe1980/rivven-cluster/remote/transport"
)

// Phase is the state of an outgoing connection.
type Phase uint8

// The phases of an outgoing connection.
const (
	PhaseIdle      Phase = iota // there is none, and none is needed
	PhaseDialing                // the transport dials
	PhaseHello                  // it waits for the HelloAck
	PhaseUp                     // it carries messages
	PhaseFinishing              // it waits for the answer to a GoAway
	PhaseWaiting                // the last attempt failed, and the backoff runs
)

// closeReason says why an outgoing connection is being closed in good order, which decides what follows.
type closeReason uint8

const (
	closeNone       closeReason = iota
	closeRenew                  // a new connection follows at once
	closeIdle                   // it is unused: the next message opens another one
	closePeerLeaves             // the peer asked for it: the next attempt follows after a backoff
	closeReplaced               // another process has the address now: a new connection follows at once, however this one ends
)

// outgoingConn is the connection of one kind that this node dials. There is one of each kind, and it may be closed.
type outgoingConn struct {
	session      *session
	kind         transport.Kind
	phase        Phase
	dialID       uint64
	firstDialID  uint64        // of the attempts that are under way; the first to succeed is used
	dialedAt     time.Duration // on the boot clock
	address      string        // the dialed one
	conn         transport.Conn
	failures     int
	closing      closeReason
	doubtful     bool         // the peer may have lost its state of the connection
	unusedChecks int          // idle checks in a row that found it unused
	uses         uint64       // messages that were counted at the last idle check
	timerID      uint64       // changes with the phase
	timer        actors.Timer // until the phase ends
	age          actors.Timer // until the connection is renewed
	heartbeat    actors.Timer // until the next heartbeat
	idle         actors.Timer // until the next idle check
}

// phaseTimer ends the wait in a phase. It is ignored if the phase has changed since it was set.
type phaseTimer struct {
	kind transport.Kind
	id   uint64
}

// setPhase changes the phase and stops all timers of the last one.
func (out *outgoingConn) setPhase(p Phase) {
	out.phase = p
	out.timerID++
	if out.kind == transport.KindMain {
		out.session.peer.Session.Phase.Store(uint32(p))
	}
	for _, timer := range []*actors.Timer{&out.timer, &out.age, &out.heartbeat, &out.idle} {
		if *timer != nil {
			(*timer).Stop()
			*timer = nil
		}
	}
}

// startTimer limits the time in the present phase.
func (out *outgoingConn) startTimer(d time.Duration) {
	s := out.session
	out.timer = s.core.Env.After(d, s.self, &phaseTimer{out.kind, out.timerID})
}

func (s *session) onTimer(msg *phaseTimer) {
	out := &s.outgoing[msg.kind]
	if out.timerID != msg.id {
		return
	}
	switch out.phase {
	case PhaseIdle:
		if s.dead && s.connected == nil && s.incoming[transport.KindMain].conn == nil {
			s.tellManager(&Forget{s.peer})
		}
	case PhaseDialing:
		s.main.dialAgain()
	case PhaseHello:
		out.conn.Close(transport.CodeTimeout, "the Hello was not answered within "+helloDeadline.String())
	case PhaseFinishing:
		out.conn.Close(transport.CodeTimeout, "GoAway was not acknowledged within "+finishDeadline.String())
	case PhaseWaiting:
		if out.kind == transport.KindMain && s.dead && !s.peer.InUse.Load() {
			out.stopDialing()
		} else if out.kind == transport.KindMain {
			s.main.dial()
		} else {
			out.setPhase(PhaseIdle)
			s.detachBulk() // what waited was dropped when the attempt failed
		}
	}
}

// dial opens a connection to an address. expect is the node that must answer, or 0 for any.
func (out *outgoingConn) dial(address string, expect uint64) {
	s := out.session
	out.setPhase(PhaseDialing)
	out.dialID, out.address, out.conn = s.core.Dials.Add(1), address, nil
	out.firstDialID = out.dialID
	out.closing, out.doubtful = closeNone, false
	out.dialedAt = s.core.Env.Boot()
	s.core.metrics.dials.Add(1)
	s.tellManager(&Dialing{out.dialID, s.peer})
	fresh, can := s.core.Transport.(transport.FreshDialer)
	if can && out.failures >= newSocketAfter && out.failures%2 == 0 {
		s.core.metrics.freshDials.Add(1)
		fresh.DialFresh(out.dialID, out.kind, address, expect)
		return
	}
	s.core.Transport.Dial(out.dialID, out.kind, address, expect)
}

func (s *session) onDialed(msg *Dialed) {
	out := &s.outgoing[msg.Conn.Kind()]
	if out.phase != PhaseDialing || msg.Dial < out.firstDialID || s.drainer.active {
		msg.Conn.Close(transport.CodeDone, "this connection is no longer needed")
		return
	}
	out.setPhase(PhaseHello)
	out.conn = msg.Conn
	if refusal := s.core.BlockedError(msg.Conn.NodeID()); refusal != nil {
		out.conn.Close(refusal.Code, refusal.Reason) // onClosed counts and logs the failed attempt
		return
	}
	out.conn.SendConnMessage(wire.EncodeHello(s.core.helloTo(out.address)))
	out.startTimer(helloDeadline)
}

// onAck handles the HelloAck. From then on the connection carries messages, and a main connection makes the peer count as connected.
func (out *outgoingConn) onAck(ctx actor.Context, ack *wire.HelloAck) {
	s := out.session
	if out.phase != PhaseHello {
		out.conn.Close(transport.CodeProtocol, "the HelloAck is unexpected")
		return
	}
	info, refusal := s.core.CheckHello(ack.GetHello(), out.conn.NodeID())
	if refusal != nil {
		out.conn.Close(refusal.Code, refusal.Reason) // onClosed counts and logs the failed attempt
		return
	}
	if out.kind == transport.KindMain && s.main.isAlias(ctx, out, info) {
		return
	}
	if out.kind != transport.KindMain && (s.info != nil && info.NodeID != s.info.NodeID || info.Address != s.peer.Address) {
		out.conn.Close(transport.CodeIdentity, "another node answered")
		return
	}
	s.updateInfo(info)
	s.limits = ack.GetHello().GetLimits()
	AgreeOnTCP(out.conn, ack.GetHello())
	out.setPhase(PhaseUp)
	out.failures = 0
	switch out.kind {
	case transport.KindMain:
		s.main.onConnected(ctx, out)
	case transport.KindBulk:
		out.sendQueues()
	case transport.KindDatagram:
		out.conn.Receive(s.newInboxes(info))
		s.datagrams.choose()
	}
	out.scheduleRenewal()
	out.scheduleIdleCheck()
}

// sendQueues lets the connection send what waits in its queues.
func (out *outgoingConn) sendQueues() {
	for _, class := range out.kind.Classes() {
		out.conn.Send(class, out.session.newOutbox(class))
	}
}

// finish closes the connection in good order: the peer acknowledges once it has read everything.
func (out *outgoingConn) finish(code transport.Code, reason string) {
	out.setPhase(PhaseFinishing)
	out.conn.Finish()
	out.conn.SendConnMessage(wire.EncodeGoAway(code, reason))
	out.startTimer(finishDeadline)
}

// onGoAway handles the peer's request to close the connection, either for good or to renew it.
func (out *outgoingConn) onGoAway(code transport.Code) {
	switch {
	case out.phase != PhaseUp, out.closing == closeReplaced:
	case code == transport.CodeRenew:
		out.renew()
	default:
		out.onPeerLeaves()
	}
}

// onPeerLeaves closes the connection to a peer that is stopping.
func (out *outgoingConn) onPeerLeaves() {
	s := out.session
	if out.phase != PhaseUp {
		return
	}
	for _, class := range out.kind.Classes() {
		s.peer.Outboxes[class].Detach(false)
	}
	out.closing = closePeerLeaves
	out.setPhase(PhaseFinishing)
	out.conn.Finish()
	out.conn.SendConnMessage(wire.EncodeGoAwayAck())
	out.startTimer(finishDeadline)
}

func (out *outgoingConn) closeCode() transport.Code {
	switch {
	case out.session.drainer.active:
		return transport.CodeShutdown
	case out.closing == closeIdle:
		return transport.CodeIdle
	}
	return transport.CodeRenew
}

// onClosed handles the end of the connection.
func (out *outgoingConn) onClosed(ctx actor.Context, err error) {
	s := out.session
	conn, was := out.conn, out.phase
	if was == PhaseHello && out.closing != closeRenew {
		out.onFailed(ctx, err)
		return
	}
	out.conn = nil
	out.setPhase(PhaseIdle)
	if s.drainer.active {
		s.drainer.reportIfDone()
		return
	}
	switch out.kind {
	case transport.KindDatagram:
		s.datagrams.onLost(conn)
	case transport.KindBulk:
		s.detachBulk()
	case transport.KindMain:
		s.main.onClosed(ctx, out, was, err)
	}
}

// detachBulk makes the next bulk message ask for a connection, or dials at once if messages wait.
func (s *session) detachBulk() {
	bulk := s.peer.Outboxes[actors.Bulk]
	bulk.Detach(true)
	if !bulk.Empty() {
		s.onConnectionNeeded(transport.KindBulk)
	}
}

// onFailed handles a failed attempt to connect.
func (out *outgoingConn) onFailed(ctx actor.Context, err error) {
	s := out.session
	s.core.metrics.dialFailures.Add(1)
	out.failures++
	if out.kind == transport.KindMain {
		s.peer.Session.Failed(err)
	}
	out.logFailure(err)
	out.conn = nil
	switch out.kind {
	case transport.KindDatagram:
		// Datagrams are outdated by now. The next one dials at once, without a backoff.
		out.setPhase(PhaseIdle)
		s.peer.DropQueued(actors.Datagram, delivery.DropUnreachable)
		if s.datagrams.conn == nil {
			s.peer.Outboxes[actors.Datagram].Detach(true)
		}
	case transport.KindBulk:
		out.setPhase(PhaseWaiting)
		s.peer.DropQueued(actors.Bulk, delivery.DropUnreachable)
		out.startTimer(s.backoff(out.failures, backoffMax))
	default:
		s.main.onFailed(ctx, out, err)
	}
}

func (out *outgoingConn) logFailure(err error) {
	s := out.session
	if refusal, ok := refusalOf(err); ok {
		node := s.expectedNode()
		if s.info != nil {
			node = s.info.NodeID
		}
		if out.conn != nil {
			node = out.conn.NodeID()
		}
		s.core.ReportRefusal(node, s.peer.Address, refusal)
		return
	}
	if out.failures == 1 {
		s.core.Log.Info("peer not reachable", zap.String("peer", s.peer.Address), zap.Stringer("kind", out.kind), zap.Error(err))
	}
}

// stopDialing waits until a message is sent to the peer or another peer reconnects. The session ends after a day.
func (out *outgoingConn) stopDialing() {
	out.session.peer.InUse.Store(false) // only the message that sets it asks for a connection
	out.setPhase(PhaseIdle)
	out.startTimer(deadPeerKept)
}

// backoff returns the time until the next attempt. It doubles from 50 ms to longest, and half of it is random.
func (s *session) backoff(failures int, longest time.Duration) time.Duration {
	d := backoff.Policy{Min: backoffMin, Max: longest}.At(failures - 1)
	return d/2 + time.Duration(s.rand.Int64N(int64(d)/2+1))
}
