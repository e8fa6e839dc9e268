package remote

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"go.uber.org/zap"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/remote/internal/delivery"
	"github.com/hupe1980/rivven-cluster/remote/internal/session"
	"github.com/hupe1980/rivven-cluster/remote/internal/shorten"
	"github.com/hupe1980/rivven-cluster/remote/transport"
)

// manager is the actor "remote". It receives the events of the transport, checks the Hello of accepted connections, and passes each
// connection on to the session of its peer, which is a child for each address.
type manager struct {
	core *core
	// Before this node knows its addresses it can't send a Hello, so early events of the transport wait.
	listening bool
	early     []any

	sessions map[*delivery.Peer]*actor.PID
	dials    map[uint64]*delivery.Peer
	conns    map[uint64]*managedConn
	halfOpen []uint64 // accepted connections without a Hello, the oldest first
	accepted int

	lookups    map[uint64]*pendingLookup
	lastLookup uint64 // the number of the last

	connected  map[*delivery.Peer]*actors.PeerInfo
	draining   *draining
	publishing actors.Timer
	retry      actors.Timer  // until unreachable peers are tried again; nil if that isn't planned
	retryNext  time.Duration // the earliest time for it, on the boot clock
	packets    [transport.Kinds]packetCounts
}

type managedConn struct {
	conn     transport.Conn
	accepted bool
	peer     *delivery.Peer // nil before its Hello
	timer    actors.Timer
}

func managerProps(c *core) *actor.Props {
	return actor.PropsFromProducer(func() actor.Actor {
		return &manager{
			core: c, sessions: make(map[*delivery.Peer]*actor.PID), dials: make(map[uint64]*delivery.Peer),
			conns: make(map[uint64]*managedConn), connected: make(map[*delivery.Peer]*actors.PeerInfo),
			lookups: make(map[uint64]*pendingLookup),
		}
	}, actors.Named(actors.NameRemote), actor.WithSupervisor(actors.Supervise(actors.Supervision{})))
}

func (m *manager) Receive(ctx actor.Context) {
	switch msg := ctx.Message().(type) {
	case *actor.Started:
		m.listening = m.core.ready.Load()
		m.resume(ctx)
		m.publishLater(ctx)
	case *actor.Restarting, *actor.Stopping:
		m.publishing.Stop()
		m.closeAll()
		for _, p := range m.core.Peers.All() {
			if info := m.connected[p]; info != nil {
				m.publish(ctx, &actors.PeerDown{Peer: info, Reason: "the remote is restarting or stopping"})
			}
		}
	case *actor.Terminated:
		m.unsubscribe(msg.Who)
	case *listening:
		m.listening = true
		for _, event := range m.early {
			m.onEvent(ctx, event)
		}
		m.early = nil
	case *delivery.ConnectionNeeded:
		m.toSession(ctx, msg.Peer, msg)
	case *session.Dialing:
		m.dials[msg.Dial] = msg.Peer
	case *helloTimeout:
		m.onHelloTimeout(msg)
	case *accepted, *session.Dialed, *session.DialFailed, *session.ConnMessageReceived, *session.StreamsDrained, *session.Closed:
		if !m.listening {
			m.early = append(m.early, msg)
			return
		}
		m.onEvent(ctx, msg)
	case *session.Connected, *session.Disconnected, *session.Forget, *session.DrainDone:
		m.onSession(ctx, msg)
	default:
		m.onRequest(ctx, msg)
	}
}

// onEvent handles an event of the transport.
func (m *manager) onEvent(ctx actor.Context, message any) {
	switch msg := message.(type) {
	case *accepted:
		m.onAccepted(ctx, msg.conn)
	case *session.Dialed:
		m.onDialed(ctx, msg)
	case *session.DialFailed:
		if p := m.dials[msg.Dial]; p != nil {
			delete(m.dials, msg.Dial)
			m.toSession(ctx, p, msg)
		}
	case *session.ConnMessageReceived:
		m.onConnMessage(ctx, msg)
	case *session.StreamsDrained:
		if c := m.conns[msg.Conn.ID()]; c != nil && c.peer != nil {
			m.toSession(ctx, c.peer, msg)
		}
	case *session.Closed:
		m.onClosed(ctx, msg)
	}
}

