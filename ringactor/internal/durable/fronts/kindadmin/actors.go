package kindadmin

import (
	"cmp"
	"context"

	"github.com/asynkron/protoactor-go/actor"
	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/actors/inspection"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/fronts/kindclient"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/protocol"
)

// Actors is a handle through which operators look at a kind of ordinary actors. Nothing that it asks starts an actor.
type Actors struct{ kind Kind }

// OpenActors returns a handle for the kind of ordinary actors with the given name.
func OpenActors(ctx context.Context, as *actor.ActorSystem, name string) (Actors, error) {
	k, err := kindclient.OpenOrdinary(ctx, as, name)
	return Actors{Kind{k}}, err
}

// Stats returns the figures of the partitions that answer.
func (a Actors) Stats(ctx context.Context) (*inspection.ActorStats, error) {
	all, unanswered, err := gather[*protocol.ActorStats](ctx, &a.kind, &protocol.GetActorStats{})
	if err != nil {
		return nil, err
	}
	out := &inspection.ActorStats{Unanswered: unanswered}
	for i, index := range a.kind.reach.All() {
		p := all[i]
		if p == nil {
			continue
		}
		out.Partitions = append(out.Partitions, inspection.ActorPartition{
			Partition:         index,
			Node:              p.GetNode(),
			Keys:              p.GetKeys(),
			MessagesPerSecond: perSecond(p.GetMessages(), p),
			Waiting:           p.GetWaiting(),
			LongestMailbox:    p.GetLongestMailbox(),
			Restarts:          p.GetRestarts(),
			DeadLetters:       p.GetDeadLetters(),
			Moves:             p.GetMoves(),
		})
	}
	return out, nil
}

// Keys returns in order the next keys that have an actor or waiting messages.
func (a Actors) Keys(ctx context.Context, prefix, after string, limit uint32) (*inspection.ActiveKeys, error) {
	if err := cmp.Or(checkText("prefix", prefix), checkText("after", after)); err != nil {
		return nil, err
	}
	limit = pageLimit(limit)
	lists, err := readAll[*protocol.ActorList](ctx, &a.kind, func(partitions int) proto.Message {
		return &protocol.ListActors{Prefix: prefix, After: after, Limit: shareOf(limit, partitions)}
	})
	if err != nil {
		return nil, err
	}
	return activeKeysOf(lists, limit), nil
}

// Key returns a list with the actor that gets the messages to a key, or an empty one if that isn't active.
func (a Actors) Key(ctx context.Context, key string) (*inspection.ActiveKeys, error) {
	if err := checkText("key", key); err != nil {
		return nil, err
	}
	list, err := kindclient.Retry(ctx, &a.kind.reach, func() (*protocol.ActorList, error) {
		return kindclient.ReadOwner[*protocol.ActorList](ctx, a.kind.reach, key, &protocol.ListActors{Key: key})
	})
	if err != nil {
		return nil, err
	}
	return activeKeysOf([]*protocol.ActorList{list}, 1), nil
}

func activeKeysOf(lists []*protocol.ActorList, limit uint32) *inspection.ActiveKeys {
	views, more := merge(lists, (*protocol.ActorList).GetActors, limit)
	keys := listOf(views, func(v *protocol.ActorView) inspection.ActiveKey {
		return inspection.ActiveKey{
			Key: v.GetKey(), Partition: v.GetPartition(), Node: v.GetNode(),
			Runs: v.GetRuns(), AgeMs: v.GetAgeMs(), IdleMs: v.GetIdleMs(), Waiting: v.GetWaiting(),
		}
	})
	return &inspection.ActiveKeys{Keys: keys, More: more}
}
