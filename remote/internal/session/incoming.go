package session

import (
	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/remote/internal/wire"
	"github.com/hupe1980/rivven-cluster/remote/transport"
)

// incomingConn is the connection of one kind that the peer dialed. If the peer dials again, the next connection is read only after this
// one has ended, so that messages stay in order.
type incomingConn struct {
	session *session
	conn    transport.Conn
	info    *actors.PeerInfo
	drained bool         // everything that the peer sent was read
	goAway  bool         // the peer asked to close it
	age     actors.Timer // until this node asks for the end

	next     transport.Conn // waits for the end of conn
	nextInfo *actors.PeerInfo
}

// onIncomingHello takes an accepted connection whose Hello is valid.
func (s *session) onIncomingHello(ctx actor.Context, msg *IncomingHello) {
	if refusal := s.rejectReason(msg.Info); refusal != nil {
		s.core.ReportRefusal(msg.Info.NodeID, msg.Conn.RemoteAddr(), refusal)
		msg.Conn.Close(refusal.Code, refusal.Reason)
		return
	}
	s.updateInfo(msg.Info)
	if conn, ok := msg.Conn.(interface{ Advertises(...string) }); ok {
		conn.Advertises(msg.Info.Address, msg.Info.GossipAddress)
	}
	s.limits = msg.Limits
	kind := msg.Conn.Kind()
	if kind == transport.KindDatagram {
		s.peer.Outboxes[actors.Datagram].SetRefusing(false)
	}
	if kind == transport.KindMain && s.connected == nil {
		// The peer is reachable, so answers to it wait for the connection of this node.
		s.openQueues()
	}
	if kind == transport.KindMain {
		s.renewDoubtful()
	}
	in := &s.incoming[kind]
	if in.conn == nil {
		in.begin(msg.Conn, msg.Info)
	} else {
		if in.next != nil {
			in.next.Close(transport.CodeSuperseded, "a newer connection of yours replaces it")
		}
		in.next, in.nextInfo = msg.Conn, msg.Info
		in.conn.Close(transport.CodeSuperseded, "a newer connection of yours replaces it")
	}
	if kind != transport.KindMain {
		return
	}
	s.dead = false
	if s.connected != nil && s.connected.ClusterID != msg.Info.ClusterID {
		s.reportConnected(msg.Info)
	}
	if s.connected == nil {
		s.main.redial()
	}
}

// rejectReason returns why the peer may not connect now, or nil.
func (s *session) rejectReason(info *actors.PeerInfo) *transport.CloseError {
	switch {
	case s.drainer.active:
		return &transport.CloseError{Code: transport.CodeShutdown, Reason: "the node is stopping"}
	case s.holdsAddress() && s.connected.NodeID != info.NodeID && s.expectedNode() != info.NodeID:
		return &transport.CloseError{Code: transport.CodeAddress, Reason: info.String() + " claims the address " + info.Address + ", where " + s.connected.String() + " is connected"}
	case s.hasNewerProcess(info):
		return &transport.CloseError{Code: transport.CodeStale, Reason: "a newer generation of " + info.String() + " is connected"}
	}
	return nil
}

// holdsAddress reports whether a peer is connected that hasn't said that it stops. The end of its connection may be
// noticed only after its successor has connected.
func (s *session) holdsAddress() bool {
	return s.connected != nil && !s.idle && s.outgoing[transport.KindMain].closing != closePeerLeaves
}

// hasNewerProcess reports whether a later process of the peer's node is connected. The generation of
// another data directory is higher also if its clock was ahead, so that process counts only while it
// has a connection: an idle peer may have exited long ago.
func (s *session) hasNewerProcess(info *actors.PeerInfo) bool {
	open := s.connected != nil && !s.idle || s.incoming[transport.KindMain].conn != nil
	if !open && s.connected == nil || info.NodeID != s.info.NodeID || info.Generation >= s.info.Generation {
		return false
	}
	return open || info.DirectoryID == s.info.DirectoryID
}

// begin answers the Hello and starts to read.
func (in *incomingConn) begin(conn transport.Conn, info *actors.PeerInfo) {
	s := in.session
	*in = incomingConn{session: s, conn: conn, info: info}
	in.scheduleAgeLimit()
	conn.SendConnMessage(wire.EncodeHelloAck(s.core.Hello()))
	conn.Receive(s.newInboxes(info))
	switch conn.Kind() {
	case transport.KindDatagram:
		s.datagrams.choose()
	case transport.KindMain:
		if s.connected != nil {
			s.peer.RepeatWatches()
		}
	}
}

// onStreamsDrained handles the end of all streams of an incoming connection: everything that the peer sent on it was read.
func (s *session) onStreamsDrained(conn transport.Conn) {
	in := &s.incoming[conn.Kind()]
	if in.conn == nil || in.conn.ID() != conn.ID() {
		return
	}
	in.drained = true
	in.acknowledge()
	if s.drainer.active {
		in.conn.Close(transport.CodeShutdown, "the node is stopping")
	}
}

// acknowledge answers a GoAway once everything was read.
func (in *incomingConn) acknowledge() {
	if in.goAway && in.drained {
		in.conn.SendConnMessage(wire.EncodeGoAwayAck())
	}
}