// onRequest handles a request of another local actor.
func (m *manager) onRequest(ctx actor.Context, message any) {
	switch msg := message.(type) {
	case *actors.Resolve:
		m.onResolve(ctx, msg)
	case *actors.Lookup:
		m.onLookup(ctx, msg)
	case *lookupDone:
		m.onLookupDone(ctx, msg)
	case *actors.SubscribePeers:
		m.onSubscribe(ctx)
	case *actors.PeerLiveness:
		m.core.MemberAddresses.Update(msg)
		if p := m.core.Peers.Find(msg.Address); p != nil {
			if msg.Alive {
				p.Alias.Store(nil) // members have one main address
			}
			m.toSession(ctx, p.Canonical(), &session.Liveness{Node: msg.NodeID, Alive: msg.Alive, DeadGeneration: msg.DeadGeneration})
		}
	case *actors.SetGeneration:
		m.onSetGeneration(ctx, msg.Generation)
	case *actors.SetClusterID:
		m.onSetClusterID(ctx, msg.ClusterID)
	case *actors.SetBlocked:
		m.core.blockList.setCluster(msg.Nodes)
		m.onMoreBlocked(ctx)
	case *CheckReleases:
		m.onCheckReleases(ctx)
	case *Drain:
		m.onDrain(ctx, msg)
	case *drainTimeout:
		m.endDrain(ctx)
	case *moreBlocked:
		m.onMoreBlocked(ctx)
	case *GetStatus:
		m.onGetStatus(ctx)
	case *publishTick:
		m.publishMetrics(ctx)
	case *retryPeers:
		m.retryPeers(ctx)
	}
}

// resume runs after a start or a restart. Peers that were known before get their sessions again.
func (m *manager) resume(ctx actor.Context) {
	for _, p := range m.core.Peers.All() {
		if p.Alias.Load() == nil && !p.IsSelf.Load() {
			m.session(ctx, p)
		}
	}
}

// connIDs returns the ids of the connections in the order in which they were opened.
func (m *manager) connIDs() []uint64 {
	return slices.Sorted(maps.Keys(m.conns))
}

func (m *manager) closeAll() {
	for _, id := range m.connIDs() {
		m.conns[id].conn.Close(transport.CodeDone, "the remote is restarting or stopping")
	}
}

func (m *manager) session(ctx actor.Context, p *delivery.Peer) *actor.PID {
	if pid := m.sessions[p]; pid != nil {
		return pid
	}
	pid, err := ctx.SpawnNamed(session.Props(m.core.Core, p), p.Address)
	if err != nil {
		m.core.Log.Error("session not spawned", zap.String("peer", p.Address), zap.Error(err))
		return nil
	}
	m.sessions[p] = pid
	return pid
}

func (m *manager) toSession(ctx actor.Context, p *delivery.Peer, msg any) {
	if p.Forgotten.Load() {
		return
	}
	if pid := m.session(ctx, p); pid != nil {
		ctx.Send(pid, msg)
	}
}

func (m *manager) onDialed(ctx actor.Context, msg *session.Dialed) {
	p := m.dials[msg.Dial]
	delete(m.dials, msg.Dial)
	m.conns[msg.Conn.ID()] = &managedConn{conn: msg.Conn, peer: p}
	if p == nil || p.Forgotten.Load() {
		msg.Conn.Close(transport.CodeDone, "this connection is no longer needed")
		return
	}
	m.toSession(ctx, p, msg)
}

func (m *manager) onClosed(ctx actor.Context, msg *session.Closed) {
	m.core.metrics.onClosed(msg.Err)
	c := m.conns[msg.Conn.ID()]
	if c == nil {
		return
	}
	delete(m.conns, msg.Conn.ID())
	if c.accepted {
		m.accepted--
	}
	m.endHelloWait(c)
	if c.peer != nil {
		c.peer.Session.KeepPath(transport.PathOf(c.conn))
		m.packets[c.conn.Kind()].ended += transport.PathOf(c.conn).PacketsSent
		m.toSession(ctx, c.peer, msg)
	}
}

func (m *manager) onResolve(ctx actor.Context, msg *actors.Resolve) {
	address, expect, err := splitAddress(msg.Address)
	if err == nil {
		if p := m.core.Peers.Get(address); p != nil {
			m.resolve(ctx, p.Canonical(), &session.Resolve{Address: msg.Address, ExpectedNode: expect, Asker: ctx.Sender()})
			return
		}
		err = delivery.ErrPeerLimit
	}
	ctx.Respond(&actors.Resolved{Address: msg.Address, Err: err})
}

func (m *manager) resolve(ctx actor.Context, p *delivery.Peer, question *session.Resolve) {
	self := m.core.Self.Load()
	if p.Address == self.Address || p.Address == self.GossipAddress {
		p.IsSelf.Store(true)
	}
	if p.IsSelf.Load() {
		session.AnswerResolve(ctx, question, self, nil)
		return
	}
	m.toSession(ctx, p, question)
}

func (m *manager) onSubscribe(ctx actor.Context) {
	who := ctx.Sender()
	if who == nil {
		return
	}
	if !slices.ContainsFunc(m.core.subscribers, who.Equal) {
		m.core.subscribers = append(m.core.subscribers, who)
		ctx.Watch(who)
	}
	for _, p := range m.core.Peers.All() {
		if info := m.connected[p]; info != nil {
			ctx.Send(who, &actors.PeerUp{Peer: info})
		}
	}
}

