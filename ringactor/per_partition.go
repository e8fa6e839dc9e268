package ringactor

import (
	"context"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/fronts/kindclient"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/keymap"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/ordinary"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/protocol"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
)

// PerPartition returns a kind with one actor for each of 1 to 1,024 partitions, spread evenly over the nodes that run the kind.
//
//	var feeds = ringactor.PerPartition("feed", 12, actor.PropsFromProducer(func() actor.Actor { return &feed{} }))
//
// Each actor is like a [Singleton]: it starts without a message, is never idle, and is restarted when it fails. [IdentityOf]
// tells it its partition and its fencing token. [Kind.PID] and [Request] reach the actor of a key's partition from any node,
// and with [PartitionKey] that of a numbered one. [SubscribeOwners] says which node runs which.
//
// When a partition moves as planned, the next actor starts after the old one has stopped, and gets the messages
// that this one hasn't begun. An actor whose node is paused or cut off can overlap with its successor, so give the token to all that it writes to.
//
// The number of partitions counts when the cluster creates the kind. Later only [Resize] changes it.
func PerPartition(name string, partitions uint32, props *actor.Props, options ...KindOption) Kind {
	k := Kind{Name: name, Type: metadata.KindPerPartition, Partitions: partitions, ReplicationFactor: 3}
	k.ordinary.Props = props
	return k.With(options...)
}

// PerPartitionFunc is [PerPartition] for a function that may block, as with [SingletonFunc]. It takes no messages.
func PerPartitionFunc(name string, partitions uint32, run func(ctx context.Context, n Node, id Identity) error, options ...KindOption) Kind {
	k := PerPartition(name, partitions, nil, options...)
	if run != nil {
		k.ordinary.Run = func(ctx context.Context, system *actor.ActorSystem, id ordinary.Identity) error {
			return run(ctx, nodeOf{system}, exportIdentity(id))
		}
	}
	return k
}

// Resizable says that the actors of a [PerPartition] or [Actors] kind store and fence by key, and never by the number of
// their partition. Only then can [Resize] give a key to another partition.
func Resizable() KindOption { return func(k *Kind) { k.ordinary.Resizable = true } }

// Resize changes the number of partitions of a [Resizable] kind, as does "kinds update --partitions". All actors of the
// kind stop as in a planned move, and their waiting messages go to the new actors of their keys. Every token afterwards
// is above every token before.
//
// It returns once the cluster has decided the change, and the new actors start within moments. While partitions of the
// kind are moving it waits, until ctx ends or for 30 seconds. It does nothing if the kind has that number already, so it
// is safe to repeat after [ErrUnknownOutcome]. Further errors: [ErrInvalid], [ErrNotFound], [ErrBusy], [ErrUnavailable].
func Resize(ctx context.Context, n Node, k Kind, partitions uint32) error {
	if _, isMember := backendOf(n).(member); !isMember {
		return protocol.Invalid("only a node can resize kind %q: use UpdateKind of package client", k.Name)
	}
	return kindclient.Resize(ctx, n.System(), k.Name, partitions)
}

// PartitionKey returns the key that stands for a numbered partition of a [PerPartition] kind, such as "$partition/3". Use it
// with [Kind.PID] or [Request]. A message to a partition that the kind doesn't have fails with [ErrInvalid].
func PartitionKey(partition uint32) string { return keymap.NumberedKey(partition) }

// Owns reports whether the messages to a key go to this actor of a [PerPartition] kind. It is false for other actors.
func (id Identity) Owns(key string) bool {
	return id.Partitions > 0 && keymap.PartitionOrNumberOf(key, id.Partitions) == id.Partition
}
