package remote

import (
	"context"
	"fmt"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/live"
	"github.com/hupe1980/rivven-cluster/remote/internal/delivery"
	"github.com/hupe1980/rivven-cluster/remote/internal/quictransport"
	"github.com/hupe1980/rivven-cluster/remote/internal/session"
	"github.com/hupe1980/rivven-cluster/remote/internal/shorten"
	"github.com/hupe1980/rivven-cluster/remote/transport"
)

// GetStatus asks the actor "remote" for a *[Status]. Local message.
type GetStatus struct{}

// Status describes a remote and its peers at one moment. Counters start with the process. Local message.
type Status struct {
	Self     *actors.PeerInfo
	HalfOpen int // accepted connections without a Hello yet
	Accepted int // accepted connections
	BulkRate int // limit of the stream of class Bulk to each peer, in bytes per second; 0 is none
	// DatagramIdle is the idle timeout of datagram connections. The shorter one of both nodes counts.
	DatagramIdle time.Duration
	Peers        []PeerStatus // by address, without aliases and this node itself
}

// PeerStatus describes one peer.
type PeerStatus struct {
	Address    string           // the address in PIDs
	Info       *actors.PeerInfo // from its last Hello; nil before the first one
	State      PeerState
	Failures   int           // attempts that failed since it was last connected
	LastError  string        // why the last attempt failed or the last session was lost; empty if none did
	Reconnects uint64        // sessions after the first one; a renewal doesn't count
	RTT        time.Duration // smoothed, of the main connection; 0 if there is none or it isn't measured
	// Packets of all QUIC connections; the sent ones include the lost ones. 0 if the transport doesn't measure them.
	PacketsSent, PacketsLost uint64
	WatchesOut, WatchesIn    int // of its actors by actors of this node, and the other way round
	Classes                  [actors.Classes]ClassStatus
	// TCPStreams is how many of the classes Default, Append and Bulk this node sends to the peer over TCP; see [WithTCP]. A class tries
	// TCP with its first message on a connection. TCPError says why one uses QUIC instead, and is empty if none does, or TCP isn't wanted.
	TCPStreams int
	TCPError   string
}

// ClassStatus counts the messages of one delivery class between this node and a peer.
type ClassStatus struct {
	SentMessages, SentBytes         uint64 // given to a connection
	ReceivedMessages, ReceivedBytes uint64
	QueuedBytes, QueuedBytesMax     int
	Dropped                         map[string]uint64 // messages that went to dead letters, by reason; nil if there are none
}

// PeerState is the state of the connection that this node dials.
type PeerState uint8

// The states of a peer.
const (
	PeerIdle       PeerState = iota // no connection is needed, or the peer is dead
	PeerConnecting                  // the node dials or waits for the HelloAck
	PeerConnected
	PeerLeaving // one of the two nodes closes the connection
	PeerDown    // the last attempt failed, and the backoff runs
)

func (s PeerState) String() string {
	switch s {
	case PeerIdle:
		return "idle"
	case PeerConnecting:
		return "connecting"
	case PeerConnected:
		return "connected"
	case PeerLeaving:
		return "leaving"
	case PeerDown:
		return "down"
	}
	return fmt.Sprintf("state(%d)", uint8(s))
}

func stateOf(p session.Phase) PeerState {
	switch p {
	case session.PhaseDialing, session.PhaseHello:
		return PeerConnecting
	case session.PhaseUp:
		return PeerConnected
	case session.PhaseFinishing:
		return PeerLeaving
	case session.PhaseWaiting:
		return PeerDown
	}
	return PeerIdle
}

// Status returns the state of this remote and its peers. ctx limits the wait.
func (r *Remote) Status(ctx context.Context) (*Status, error) {
	if r.core == nil {
		return nil, fmt.Errorf("asking for the status: %w", ErrClosed)
	}
	res, err := live.Ask(ctx, r.system, r.manager, &GetStatus{})
	if err != nil {
		return nil, fmt.Errorf("asking for the status: %w", err)
	}
	status, ok := res.(*Status)
	if !ok {
		return nil, fmt.Errorf("asking for the status: unexpected answer %T", res)
	}
	return status, nil
}

func (m *manager) onGetStatus(ctx actor.Context) {
	status := &Status{Self: m.core.Self.Load(), HalfOpen: len(m.halfOpen), Accepted: m.accepted, BulkRate: m.core.bulkRate, DatagramIdle: m.core.datagramIdle}
	paths := m.paths()
	for _, p := range m.core.Peers.All() {
		if p.Alias.Load() == nil && !p.IsSelf.Load() {
			status.Peers = append(status.Peers, peerStatusOf(p, paths[p]))
		}
	}
	ctx.Respond(status)
}

// peerPath describes the open connections of a peer.
type peerPath struct {
	transport.PathStats
	tcpStreams int
	tcpError   string
}

// paths adds up the packets of each peer's connections. The round trip is that of the main connection, preferably of the one that this
// node dialed.
func (m *manager) paths() map[*delivery.Peer]peerPath {
	paths := make(map[*delivery.Peer]peerPath)
	for _, id := range m.connIDs() {
		c := m.conns[id]
		if c.peer == nil {
			continue
		}
		sum, path := paths[c.peer], transport.PathOf(c.conn)
		sum.PacketsSent += path.PacketsSent
		sum.PacketsLost += path.PacketsLost
		if c.conn.Kind() == transport.KindMain && (!c.accepted || sum.RTT == 0) {
			sum.RTT = path.RTT
		}
		if conn, ok := c.conn.(*quictransport.Connection); ok {
			streams, err := conn.TCPState()
			sum.tcpStreams += streams
			if err != nil {
				sum.tcpError = shorten.Text(err.Error())
			}
		}
		paths[c.peer] = sum
	}
	return paths
}

// peerStatusOf returns the status of a peer. open has the measurements of its open connections.
func peerStatusOf(p *delivery.Peer, open peerPath) PeerStatus {
	s := PeerStatus{
		Address: p.Address, Info: p.Session.Info.Load(), State: stateOf(session.Phase(p.Session.Phase.Load())), //nolint:gosec // stored from one
		Failures: int(p.Session.Failures.Load()), Reconnects: p.Session.Reconnects.Load(), RTT: open.RTT,
		PacketsSent: p.Session.PacketsSent.Load() + open.PacketsSent, PacketsLost: p.Session.PacketsLost.Load() + open.PacketsLost,
		TCPStreams: open.tcpStreams, TCPError: open.tcpError,
	}
	if reason := p.Session.LastError.Load(); reason != nil {
		s.LastError = *reason
	}
	s.WatchesOut, s.WatchesIn = p.WatchCounts()
	for class := range s.Classes {
		s.Classes[class] = classStatusOf(p.Stats(actors.Class(class))) //nolint:gosec // five of them
	}
	return s
}

func classStatusOf(stats delivery.Stats) ClassStatus {
	s := ClassStatus{
		SentMessages: stats.SentMessages, SentBytes: stats.SentBytes, ReceivedMessages: stats.ReceivedMessages, ReceivedBytes: stats.ReceivedBytes,
		QueuedBytes: stats.QueuedBytes, QueuedBytesMax: stats.QueuedBytesMax,
	}
	for why, n := range stats.Dropped {
		if n > 0 {
			if s.Dropped == nil {
				s.Dropped = make(map[string]uint64)
			}
			s.Dropped[delivery.DropReason(why).String()] = n //nolint:gosec // an index of drops
		}
	}
	return s
}
