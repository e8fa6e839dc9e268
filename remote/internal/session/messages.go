package session

import (
	"fmt"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/remote/internal/delivery"
	"github.com/hupe1980/rivven-cluster/remote/internal/wire"
	"github.com/hupe1980/rivven-cluster/remote/transport"
)

// Messages that the manager passes on from the transport. All messages of this file are local.
type (
	// Dialed and DialFailed end a dial. Its number is the one in Dialing.
	Dialed struct {
		Dial uint64
		Conn transport.Conn
	}
	DialFailed struct {
		Dial uint64
		Err  error
	}
	// ConnMessageReceived brings a connection message that is not decoded yet.
	ConnMessageReceived struct {
		Conn  transport.Conn
		Frame []byte
	}
	// StreamsDrained says that everything was read that the peer sent on a connection, after it ended all streams.
	StreamsDrained struct{ Conn transport.Conn }
	// Closed is the last message about a connection.
	Closed struct {
		Conn transport.Conn
		Err  error
	}
)

// Messages of the manager to a session.
type (
	// IncomingHello hands over an accepted connection with a valid Hello.
	IncomingHello struct {
		Conn   transport.Conn
		Info   *actors.PeerInfo
		Limits *wire.FrameLimits
	}
	// Resolve asks which node is at the session's address.
	Resolve struct {
		Address      string // the address as the asker wrote it
		ExpectedNode uint64 // the node that the asker expects; 0 means any
		Asker        *actor.PID
	}
	// Liveness says whether the membership considers the peer alive.
	Liveness struct {
		Node           uint64
		Alive          bool
		DeadGeneration uint64 // the generation that was declared dead, as in actors.PeerLiveness
	}
	// RetryNow ends a backoff.
	RetryNow struct{}
	// SelfChanged says that this node has joined a cluster or has raised its generation, so all connections need a new Hello.
	SelfChanged struct{}
	// BlockListGrown says that the peer may have been added to the block list.
	BlockListGrown struct{}
	// CheckRelease says that the verdict on the peer's release may have changed.
	CheckRelease struct{}
	// Drain asks for a graceful end. The session answers with DrainDone.
	Drain struct{}
)

// Messages of a session to the manager.
type (
	// Dialing says which session gets the result of a dial.
	Dialing struct {
		Dial uint64
		Peer *delivery.Peer
	}
	// Connected says that messages can be exchanged with the peer.
	Connected struct {
		Peer *delivery.Peer
		Info *actors.PeerInfo
	}
	// Disconnected says that a connected peer was lost.
	Disconnected struct {
		Peer   *delivery.Peer
		Info   *actors.PeerInfo
		Reason string
		Exited bool // as in actors.PeerDown
	}
	// Forget asks the manager to forget the peer and to stop the session.
	Forget struct{ Peer *delivery.Peer }
	// DrainDone says that all connections with the peer have ended.
	DrainDone struct{ Peer *delivery.Peer }
)

// AnswerResolve answers a Resolve. If another node is at the address than the asker expects, the answer is an error.
func AnswerResolve(ctx actor.Context, q *Resolve, info *actors.PeerInfo, err error) {
	if q.Asker == nil {
		return
	}
	if err == nil && q.ExpectedNode != 0 && info.NodeID != q.ExpectedNode {
		info, err = nil, fmt.Errorf("node %d is at %s, but node %d was expected", info.NodeID, q.Address, q.ExpectedNode)
	}
	ctx.Send(q.Asker, &actors.Resolved{Address: q.Address, Peer: info, Err: err})
}
