package session

import (
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"go.uber.org/zap"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/remote/internal/delivery"
	"github.com/hupe1980/rivven-cluster/remote/internal/shorten"
	"github.com/hupe1980/rivven-cluster/remote/internal/wire"
	"github.com/hupe1980/rivven-cluster/remote/transport"
)

const (
	helloDeadline     = 3 * time.Second        // for the answer to a Hello
	redialAfter       = 100 * time.Millisecond // the age at which an attempt is repeated when the peer seems to be reachable
	finishDeadline    = 3 * time.Second        // for the answer to a GoAway
	heartbeatInterval = 3 * time.Second

	backoffMin    = 50 * time.Millisecond
	backoffMax    = 5 * time.Second
	backoffWanted = time.Second // instead of backoffMax, for a peer that was connected before and that messages are sent to

	// After this many failures every other attempt uses a new local socket. The ones between keep the port, which a firewall may require.
	newSocketAfter = 4
	resolvesMax    = 1024 // questions that wait for one peer

	// The session ends after this many failed attempts in a row during which nothing was sent to the peer.
	maxFailuresNeverConnected = 12
	maxFailuresOnceConnected  = 120
	// The session of a dead peer ends after this time. It is longer than the membership remembers the peer, so datagrams to it still have an
	// address.
	deadPeerKept = 25 * time.Hour
)

// session is the actor remote/<address>, which holds the connections to one peer. It dials, exchanges Hellos, lets the connections carry
// the peer's queues, and reports when the peer connects or disconnects.
type session struct {
	core *Core
	peer *delivery.Peer
	self *actor.PID
	rand *rand.Rand

	info      *actors.PeerInfo  // from the last Hello, in either direction
	limits    *wire.FrameLimits // the peer's limits, from the same Hello
	connected *actors.PeerInfo  // as reported to the manager; nil while the peer is disconnected
	idle      bool              // the peer counts as connected, and its unused main connection was closed
	dead      bool              // the membership declared the peer dead

	outgoing [transport.Kinds]outgoingConn
	incoming [transport.Kinds]incomingConn

	main      mainConn
	datagrams datagramConn
	resolver  resolver
	drainer   drainer
}

// Props returns the props of the session of a peer.
func Props(c *Core, p *delivery.Peer) *actor.Props {
	return actor.PropsFromProducer(func() actor.Actor {
		s := &session{core: c, peer: p, rand: c.Env.Rand("remote/" + p.Address)}
		for kind := range s.outgoing {
			s.outgoing[kind].session, s.outgoing[kind].kind = s, transport.Kind(kind)
			s.incoming[kind].session = s
		}
		s.main.session, s.datagrams.session, s.resolver.session, s.drainer.session = s, s, s, s
		return s
	}, actors.Gated())
}

func (s *session) Receive(ctx actor.Context) {
	s.self = ctx.Self()
	switch msg := ctx.Message().(type) {
	case *actor.Started:
		s.start()
	case *actor.Stopping:
		s.closeAll()
	case *actor.Restarting:
		s.closeAll()
		if s.connected != nil {
			s.tellManager(&Disconnected{Peer: s.peer, Info: s.connected, Reason: "the session was restarted"})
		}
	case *delivery.ConnectionNeeded:
		s.onConnectionNeeded(msg.Kind)
	case *Dialed:
		s.onDialed(msg)
	case *DialFailed:
		if out := s.outgoingDialedAs(msg.Dial); out != nil {
			out.onFailed(ctx, msg.Err)
		}
	case *ConnMessageReceived:
		s.onConnMessage(ctx, msg)
	case *IncomingHello:
		s.onIncomingHello(ctx, msg)
	case *StreamsDrained:
		s.onStreamsDrained(msg.Conn)
	case *Closed:
		s.onClosed(ctx, msg)
	case *phaseTimer:
		s.onTimer(msg)
	case *heartbeat:
		s.main.sendHeartbeat(msg)
	case *idleCheck:
		s.onIdleCheck(msg)
	case *renewalDue:
		s.onRenew(msg)
	case *tooOld:
		s.onTooOld(msg)
	case *Resolve:
		s.resolver.onResolve(ctx, msg)
	case *Liveness:
		s.onLiveness(msg)
	case *RetryNow:
		s.main.onRetryNow()
	case *SelfChanged:
		s.onSelfChanged()
	case *BlockListGrown:
		s.onBlockListGrown(ctx)
	case *CheckRelease:
		s.onCheckRelease()
	case *Drain:
		s.drainer.start()
	}
}

