package client

import "context"

// Peers returns the connections of the node that answers.
func (c *Client) Peers(ctx context.Context) (*Peers, error) {
	return Invoke(ctx, c, Operations.ListPeers(), nil, nil)
}

// Peers is the state of one node's connections to the others.
type Peers struct {
	Self        uint64 `json:"self" openapi:"NodeID"` // id of the node that answered
	Connections int    `json:"connections"`           // accepted connections
	HalfOpen    int    `json:"half_open"`             // accepted connections whose peer has not identified itself yet
	Peers       []Peer `json:"peers"`                 // by address
}

// Peer is one of these nodes. Counters start with the process of the node that answers.
type Peer struct {
	ID          uint64               `json:"id"` // 0 if it never answered
	Name        string               `json:"name"`
	Address     string               `json:"address"`
	Generation  uint64               `json:"generation"` // of the peer's process
	State       PeerState            `json:"state"`
	Failures    int                  `json:"failures"`   // failed attempts since the last connection
	LastError   string               `json:"last_error"` // of the last failed attempt or lost session
	Reconnects  uint64               `json:"reconnects"`
	RTTMicros   int64                `json:"rtt_us"` // smoothed; 0 without a connection
	PacketsSent uint64               `json:"packets_sent"`
	PacketsLost uint64               `json:"packets_lost"`
	WatchesOut  int                  `json:"watches_out"` // actors of the peer that this node watches
	WatchesIn   int                  `json:"watches_in"`  // actors of this node that the peer watches
	Classes     map[string]PeerClass `json:"classes"`     // by delivery class: default, control, append, bulk, datagram

	// TCPStreams is how many of the classes default, append and bulk the node sends to the peer over TCP.
	TCPStreams int `json:"tcp_streams,omitempty"`
	// TCPError says why one of them uses QUIC although the node has remote.tcp set.
	TCPError string `json:"tcp_error,omitempty"`
}

// PeerClass contains the traffic of one delivery class.
type PeerClass struct {
	SentMessages     uint64            `json:"sent_messages"`
	SentBytes        uint64            `json:"sent_bytes"`
	ReceivedMessages uint64            `json:"received_messages"`
	ReceivedBytes    uint64            `json:"received_bytes"`
	QueuedBytes      int               `json:"queued_bytes"`
	QueuedBytesMax   int               `json:"queued_bytes_max"`
	Dropped          map[string]uint64 `json:"dropped"` // messages by reason
}

// PeerState is the state of the node's own connection to a peer.
type PeerState string

// The states of a peer.
const (
	PeerIdle       PeerState = "idle"
	PeerConnecting PeerState = "connecting"
	PeerConnected  PeerState = "connected"
	PeerLeaving    PeerState = "leaving"
	PeerDown       PeerState = "down"
)
