package pubsub

import (
	"fmt"
	"sync/atomic"
	"unicode/utf8"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/asynkron/protoactor-go/extensions"
	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/protocol"
)

const (
	maxSubjectBytes = 256
	maxMessageBytes = 1 << 20
	// maxSubscriptions bounds the pairs of actor and subject on one node.
	maxSubscriptions = 100_000
	// maxQueuedBytes bounds each queue of published messages: the one to this node's broker, and the one to each peer.
	maxQueuedBytes = 16 << 20
	// publicationOverhead is the bytes that a queued message counts in addition to its subject and its encoding.
	publicationOverhead = 128

	// subjectHeader is the header in which a subscriber finds the subject.
	subjectHeader = "rivven-subject"
)

// Bus holds a node's publish/subscribe state, so that subscriptions survive a restart of the broker actor.
type Bus struct {
	queued atomic.Int64 // the bytes that were published, and wait for the broker
	broker *broker      // nil until Props is first called
}

var extensionID = extensions.NextExtensionID()

// busSlot is the actor system extension that holds the [Bus]. It is atomic, because a node that restarts replaces the
// bus while the app may be publishing.
type busSlot struct{ atomic.Pointer[Bus] }

func (*busSlot) ExtensionID() extensions.ExtensionID { return extensionID }

func busOf(as *actor.ActorSystem) (*Bus, bool) {
	if slot, ok := as.Extensions.Get(extensionID).(*busSlot); ok {
		return slot.Load(), true
	}
	return nil, false
}

// Register gives an actor system a new bus, and reports whether it had none before. Call it before the router starts.
func Register(as *actor.ActorSystem) (first bool) {
	if slot, ok := as.Extensions.Get(extensionID).(*busSlot); ok {
		slot.Store(&Bus{})
		return false
	}
	slot := &busSlot{}
	slot.Store(&Bus{})
	as.Extensions.Register(slot)
	return true
}

// Props returns the props of the node's broker actor, or nil if [Register] wasn't called. Only the router may call it.
func Props(as *actor.ActorSystem, node, generation uint64) *actor.Props {
	bus, ok := busOf(as)
	if !ok {
		return nil
	}
	if bus.broker == nil {
		bus.broker = newBroker(bus, node, generation)
	}
	return actor.PropsFromProducer(func() actor.Actor { return bus.broker })
}

// WireTypes returns the messages for the broker that a router accepts from other nodes.
func WireTypes() []proto.Message { return []proto.Message{&Interest{}, &Known{}, &Publications{}} }

// Command asks the broker to publish, subscribe or unsubscribe. The router passes it on. Local message.
type Command struct {
	publication *Publication // nil to subscribe or unsubscribe

	subject      string
	subscriber   *actor.PID
	process      actor.Process // nil to unsubscribe
	mailbox      actor.Mailbox
	confirmation any
}

// IgnoreDeadLetterLogging keeps the application's data out of protoactor's log.
func (*Command) IgnoreDeadLetterLogging() {}

// IgnoreDeadLetterLogging keeps the application's data out of protoactor's log.
func (*Publications) IgnoreDeadLetterLogging() {}

// Subscribe subscribes the calling actor to a subject. The actor receives confirmation once the other nodes know of the
// subscription, or after confirmWithin.
func Subscribe(ctx actor.Context, subject string, confirmation any) error {
	process, _ := ctx.ActorSystem().ProcessRegistry.GetLocal(ctx.Self().GetId())
	if _, runs := process.(*actor.ActorProcess); !runs {
		return failed(partition.CodeInvalid, "an actor that has stopped can't subscribe").AsError()
	}
	return send(ctx.ActorSystem(), &Command{subject: subject, subscriber: ctx.Self(), process: process, confirmation: confirmation, mailbox: actors.MailboxOf(ctx)})
}

// Unsubscribe ends the calling actor's subscription to a subject.
func Unsubscribe(ctx actor.Context, subject string) {
	_ = send(ctx.ActorSystem(), &Command{subject: subject, subscriber: ctx.Self()}) // if this fails, there is no subscription
}

// Publish hands a message to the broker.
func Publish(as *actor.ActorSystem, subject string, message proto.Message) error {
	packed, err := protocol.Pack(message)
	switch {
	case message == nil:
		return failed(partition.CodeInvalid, "the message to subject %.64q is nil", subject).AsError()
	case err != nil:
		return failed(partition.CodeInvalid, "can't encode %T for subject %.64q: %v", message, subject, err).AsError()
	case len(packed.GetValue()) > maxMessageBytes:
		return failed(partition.CodeTooLarge, "%T for subject %.64q has %d bytes: want at most %d", message, subject, len(packed.GetValue()), maxMessageBytes).AsError()
	}
	return send(as, &Command{subject: subject, publication: &Publication{Subject: subject, Message: packed}})
}

// SubjectOf returns the subject of the message that an actor handles, or "".
func SubjectOf(ctx actor.Context) string {
	if header := ctx.MessageHeader(); header != nil {
		return header.Get(subjectHeader)
	}
	return ""
}

func send(as *actor.ActorSystem, c *Command) error {
	if c.subject == "" || len(c.subject) > maxSubjectBytes || !utf8.ValidString(c.subject) {
		return failed(partition.CodeInvalid, "the subject %.64q has %d bytes: want 1 to %d bytes of UTF-8", c.subject, len(c.subject), maxSubjectBytes).AsError()
	}
	bus, registered := busOf(as)
	router, runs := as.ProcessRegistry.GetLocal(actors.NameRouter)
	if !registered || !runs {
		return failed(partition.CodeUnavailable, "subject %q can't be used: this node runs no router, or is stopping", c.subject).AsError()
	}
	if c.publication != nil {
		if size := int64(c.publication.bytes()); bus.queued.Add(size) > maxQueuedBytes {
			bus.queued.Add(-size)
			actors.Of(as.Root).Metrics().Counter("rivven_pubsub_refused_total", "Messages that were not published because too many wait on this node.").Add(1)
			return failed(partition.CodeBusy, "%d MiB of published messages wait, the one to %q had no effect: try again later", maxQueuedBytes>>20, c.subject).AsError()
		}
	}
	router.SendUserMessage(as.NewLocalPID(actors.NameRouter), c)
	return nil
}

func (x *Publication) bytes() int {
	return len(x.GetSubject()) + len(x.GetMessage().GetValue()) + publicationOverhead
}

func failed(code partition.Code, format string, args ...any) *partition.Failed {
	return &partition.Failed{Code: code, Message: fmt.Sprintf(format, args...)}
}