// start also runs after a restart. It asks for connections if messages or watches wait.
func (s *session) start() {
	for _, o := range s.peer.Outboxes {
		o.Detach(true)
	}
	if s.peer.HasWatches() {
		s.onConnectionNeeded(transport.KindMain)
	}
	for class, o := range s.peer.Outboxes {
		if !o.Empty() {
			s.onConnectionNeeded(transport.KindOf(actors.Class(class)))
		}
	}
}

func (s *session) closeAll() {
	for i := range s.outgoing {
		s.outgoing[i].setPhase(PhaseIdle)
		if conn := s.outgoing[i].conn; conn != nil {
			conn.Close(transport.CodeDone, "the session ends")
		}
	}
	for _, in := range s.incoming {
		for _, conn := range []transport.Conn{in.conn, in.next} {
			if conn != nil {
				conn.Close(transport.CodeDone, "the session ends")
			}
		}
	}
}

func (s *session) tellManager(msg any) { s.core.TellManager(msg) }

// onConnectionNeeded dials the connection that a message waits for, unless there is one or an attempt is under way.
func (s *session) onConnectionNeeded(kind transport.Kind) {
	if s.drainer.active {
		return
	}
	switch {
	case kind == transport.KindDatagram && s.datagrams.hasAddress():
		if s.datagrams.conn == nil && s.outgoing[transport.KindDatagram].phase == PhaseIdle {
			node, address := s.datagrams.address()
			s.outgoing[transport.KindDatagram].dial(address, node)
		}
	case kind == transport.KindBulk && s.connected != nil:
		if s.outgoing[transport.KindBulk].phase == PhaseIdle {
			s.outgoing[transport.KindBulk].dial(s.peer.Address, s.connected.NodeID)
		}
	default:
		if s.outgoing[transport.KindMain].phase == PhaseIdle {
			s.main.dial()
		}
	}
}

func (s *session) onConnMessage(ctx actor.Context, msg *ConnMessageReceived) {
	g, err := wire.DecodeConnMessage(msg.Frame)
	if err != nil {
		refusal := transport.CloseErrorOf(err)
		msg.Conn.Close(refusal.Code, refusal.Reason)
		return
	}
	if out := s.outgoingWith(msg.Conn); out != nil {
		switch body := g.Body.(type) {
		case *wire.ConnMessage_HelloAck:
			out.onAck(ctx, body.HelloAck)
		case *wire.ConnMessage_GoAway:
			out.onGoAway(transport.Code(body.GoAway.GetCode()))
		case *wire.ConnMessage_GoAwayAck:
			if out.phase == PhaseFinishing {
				out.conn.Close(out.closeCode(), "done")
			}
		default:
			msg.Conn.Close(transport.CodeProtocol, "the connection message is not for a dialer")
		}
		return
	}
	in := &s.incoming[msg.Conn.Kind()]
	if in.conn == nil || in.conn.ID() != msg.Conn.ID() {
		return
	}
	switch g.Body.(type) {
	case *wire.ConnMessage_GoAway:
		in.goAway = true
		in.acknowledge()
	case *wire.ConnMessage_GoAwayAck:
	default:
		msg.Conn.Close(transport.CodeProtocol, "only one Hello is allowed")
	}
}

func (s *session) onClosed(ctx actor.Context, msg *Closed) {
	if out := s.outgoingWith(msg.Conn); out != nil {
		out.onClosed(ctx, msg.Err)
		return
	}
	in := &s.incoming[msg.Conn.Kind()]
	switch {
	case in.conn != nil && in.conn.ID() == msg.Conn.ID():
		next, info := in.next, in.nextInfo
		if in.age != nil {
			in.age.Stop()
		}
		*in = incomingConn{session: s}
		if msg.Conn.Kind() == transport.KindMain {
			s.renewAfterLoss(msg.Err)
		}
		if next != nil {
			in.begin(next, info)
		} else if msg.Conn.Kind() == transport.KindDatagram {
			s.datagrams.onLost(msg.Conn)
		}
		s.drainer.reportIfDone()
	case in.next != nil && in.next.ID() == msg.Conn.ID():
		in.next, in.nextInfo = nil, nil
	}
}

