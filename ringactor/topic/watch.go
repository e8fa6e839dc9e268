package topic

import (
	"cmp"
	"context"
	"errors"
	"iter"
	"reflect"
	"slices"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/internal/topicapi"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
)

// awaitTimeout passes only if the partition manager has stopped or restarted.
const awaitTimeout = topicapi.MaxWait + time.Second

// Watch yields all topics that match a pattern, sorted by name: first as they are, and again whenever one is
// created, changed or deleted. The pattern is a name in which "*" stands for any text.
//
// Nothing queues up for a slow reader, which skips to the latest assignments. They come from this node's copy of
// the metadata, which stands still while the node is cut off; they come once more then, with [Description.MayBeStale].
// Don't change them, because the next list is compared with them.
//
// The sequence ends with an error: that of ctx, [partition.ErrUnavailable] after the node has stopped, or
// [partition.ErrBusy] if the node already has 4,096 watchers.
func (c *Client) Watch(ctx context.Context, pattern string) iter.Seq2[[]Description, error] {
	return func(yield func([]Description, error) bool) {
		w, err := newWatch(pattern)
		for err == nil {
			var changed bool
			if changed, err = c.await(ctx, w); changed && !yield(w.topics, nil) {
				return
			}
		}
		yield(nil, err)
	}
}

func (c *Client) await(ctx context.Context, w *watch) (changed bool, err error) {
	var failure error
	err = c.retry(ctx, func(time.Duration) error {
		a, err := ask[*topicapi.Answer[metadata.State]](ctx, c, &topicapi.Await[metadata.State]{Seen: w.seen, MayBeStale: w.mayBeStale}, awaitTimeout)
		switch {
		case err == nil:
			changed, failure = w.advance(a), a.Err
		case w.seen == nil: // the node may still be starting
			return err
		default:
			failure = err
		}
		return nil
	})
	switch err = cmp.Or(err, failure); {
	case ctx.Err() != nil:
		return false, ctx.Err()
	case errors.Is(err, partition.ErrUnknownOutcome):
		return false, nil
	}
	return changed, err
}

// watch remembers what a watcher was told last.
type watch struct {
	pattern string
	seen    *metadata.State
	topics  []Description

	mayBeStale bool
}

func newWatch(pattern string) (*watch, error) {
	if err := metadata.ValidTopicPattern(pattern); err != nil {
		return nil, invalid("%.50q is not a pattern of topics: %v", pattern, err)
	}
	return &watch{pattern: pattern}, nil
}

// advance moves on to the state of an answer, and reports whether the watcher must be told.
func (w *watch) advance(a *topicapi.Answer[metadata.State]) bool {
	if a.Err != nil || a.State == nil || w.seen != nil && a.State.SameTopics(*w.seen) && a.MayBeStale == w.mayBeStale {
		return false
	}
	var topics []Description
	for t := range a.State.Topics() {
		if metadata.MatchTopic(w.pattern, t.Name) {
			topics = append(topics, describe(a, &metadata.TopicView{Topic: t, Partitions: slices.Collect(a.State.PartitionsOf(t.Name))}))
		}
	}
	changed := w.seen == nil || !reflect.DeepEqual(topics, w.topics)
	w.seen, w.topics, w.mayBeStale = a.State, topics, a.MayBeStale
	return changed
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
	if _, ok := actors.From(ctx.ActorSystem()); !ok {
		return nil, errNoNode
	}
	w, err := newWatch(pattern)
	if err != nil {
		return nil, err
	}
	return ctx.Spawn(actor.PropsFromProducer(func() actor.Actor { return &subscription{watch: w} })), nil
}

type nextAssignments struct{}

type subscription struct {
	*watch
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
	actors.Ask(ctx, ctx.ActorSystem().NewLocalPID(actors.NameRing), &topicapi.Await[metadata.State]{Seen: s.seen, MayBeStale: s.mayBeStale}, awaitTimeout, func(res any, _ error) {
		s.asking = false
		switch a, ok := res.(*topicapi.Answer[metadata.State]); {
		case s.stopped:
		case !ok || a.Err != nil:
			actors.EnvOf(ctx).After(5*retryPause, ctx.Self(), &nextAssignments{})
		case s.advance(a):
			ctx.Send(ctx.Parent(), &Assignments{Topics: s.topics, subscription: ctx.Self()})
		default:
			s.ask(ctx)
		}
	})
}
