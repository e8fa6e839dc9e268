package remote

import (
	"strconv"
	"sync"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/remote/internal/delivery"
	"github.com/hupe1980/rivven-cluster/remote/transport"
)

const (
	publishInterval = 5 * time.Second
	// Beyond so many nodes in the life of a process the others share one label, so that metrics stay bounded.
	publishedNodesMax = 512
	otherNodes        = "other"
)

// nodeMetrics are the metrics of one peer, labelled with its node id. They are updated from the peer's status every few seconds, so a
// message has no extra cost. A cluster has them for each pair of nodes, so they are few, and don't tell the classes apart: the metrics of
// package delivery do that for all peers together, and [PeerStatus] for one.
type nodeMetrics struct {
	sent, received, sentBytes, receivedBytes actors.Counter
	reconnects, packetsSent, packetsLost     actors.Counter
	queued, rtt                              actors.Gauge
	// dropped are made with the first message that a reason takes: most never are.
	dropped [delivery.DropReasons]actors.Counter
	drops   func(delivery.DropReason) actors.Counter
	// tcpStreams is made once TCP has been tried, so a cluster without TCP doesn't have it.
	tcpStreams  func() actors.Gauge
	hasTriedTCP bool
}

func newNodeMetrics(m actors.Metrics, node string) *nodeMetrics {
	n := &nodeMetrics{
		reconnects:    m.Counter("rivven_remote_peer_reconnects_total", "Sessions with a node after its first.", "node", node),
		packetsSent:   m.Counter("rivven_remote_peer_sent_packets_total", "Packets sent to a node.", "node", node),
		packetsLost:   m.Counter("rivven_remote_peer_lost_packets_total", "Packets to a node that were lost.", "node", node),
		sent:          m.Counter("rivven_remote_peer_sent_messages_total", "Messages handed to a connection to a node.", "node", node),
		received:      m.Counter("rivven_remote_peer_received_messages_total", "Messages that came from a node.", "node", node),
		sentBytes:     m.Counter("rivven_remote_peer_sent_bytes_total", "Bytes of frames handed to a connection to a node.", "node", node),
		receivedBytes: m.Counter("rivven_remote_peer_received_bytes_total", "Bytes of frames that came from a node.", "node", node),
		queued:        m.Gauge("rivven_remote_peer_queued_bytes", "Bytes that wait for a connection to a node.", "node", node),
		rtt:           m.Gauge("rivven_remote_peer_rtt_seconds", "Smoothed round trip of the main connection to a node; 0 where none stands.", "node", node),
	}
	n.drops = func(why delivery.DropReason) actors.Counter {
		return m.Counter("rivven_remote_peer_dropped_messages_total", "Messages to a node that went to dead letters.", "node", node, "reason", why.String())
	}
	n.tcpStreams = sync.OnceValue(func() actors.Gauge {
		return m.Gauge("rivven_remote_peer_tcp_streams", "Streams to a node that use TCP, at most 3; 0 if all use QUIC.", "node", node)
	})
	return n
}

// publish adds the difference between two statuses of a peer.
func (n *nodeMetrics) publish(was, is *PeerStatus) {
	n.reconnects.Add(increase(was.Reconnects, is.Reconnects))
	n.packetsSent.Add(increase(was.PacketsSent, is.PacketsSent))
	n.packetsLost.Add(increase(was.PacketsLost, is.PacketsLost))
	n.rtt.Set(is.RTT.Seconds())
	n.hasTriedTCP = n.hasTriedTCP || is.TCPStreams > 0 || is.TCPError != ""
	if n.hasTriedTCP {
		n.tcpStreams().Set(float64(is.TCPStreams))
	}
	queued := 0
	for class := range is.Classes {
		a, b := &was.Classes[class], &is.Classes[class]
		n.sent.Add(increase(a.SentMessages, b.SentMessages))
		n.received.Add(increase(a.ReceivedMessages, b.ReceivedMessages))
		n.sentBytes.Add(increase(a.SentBytes, b.SentBytes))
		n.receivedBytes.Add(increase(a.ReceivedBytes, b.ReceivedBytes))
		n.publishDrops(a, b)
		queued += b.QueuedBytes
	}
	n.queued.Set(float64(queued))
}