// updateInfo records what a Hello of the peer says, in either direction.
func (s *session) updateInfo(info *actors.PeerInfo) {
	old := s.info
	same := old != nil && old.NodeID == info.NodeID && old.DirectoryID == info.DirectoryID && old.Generation == info.Generation
	if same && old.ClusterID != "" && info.ClusterID == "" {
		return // an old Hello that arrives late: a process never leaves its cluster
	}
	s.info = info
	s.peer.Session.Info.Store(info)
	s.peer.BootstrapOnly.Store(s.core.BootstrapOnly(info))
	if old == nil || same {
		return
	}
	// Another process runs there now, which has none of the watches and requests of the old one.
	s.core.Peers.EndAliases(s.peer)
	if s.connected != nil {
		s.tellManager(&Disconnected{s.peer, s.connected, "a new process of the node replaced it", true})
		s.connected, s.idle = nil, false
	}
	s.peer.EndWatches()
	s.peer.DropIncomingWatches()
	s.peer.FailRequests()
	for i := range s.outgoing {
		if out := &s.outgoing[i]; out.phase == PhaseUp || out.phase == PhaseFinishing {
			out.closing = closeReplaced
			out.conn.Close(transport.CodeSuperseded, "a newer process of your node is connected")
		}
	}
	for kind := range s.incoming {
		if in := &s.incoming[kind]; in.conn != nil {
			in.conn.Close(transport.CodeSuperseded, "a newer process of your node is connected")
		}
	}
}

// reportConnected tells the manager that the peer is connected, unless it knows.
func (s *session) reportConnected(info *actors.PeerInfo) {
	if s.connected != nil && *s.connected == *info {
		return // the connection was renewed, or had been closed because it was unused
	}
	s.connected = info
	s.tellManager(&Connected{s.peer, info})
	s.core.Log.Info("peer connected", zap.Uint64("node_id", info.NodeID), zap.String("peer", info.Address),
		zap.String("cluster_id", info.ClusterID), zap.Uint64("generation", info.Generation))
}

// reportDisconnected tells the manager that a connected peer is disconnected.
func (s *session) reportDisconnected(err error) {
	if s.connected == nil {
		return
	}
	s.tellManager(&Disconnected{s.peer, s.connected, err.Error(), hasExited(err)})
	s.peer.Session.Lost(err)
	s.core.Log.Info("peer lost", zap.Uint64("node_id", s.connected.NodeID), zap.String("peer", s.peer.Address), zap.Error(err))
	s.connected, s.idle = nil, false
}

// openQueues lets all queues accept messages again.
func (s *session) openQueues() {
	s.peer.Blocked.Store(false)
	for _, o := range s.peer.Outboxes {
		o.SetRefusing(false)
	}
}

// onLiveness handles a report of the membership.
func (s *session) onLiveness(msg *Liveness) {
	if msg.Alive {
		// A peer without a failed attempt is dialed when a message is sent to it: a member that is alive needs no connection by itself.
		if p := s.outgoing[transport.KindMain].phase; s.connected == nil && s.core.BlockedError(msg.Node) == nil && (s.dead || p == PhaseWaiting || p == PhaseDialing) {
			s.main.redial()
		}
		s.dead = false
		return
	}
	if s.info != nil && s.info.NodeID != msg.Node {
		return
	}
	s.dead = true
	if s.connected != nil && !s.idle || s.incoming[transport.KindMain].conn != nil {
		if msg.DeadGeneration < s.info.Generation {
			return // the report is about an earlier generation, or the member left and closes its connections itself
		}
		s.closeAll() // long before the transport notices
	}
	if out := &s.outgoing[transport.KindMain]; out.phase == PhaseWaiting || out.phase == PhaseIdle {
		out.stopDialing()
	}
	s.reportDisconnected(errDeclaredDead)
	s.peer.MarkUnreachable(delivery.DropDead)
	s.peer.FailRequests()
}

