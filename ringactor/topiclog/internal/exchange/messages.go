package exchange

import (
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/internal/buffers"
	"github.com/hupe1980/rivven-cluster/ringactor/topic"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/internal/logpb"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/internal/schedule"
)

// Lane is one of the ways to another node. Within a lane, a replica's notes of [Send] arrive in order.
type Lane = schedule.Lane

// The lanes. Live also carries all small notes.
const (
	Live  = schedule.Live
	Bulk  = schedule.Bulk
	calls = schedule.Calls
	lanes = schedule.Lanes
)

// Peer is another node.
type Peer struct {
	Node    uint64
	Address string
}

// Port stands for one actor of a replica. Each local message names it, because the actor's successor has the same PID.
type Port struct {
	PID *actor.PID
	Key topic.Key

	// shares belongs to the exchange.
	shares []*share
}

// IsFor reports whether a message names a port.
func (p *Port) IsFor(own *Port) bool { return p == own }

// IgnoreDeadLetterLogging keeps the messages for an actor that has stopped out of protoactor's log.
func (*Port) IgnoreDeadLetterLogging() {}

// Attach is a replica's first message to the exchange.
type Attach struct {
	*Port
	Node uint64 // its own
}

// Detach is a replica's last message. It gives back all that the replica holds.
type Detach struct{ *Port }

// Tell sends a small note that states all that the peer should know. It replaces an earlier one that hasn't left yet.
type Tell struct {
	*Port
	To   Peer
	Note *logpb.Note
	// Released saves a follower a separate [Released] for the batches that its report covers.
	Released Held
}

// Held counts the bytes of received batches, for each lane.
type Held [lanes]int

// Send sends a note with batches, and gives back the bytes of a [Granted]. It may do only one of the two.
type Send struct {
	*Port
	To      Peer
	Lane    Lane
	Note    *Delivery
	Granted int
}

// Withdraw drops a replica's notes that still wait in the lane [Bulk].
type Withdraw struct {
	*Port
	To Peer
}

// Want asks for a [Granted], in place of any earlier Want for the same peer.
type Want struct {
	*Port
	To   Peer
	Lane Lane
	// Urgent means that the partition takes no writes until the peer has caught up.
	Urgent bool
	// Gap is the number of events that the peer lacks.
	Gap uint64
}

// Granted lets a replica read about so many bytes for a peer. It must answer with a [Send].
type Granted struct {
	*Port
	To    Peer
	Lane  Lane
	Bytes int
}

// Received gives a replica a note, and the memory of its batches. Unless Held is 0, the replica must answer with a
// [Released].
type Received struct {
	*Port
	From Peer
	Lane Lane
	Note *logpb.Note
	Held int
}

// Released says that the batches of some received notes are stored or discarded, so the peer may send more.
type Released struct {
	*Port
	From Peer
	Held Held
}

// Lost tells a replica that a note to a node may not have arrived. If Node is 0, the exchange has restarted, and
// has forgotten all notes and all requests for grants.
type Lost struct {
	*Port
	Node uint64
}

// Await passes a request on to another node's exchange, whose answer may then come on the lane for calls. The sender
// gets the answer, and must send a [Forget] in any case.
type Await struct {
	To      *actor.PID
	Request *logpb.Request
}

// Forget ends the [Await] for the request with a ticket. Unless CancelAt is nil, that exchange stops working on the request.
type Forget struct {
	Request  *logpb.Request
	CancelAt *actor.PID
}

// IgnoreDeadLetterLogging keeps protoactor quiet while the node stops.
func (*Await) IgnoreDeadLetterLogging() {}

// IgnoreDeadLetterLogging keeps protoactor quiet while the node stops.
func (*Forget) IgnoreDeadLetterLogging() {}

// Caller is the sender of a request.
type Caller struct {
	PID *actor.PID
	// Node is 0 unless the answer may be paced.
	Node, Ticket uint64
	// Deadline is when it stops waiting, on this node's Env.Boot.
	Deadline time.Duration
}

// Reply sends an answer to callers on one node, when it is its turn on the link.
type Reply struct {
	*Port
	To     []Caller
	Answer *logpb.Answer
	// Fresh means that the callers are at the end of the log, and so count as live traffic.
	Fresh bool
	// Memory has the buffers of the answer that nothing else uses.
	Memory buffers.Set
}
