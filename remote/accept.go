package remote

import (
	"fmt"
	"slices"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/remote/internal/delivery"
	"github.com/hupe1980/rivven-cluster/remote/internal/session"
	"github.com/hupe1980/rivven-cluster/remote/internal/wire"
	"github.com/hupe1980/rivven-cluster/remote/transport"
)

// helloDeadline is how long an accepted connection may take until its Hello has arrived.
const helloDeadline = 2 * time.Second

// onAccepted keeps a connection that another node opened until its Hello is checked.
func (m *manager) onAccepted(ctx actor.Context, conn transport.Conn) {
	if m.accepted >= m.core.limits.Connections || m.draining != nil {
		conn.Close(transport.CodeLimit, fmt.Sprintf("this node has %d connections, which is the limit", m.accepted))
		m.core.CountRefusal(transport.CodeLimit)
		m.conns[conn.ID()] = &managedConn{conn: conn}
		return
	}
	m.limitHalfOpen(conn.NodeID())
	m.accepted++
	m.halfOpen = append(m.halfOpen, conn.ID())
	m.conns[conn.ID()] = &managedConn{
		conn: conn, accepted: true, timer: m.core.Env.After(helloDeadline, ctx.Self(), &helloTimeout{conn.ID()}),
	}
}

// halfOpenNodeMax is how many connections without a Hello one node may have. Beyond it the node's own oldest one is closed.
const halfOpenNodeMax = 16

// limitHalfOpen closes the oldest connection without a Hello if there are too many, of the node or in all.
func (m *manager) limitHalfOpen(node uint64) {
	var own []int
	for i, id := range m.halfOpen {
		if m.conns[id].conn.NodeID() == node {
			own = append(own, i)
		}
	}
	oldest := 0
	switch {
	case len(own) >= halfOpenNodeMax:
		oldest = own[0]
	case len(m.halfOpen) < m.core.limits.HalfOpen:
		return
	}
	m.conns[m.halfOpen[oldest]].conn.Close(transport.CodeLimit, "too many connections without a Hello")
	m.halfOpen = slices.Delete(m.halfOpen, oldest, oldest+1)
	m.core.CountRefusal(transport.CodeLimit)
}

func (m *manager) onHelloTimeout(msg *helloTimeout) {
	if c := m.conns[msg.conn]; c != nil && c.peer == nil {
		c.conn.Close(transport.CodeTimeout, "no Hello within "+helloDeadline.String())
		m.core.CountRefusal(transport.CodeTimeout)
	}
}

// endHelloWait stops the wait for a Hello.
func (m *manager) endHelloWait(c *managedConn) {
	if c.timer != nil {
		c.timer.Stop()
		c.timer = nil
	}
	if i := slices.Index(m.halfOpen, c.conn.ID()); i >= 0 {
		m.halfOpen = slices.Delete(m.halfOpen, i, i+1)
	}
}

func (m *manager) onConnMessage(ctx actor.Context, msg *session.ConnMessageReceived) {
	c := m.conns[msg.Conn.ID()]
	switch {
	case c == nil:
	case c.peer != nil:
		m.toSession(ctx, c.peer, msg)
	case c.accepted:
		m.onHello(ctx, c, msg.Frame)
	}
}

func (m *manager) onHello(ctx actor.Context, c *managedConn, b []byte) {
	hello, info, refusal := m.readHello(c.conn, b)
	if refusal == nil && (m.core.IsSelf(info) || m.onlyIdentifies(c.conn, hello)) {
		c.conn.SendConnMessage(wire.EncodeHelloAck(m.core.Hello())) // the dialer wants to know which node this is
		return
	}
	if refusal == nil {
		refusal = m.limitAddresses(ctx, info)
	}
	if refusal == nil {
		if c.peer = m.core.Peers.Get(info.Address); c.peer == nil {
			refusal = &transport.CloseError{Code: transport.CodeLimit, Reason: delivery.ErrPeerLimit.Error()}
		}
	}
	if refusal != nil {
		m.core.ReportRefusal(c.conn.NodeID(), c.conn.RemoteAddr(), refusal)
		c.conn.Close(refusal.Code, refusal.Reason)
		return
	}
	m.endHelloWait(c)
	if m.core.NodeOf(c.peer.Canonical()) == info.NodeID {
		c.peer.Alias.Store(nil) // the node had another main address before
	}
	c.peer = c.peer.Canonical()
	session.AgreeOnTCP(c.conn, hello)
	m.toSession(ctx, c.peer, &session.IncomingHello{Conn: c.conn, Info: info, Limits: hello.GetLimits()})
}

// nodeAddressesMax is how many addresses one node may have. A certificate names the node, but its Hello may name any address.
const nodeAddressesMax = 16

// limitAddresses bounds the addresses of one node. Beyond the limit, an address without a connection is forgotten. If there is none, the
// node is refused.
func (m *manager) limitAddresses(ctx actor.Context, info *actors.PeerInfo) *transport.CloseError {
	if m.core.Peers.Find(info.Address) != nil {
		return nil
	}
	var idle *delivery.Peer
	known := 0
	for _, p := range m.core.Peers.All() {
		if of := p.Session.Info.Load(); of == nil || of.NodeID != info.NodeID {
			continue
		}
		known++
		if m.connected[p] == nil {
			idle = p
		}
	}
	switch {
	case known < nodeAddressesMax:
		return nil
	case idle == nil:
		m.core.metrics.addressOverflows.Add(1)
		return &transport.CloseError{Code: transport.CodeLimit, Reason: fmt.Sprintf("node %d is connected from %d addresses", info.NodeID, known)}
	}
	m.core.metrics.addressOverflows.Add(1)
	m.onSession(ctx, &session.Forget{Peer: idle})
	return nil
}

// onlyIdentifies reports whether a connection was dialed under another address than the main one. The dialer only wants to know which
// node answers, and then dials the main address. This connection must not replace the one that the peer uses.
func (m *manager) onlyIdentifies(conn transport.Conn, hello *wire.Hello) bool {
	return conn.Kind() == transport.KindMain && hello.Dialed != "" && hello.Dialed != m.core.Self.Load().Address
}

func (m *manager) readHello(conn transport.Conn, b []byte) (*wire.Hello, *actors.PeerInfo, *transport.CloseError) {
	message, err := wire.DecodeConnMessage(b)
	if err != nil {
		return nil, nil, transport.CloseErrorOf(err)
	}
	info, refusal := m.core.CheckHello(message.GetHello(), conn.NodeID())
	return message.GetHello(), info, refusal
}