func (m *manager) unsubscribe(who *actor.PID) {
	m.core.subscribers = slices.DeleteFunc(m.core.subscribers, who.Equal)
	for p, pid := range m.sessions {
		if pid.Id == who.Id {
			delete(m.sessions, p)
		}
	}
}

func (m *manager) publish(ctx actor.Context, event any) {
	for _, who := range m.core.subscribers {
		ctx.Send(who, event)
	}
}

func (m *manager) onSession(ctx actor.Context, message any) {
	switch msg := message.(type) {
	case *session.Connected:
		m.connected[msg.Peer] = msg.Info
		m.core.metrics.connected.Set(float64(len(m.connected)))
		m.publish(ctx, &actors.PeerUp{Peer: msg.Info})
		m.core.Announce(&EndpointConnectedEvent{msg.Peer.Address})
		m.retryLater(ctx)
	case *session.Disconnected:
		delete(m.connected, msg.Peer)
		m.core.metrics.connected.Set(float64(len(m.connected)))
		m.publish(ctx, &actors.PeerDown{Peer: msg.Info, Reason: msg.Reason, Exited: msg.Exited})
		m.core.Announce(&EndpointTerminatedEvent{msg.Peer.Address})
	case *session.Forget:
		m.core.Peers.Remove(msg.Peer)
		delete(m.core.peerMetrics.published, msg.Peer)
		if pid := m.sessions[msg.Peer]; pid != nil {
			delete(m.sessions, msg.Peer)
			ctx.Stop(pid)
		}
	case *session.DrainDone:
		m.onSessionDrained(ctx, msg)
	}
}

const retryInterval = time.Second

// retryLater makes other peers try again soon after one has reconnected, because the network may be back.
func (m *manager) retryLater(ctx actor.Context) {
	if m.retry == nil {
		m.retry = m.core.Env.After(m.retryNext-m.core.Env.Boot(), ctx.Self(), &retryPeers{})
	}
}

func (m *manager) retryPeers(ctx actor.Context) {
	m.retry, m.retryNext = nil, m.core.Env.Boot()+retryInterval
	for _, p := range m.core.Peers.All() {
		if pid := m.sessions[p]; pid != nil && m.connected[p] == nil {
			ctx.Send(pid, &session.RetryNow{})
		}
	}
}

func (m *manager) onSetClusterID(ctx actor.Context, cluster string) {
	self := *m.core.Self.Load()
	switch {
	case self.ClusterID == cluster:
	case self.ClusterID != "" || cluster == "" || len(cluster) > session.ClusterIDMax:
		panic(fmt.Errorf("remote: this node belongs to cluster %s and was told %s", shorten.Quote(self.ClusterID), shorten.Quote(cluster)))
	default:
		self.ClusterID = cluster
		m.changeSelf(ctx, &self)
		m.core.Log.Info("joined a cluster", zap.String("cluster_id", cluster))
	}
	if ctx.Sender() != nil {
		ctx.Respond(&actors.ClusterIDSet{})
	}
}

func (m *manager) onSetGeneration(ctx actor.Context, generation uint64) {
	if self := *m.core.Self.Load(); self.ClusterID == "" && generation > self.Generation {
		self.Generation, self.PreviousGeneration = generation, self.Generation
		m.changeSelf(ctx, &self)
	}
}

// changeSelf lets all sessions say Hello again.
func (m *manager) changeSelf(ctx actor.Context, self *actors.PeerInfo) {
	m.core.Self.Store(self)
	for _, p := range m.core.Peers.All() {
		if pid := m.sessions[p]; pid != nil {
			ctx.Send(pid, &session.SelfChanged{})
		}
	}
}

// onCheckReleases leaves the check to the sessions, which know which process each connection belongs to.
func (m *manager) onCheckReleases(ctx actor.Context) {
	for _, p := range m.core.Peers.All() {
		if pid := m.sessions[p]; pid != nil {
			ctx.Send(pid, &session.CheckRelease{})
		}
	}
}

// onMoreBlocked closes the connections with nodes that are blocked from now on.
func (m *manager) onMoreBlocked(ctx actor.Context) {
	for _, p := range m.core.Peers.All() {
		if p.Alias.Load() == nil && !p.IsSelf.Load() && m.sessions[p] != nil && m.core.BlockedError(m.core.NodeOf(p)) != nil {
			ctx.Send(m.sessions[p], &session.BlockListGrown{})
		}
	}
	for _, id := range m.connIDs() {
		conn := m.conns[id].conn
		if refusal := m.core.BlockedError(conn.NodeID()); refusal != nil {
			m.core.ReportRefusal(conn.NodeID(), conn.RemoteAddr(), refusal)
			conn.Close(refusal.Code, refusal.Reason)
		}
	}
}
