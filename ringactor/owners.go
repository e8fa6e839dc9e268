package ringactor

import (
	"fmt"
	"slices"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/internal/messages/nodeview"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/keymap"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
)

// ownersInterval is the least time between two [Owners] for one subscriber, so that a failover of many partitions
// doesn't fill its mailbox.
const ownersInterval = 100 * time.Millisecond

// Owner says where the actor of a partition was started last. It is the zero value until the first actor has started, and
// while that node is dead or has left.
type Owner struct {
	NodeID uint64
	// Address is the node's main address.
	Address string
	// Token is the actor's fencing token, which rises with each new actor.
	Token uint64
}

// Owners is the message that an actor receives after [SubscribeOwners].
type Owners struct {
	Kind string
	// Partitions is indexed by the partition. It is empty while the kind doesn't exist.
	Partitions []Owner
}

// Of returns the owner of a key's partition.
func (o *Owners) Of(key string) Owner {
	count := uint32(len(o.Partitions)) //nolint:gosec // at most metadata.MaxKindPartitions
	if partition := keymap.PartitionOrNumberOf(key, count); partition < count {
		return o.Partitions[partition]
	}
	return Owner{}
}

// IgnoreDeadLetterLogging keeps the message out of protoactor's log if the subscriber has stopped.
func (*Owners) IgnoreDeadLetterLogging() {}

// SubscribeOwners tells the calling actor which nodes run the actors of a [PerPartition] kind. It receives *[Owners] once its
// node knows the cluster, and again after changes, at most ten times a second. They come from this node's copy of the
// metadata, which stands still while the node is cut off. You don't need them to send messages.
//
// The subscription outlasts restarts of the node. It is a child of the actor, so it ends when you stop the returned PID, or when
// the actor stops or restarts. Errors: [ErrInvalid] for another sort of kind, [ErrUnavailable] if no node was started yet.
func SubscribeOwners(ctx actor.Context, k Kind) (*actor.PID, error) {
	if k.Type != metadata.KindPerPartition {
		return nil, fmt.Errorf("%w: kind %q has no owners: make it with PerPartition", ErrInvalid, k.Name)
	}
	if _, ok := actors.From(ctx.ActorSystem()); !ok {
		return nil, fmt.Errorf("%w: no node was started on this actor system", ErrUnavailable)
	}
	return ctx.Spawn(actor.PropsFromProducer(func() actor.Actor { return &ownersSubscription{kind: k.Name} }, actors.Gated())), nil
}

// ownersSubscription asks its node's partition manager for each next state of the kinds, and tells its parent if that has
// other owners. It has one question open, or one timer running.
type ownersSubscription struct {
	kind  string
	seen  *metadata.State // nil until the first answer
	told  []Owner
	alarm actors.Alarm
}

type ownersDue struct{}

func (*ownersDue) IgnoreDeadLetterLogging() {}

func (s *ownersSubscription) Receive(ctx actor.Context) {
	switch ctx.Message().(type) {
	case *actor.Started, *ownersDue:
		s.alarm.Stop()
		s.ask(ctx)
	case *actor.Stopping:
		s.alarm.Stop()
	}
}

func (s *ownersSubscription) ask(ctx actor.Context) {
	manager, question := ctx.ActorSystem().NewLocalPID(actors.NameRing), &nodeview.AwaitKinds[metadata.State]{Seen: s.seen}
	actors.Ask(ctx, manager, question, nodeview.MaxTopicsWait+time.Second, func(res any, _ error) {
		if answer, ok := res.(*nodeview.TopicsAnswer[metadata.State]); ok && answer.State != nil {
			if owners := ownersOf(*answer.State, s.kind); s.seen == nil || !slices.Equal(owners, s.told) {
				s.told = owners
				ctx.Send(ctx.Parent(), &Owners{Kind: s.kind, Partitions: slices.Clone(owners)})
			}
			s.seen = answer.State
		}
		s.alarm.Set(ctx, actors.EnvOf(ctx).Boot()+ownersInterval, &ownersDue{})
	})
}

func ownersOf(state metadata.State, kind string) []Owner {
	owners := make([]Owner, state.Kind(kind).GetPartitions())
	for p := range state.KindPartitionsOf(kind) {
		if n := state.Node(p.GetOwner()); n.GetState() == metadata.NodeAlive {
			owners[p.GetPartition()] = Owner{NodeID: n.GetNodeId(), Address: n.GetAddress(), Token: p.GetOwnerToken()}
		}
	}
	return owners
}
