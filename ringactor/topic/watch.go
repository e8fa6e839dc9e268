package topic

import (
	"cmp"
	"context"
	"errors"
	"iter"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/internal/messages/nodeview"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
)

// awaitTimeout passes only if the partition manager has stopped or restarted.
const awaitTimeout = nodeview.MaxTopicsWait + time.Second

// Watch yields all topics that match a pattern, sorted by name: first as they are, and again whenever one is
// created, changed or deleted. The pattern is a name in which "*" stands for any text.
//
// Nothing queues up for a slow reader, which skips to the latest assignments. They come from this node's copy of
// the metadata, which stands still while the node is cut off; they come once more then, with [Description.MayBeStale].
// Don't change them, because the next list shares all that has stayed the same. Each list still has its own copy of
// the slice of a changed topic's partitions, so use [Client.WatchDeltas] for large topics.
//
// The sequence ends with an error: that of ctx, [partition.ErrUnavailable] after the node has stopped, or
// [partition.ErrBusy] if the node already has 4,096 watchers.
func (c *Client) Watch(ctx context.Context, pattern string) iter.Seq2[[]Description, error] {
	return func(yield func([]Description, error) bool) {
		var topics []Description
		for deltas, err := range c.WatchDeltas(ctx, pattern) {
			if err != nil {
				yield(nil, err)
				return
			}
			if topics = applied(topics, deltas); !yield(topics, nil) {
				return
			}
		}
	}
}

// WatchDeltas is like [Client.Watch], but yields only what has changed since its last list, at a cost that doesn't
// depend on the size of a topic. The first list has all matching topics with all their partitions, and may be empty.
//
// A list has the deleted topics first, because a new topic may have the name of a deleted one. Otherwise it is sorted
// by name. A slow reader misses nothing: it gets one list that leads to the latest assignments. You may keep and
// change the lists.
func (c *Client) WatchDeltas(ctx context.Context, pattern string) iter.Seq2[[]Delta, error] {
	return func(yield func([]Delta, error) bool) {
		w, err := newWatch(pattern)
		for err == nil {
			var deltas []Delta
			var changed bool
			if deltas, changed, err = c.await(ctx, w); changed && !yield(deltas, nil) {
				return
			}
		}
		yield(nil, err)
	}
}

func (c *Client) await(ctx context.Context, w *watch) (deltas []Delta, changed bool, err error) {
	var failure error
	err = c.retry(ctx, func(time.Duration) error {
		a, err := ask[*nodeview.TopicsAnswer[metadata.State]](ctx, c, w.request(), awaitTimeout)
		switch {
		case err == nil:
			deltas, changed = w.advance(a)
			failure = a.Err
		case w.seen == nil: // the node may still be starting
			return err
		default:
			failure = err
		}
		return nil
	})
	switch err = cmp.Or(err, failure); {
	case ctx.Err() != nil:
		return nil, false, ctx.Err()
	case errors.Is(err, partition.ErrUnknownOutcome):
		return nil, false, nil
	}
	return deltas, changed, err
}

// Assignments is the message that an actor receives after [Subscribe].
type Assignments struct {
	// Topics is what [Client.Watch] would yield.
	Topics []Description

	subscription *actor.PID
}

// Next asks for the next message, which comes as soon as the topics differ from these. So a busy actor
// has at most one in its mailbox.
func (a *Assignments) Next(ctx actor.Context) { ctx.Send(a.subscription, &nextAssignments{}) }

// Subscribe is [Client.Watch] for actors. The calling actor receives *[Assignments] with the present topics, and
// another after each call of [Assignments.Next]. The subscription is a child of the actor, so it ends when you
// stop the returned PID, or when the actor stops or restarts. At the node's limit of watchers it polls.
func Subscribe(ctx actor.Context, pattern string) (*actor.PID, error) {
	var topics []Description
	return subscribe(ctx, pattern, func(ctx actor.Context, deltas []Delta) {
		topics = applied(topics, deltas)
		ctx.Send(ctx.Parent(), &Assignments{Topics: topics, subscription: ctx.Self()})
	})
}

// Deltas is the message that an actor receives after [SubscribeDeltas].
type Deltas struct {
	// Topics is what [Client.WatchDeltas] would yield.
	Topics []Delta

	subscription *actor.PID
}

// Next is like [Assignments.Next].
func (d *Deltas) Next(ctx actor.Context) { ctx.Send(d.subscription, &nextAssignments{}) }

// SubscribeDeltas is [Client.WatchDeltas] for actors. It works like [Subscribe], but the actor receives *[Deltas].
func SubscribeDeltas(ctx actor.Context, pattern string) (*actor.PID, error) {
	return subscribe(ctx, pattern, func(ctx actor.Context, deltas []Delta) {
		ctx.Send(ctx.Parent(), &Deltas{Topics: deltas, subscription: ctx.Self()})
	})
}

// subscribe starts a subscription, in which tell runs.
func subscribe(ctx actor.Context, pattern string, tell func(actor.Context, []Delta)) (*actor.PID, error) {
	if _, ok := actors.From(ctx.ActorSystem()); !ok {
		return nil, errNoNode
	}
	w, err := newWatch(pattern)
	if err != nil {
		return nil, err
	}
	return ctx.Spawn(actor.PropsFromProducer(func() actor.Actor { return &subscription{watch: w, tell: tell} })), nil
}

type nextAssignments struct{}

type subscription struct {
	*watch
	tell            func(actor.Context, []Delta)
	asking, stopped bool
}

func (s *subscription) Receive(ctx actor.Context) {
	switch ctx.Message().(type) {
	case *actor.Started, *nextAssignments:
		s.ask(ctx)
	case *actor.Stopping:
		s.stopped = true
	}
}

func (s *subscription) ask(ctx actor.Context) {
	if s.asking {
		return
	}
	s.asking = true
	actors.Ask(ctx, ctx.ActorSystem().NewLocalPID(actors.NameRing), s.request(), awaitTimeout, func(res any, _ error) {
		s.asking = false
		switch a, ok := res.(*nodeview.TopicsAnswer[metadata.State]); {
		case s.stopped:
		case !ok || a.Err != nil:
			actors.EnvOf(ctx).After(5*retryPause, ctx.Self(), &nextAssignments{})
		default:
			if deltas, changed := s.advance(a); changed {
				s.tell(ctx, deltas)
			} else {
				s.ask(ctx)
			}
		}
	})
}