func (n *nodeMetrics) publishDrops(was, is *ClassStatus) {
	for why := range delivery.DropReasons {
		more := increase(was.Dropped[why.String()], is.Dropped[why.String()])
		if more == 0 {
			continue
		}
		if n.dropped[why] == nil {
			n.dropped[why] = n.drops(why)
		}
		n.dropped[why].Add(more)
	}
}

// increase returns the increase of a counter, or 0 if it decreased. The number of lost packets may decrease.
func increase(was, is uint64) uint64 { return is - min(was, is) }

// DroppedMessages returns the number of dropped messages for all reasons together.
func (s *ClassStatus) DroppedMessages() uint64 {
	var sum uint64
	for _, n := range s.Dropped {
		sum += n
	}
	return sum
}

// peerMetrics holds the metrics of the peers. Only the manager uses it, and it outlives the manager's restarts.
type peerMetrics struct {
	metrics   actors.Metrics
	byNode    map[string]*nodeMetrics
	published map[*delivery.Peer]*PeerStatus // what the metrics include
}

func newPeerMetrics(m actors.Metrics) peerMetrics {
	return peerMetrics{metrics: m, byNode: make(map[string]*nodeMetrics), published: make(map[*delivery.Peer]*PeerStatus)}
}

// publish adds what changed since the last status of a peer.
func (m *peerMetrics) publish(p *delivery.Peer, node uint64, status PeerStatus) {
	last := m.published[p]
	if last == nil {
		last = &PeerStatus{}
	}
	m.of(node).publish(last, &status)
	status.PacketsLost = max(status.PacketsLost, last.PacketsLost) // the transport takes back what arrives after all
	m.published[p] = &status
}

// of returns the metrics of a node.
func (m *peerMetrics) of(node uint64) *nodeMetrics {
	label := strconv.FormatUint(node, 10)
	if m.byNode[label] == nil && len(m.byNode) >= publishedNodesMax {
		label = otherNodes
	}
	n := m.byNode[label]
	if n == nil {
		n = newNodeMetrics(m.metrics, label)
		m.byNode[label] = n
	}
	return n
}

// packetCounts count the packets of all connections of one kind: of those that ended, and those that the metrics include.
type packetCounts struct{ ended, published uint64 }

// publishKinds updates the metrics of each kind of connection.
func (m *manager) publishKinds() {
	var open [transport.Kinds]int
	var sent [transport.Kinds]uint64
	for _, id := range m.connIDs() {
		if c := m.conns[id]; c.peer != nil {
			open[c.conn.Kind()]++
			sent[c.conn.Kind()] += transport.PathOf(c.conn).PacketsSent
		}
	}
	for kind := range m.packets {
		p := &m.packets[kind]
		m.core.metrics.open[kind].Set(float64(open[kind]))
		m.core.metrics.packets[kind].Add(increase(p.published, p.ended+sent[kind]))
		p.published = max(p.published, p.ended+sent[kind])
	}
}

func (m *manager) publishLater(ctx actor.Context) {
	m.publishing = m.core.Env.After(publishInterval, ctx.Self(), &publishTick{})
}

// publishMetrics updates the metrics of every peer that has sent a Hello.
func (m *manager) publishMetrics(ctx actor.Context) {
	m.publishKinds()
	paths := m.paths()
	for _, p := range m.core.Peers.All() {
		info := p.Session.Info.Load()
		if info == nil || p.Alias.Load() != nil || p.IsSelf.Load() {
			continue
		}
		m.core.peerMetrics.publish(p, info.NodeID, peerStatusOf(p, paths[p]))
	}
	m.publishLater(ctx)
}