// onSelfChanged renews all connections, because their Hello is outdated. Peers of other clusters are
// refused.
func (s *session) onSelfChanged() {
	for i := range s.outgoing {
		switch out := &s.outgoing[i]; out.phase {
		case PhaseUp:
			out.renew()
		case PhaseHello:
			out.closing = closeRenew
			out.conn.Close(transport.CodeRenew, "the connection is renewed")
		}
	}
	self := s.core.Self.Load()
	for kind := range s.incoming {
		in := &s.incoming[kind]
		if in.conn != nil && self.ClusterID != "" && in.info.ClusterID != "" && in.info.ClusterID != self.ClusterID {
			refusal := &transport.CloseError{Code: transport.CodeCluster, Reason: fmt.Sprintf("node %d belongs to cluster %s, and node %d to %s",
				in.info.NodeID, shorten.Quote(in.info.ClusterID), self.NodeID, shorten.Quote(self.ClusterID))}
			s.core.ReportRefusal(in.info.NodeID, in.conn.RemoteAddr(), refusal)
			in.conn.Close(refusal.Code, refusal.Reason)
		} else if in.conn != nil && transport.Kind(kind) == transport.KindDatagram {
			in.conn.Close(transport.CodeRenew, "this node has joined a cluster") // it carries datagrams of this node, too
		}
	}
	s.peer.BootstrapOnly.Store(s.core.BootstrapOnly(s.info))
	if s.idle {
		s.main.dialNow()
	}
}

// onBlockListGrown ends everything between this node and the peer if the peer is blocked now. The manager closes the connections.
func (s *session) onBlockListGrown(ctx actor.Context) {
	refusal := s.core.BlockedError(s.core.NodeOf(s.peer))
	if refusal == nil {
		return
	}
	s.giveUpBlocked()
	s.resolver.answer(ctx, nil, refusal)
	s.peer.FailRequests()
	s.peer.EndIncomingWatches()
	if out := &s.outgoing[transport.KindMain]; out.phase == PhaseWaiting {
		out.setPhase(PhaseIdle)
	}
}

func (s *session) giveUpBlocked() {
	s.peer.Blocked.Store(true)
	for _, kind := range []transport.Kind{transport.KindDatagram, transport.KindMain, transport.KindBulk} {
		for _, class := range kind.Classes() {
			s.peer.RefuseClass(class, delivery.DropBlocked)
		}
	}
	s.peer.EndWatches()
}

// expectedNode returns the id of the member at the peer's address, or 0 if the membership knows none.
func (s *session) expectedNode() uint64 { return s.core.MemberAddresses.nodeAt(s.peer.Address) }

// newOutbox lets a connection send the messages of a class, within the frame limits of both nodes.
func (s *session) newOutbox(class actors.Class) transport.Outbox {
	e := wire.NewEncoder(s.core.Self.Load().Address, frameLimit(class, s.limits), class != actors.Datagram)
	if class == actors.Bulk {
		e.ChunkedMax = min(wire.BulkMessageMax, int(s.limits.GetBulkMessageBytesMax()))
	}
	return s.peer.Outboxes[class].Attach(e)
}

func (s *session) newInboxes(info *actors.PeerInfo) func(actors.Class) transport.Inbox {
	return func(class actors.Class) transport.Inbox { return s.peer.NewInbox(info, class) }
}

// outgoingWith returns the outgoing connection that uses conn, or nil.
func (s *session) outgoingWith(conn transport.Conn) *outgoingConn {
	for i := range s.outgoing {
		if out := &s.outgoing[i]; out.conn != nil && out.conn.ID() == conn.ID() {
			return out
		}
	}
	return nil
}

// outgoingDialedAs returns the outgoing connection that waits for the result of a dial, or nil.
func (s *session) outgoingDialedAs(dial uint64) *outgoingConn {
	for i := range s.outgoing {
		if out := &s.outgoing[i]; out.dialID == dial && out.phase == PhaseDialing {
			return out
		}
	}
	return nil
}
