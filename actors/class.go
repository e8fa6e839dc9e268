package actors

import (
	"fmt"

	"github.com/asynkron/protoactor-go/actor"
)

// Class selects how a message travels to another node, so that one kind of traffic doesn't delay another. Between two actors, the messages of a
// class arrive in order and at most once, except those of Datagram, which may be reordered or duplicated. A message to an actor of the same node has no class.
type Class uint8

// The delivery classes.
const (
	// Default carries messages of applications, and protoactor's system messages such as Watch and Stop in order with them.
	Default Class = iota
	// Control carries small urgent messages: votes, heartbeats, responses, membership.
	Control
	// Append carries Raft entries.
	Append
	// Bulk carries snapshots and other large data in chunks, on a connection of its own.
	Bulk
	// Datagram carries probes and gossip of at most 1200 bytes, without retransmission.
	// Over IPv6, only 1195 bytes fit every path.
	Datagram
)

// Classes is the number of delivery classes.
const Classes = 5

func (c Class) String() string {
	switch c {
	case Default:
		return "default"
	case Control:
		return "control"
	case Append:
		return "append"
	case Bulk:
		return "bulk"
	case Datagram:
		return "datagram"
	}
	return fmt.Sprintf("class(%d)", uint8(c))
}

// ClassSender is implemented by the processes that stand for actors of other nodes. Their SendUserMessage uses the default class of the message's type.
type ClassSender interface {
	SendClass(class Class, pid *actor.PID, envelope *actor.MessageEnvelope)
}

// Sender is the part of a context that Send and Request use. actor.Context and *actor.RootContext implement it.
type Sender interface {
	ActorSystem() *actor.ActorSystem
	Self() *actor.PID
}

// Send sends msg to pid in a class, without a return address.
func Send(class Class, ctx Sender, pid *actor.PID, msg any) {
	SendEnvelope(class, ctx, pid, &actor.MessageEnvelope{Message: msg})
}

// Request sends msg to pid in a class. Answers go to the context's actor.
func Request(class Class, ctx Sender, pid *actor.PID, msg any) {
	SendEnvelope(class, ctx, pid, &actor.MessageEnvelope{Message: msg, Sender: ctx.Self()})
}

// SendEnvelope sends an envelope in a class. The caller sets its sender and headers.
func SendEnvelope(class Class, ctx Sender, pid *actor.PID, envelope *actor.MessageEnvelope) {
	process, _ := ctx.ActorSystem().ProcessRegistry.Get(pid)
	if remote, ok := process.(ClassSender); ok {
		remote.SendClass(class, pid, envelope)
		return
	}
	process.SendUserMessage(pid, envelope)
}
