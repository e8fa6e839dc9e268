package ringactor

import (
	"github.com/asynkron/protoactor-go/actor"
	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/ringactor/internal/ordinary/pubsub"
)

// Publish sends a message to all actors in the cluster that have subscribed to a subject. It doesn't
// block, so actors may call it, with ctx.ActorSystem(). Nothing is stored: for events that must
// arrive, see [Watch].
//
// A subscriber gets a message at most once, and those of one publisher in their order. Each node
// with subscribers is sent one copy. A message is lost if a connection breaks, if 16 MiB wait for a
// node, or if a subscriber's mailbox has 10,000 messages or 64 MiB. It is then a [DeadLetter].
//
// A subject has 1 to 256 bytes of UTF-8, and no wildcards. Errors: [ErrInvalid], [ErrTooLarge] above
// 1 MiB, [ErrBusy] while 16 MiB wait on this node, and [ErrUnavailable] if the node doesn't run.
func Publish(system *actor.ActorSystem, subject string, message proto.Message) error {
	return pubsub.Publish(system, subject, message)
}

// Subscribe lets the actor of ctx receive what is published to a subject, until it stops or calls
// [Unsubscribe]. The subscribers of a node share each message, and must not change it. A second
// subscription to a subject is the same as one.
//
// The actor receives a *[Subscribed], or a *[Failed] if its node has 100,000 subscriptions. Errors:
// [ErrInvalid] and [ErrUnavailable], as for [Publish].
func Subscribe(ctx actor.Context, subject string) error {
	return pubsub.Subscribe(ctx, subject, &Subscribed{Subject: subject})
}

// Unsubscribe ends a subscription. Messages that are on their way may still arrive.
func Unsubscribe(ctx actor.Context, subject string) { pubsub.Unsubscribe(ctx, subject) }

// Subscribed tells an actor that all members know its subscription to Subject, so it gets what they
// publish from now on. It comes after two seconds if some don't answer; those learn it later.
type Subscribed struct{ Subject string }

// IgnoreDeadLetterLogging keeps the message out of protoactor's log if the subscriber has stopped.
func (*Subscribed) IgnoreDeadLetterLogging() {}

// SubjectOf returns the subject of the message that an actor handles, or "" if it wasn't published.
func SubjectOf(ctx actor.Context) string { return pubsub.SubjectOf(ctx) }
