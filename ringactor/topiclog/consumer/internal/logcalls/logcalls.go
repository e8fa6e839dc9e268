// Package logcalls has the blocking calls about logs that consumers and queues share.
package logcalls

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/inspection"
	"github.com/hupe1980/rivven-cluster/actors/live"
	"github.com/hupe1980/rivven-cluster/internal/testhooks/boundary"
	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/topicview"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog"
)

// maxCalls limits the partitions that one ForEach asks at the same time.
const maxCalls = 256

// Refresh brings the node's view of a topic up to date.
func Refresh(ctx context.Context, system *actor.ActorSystem, name string) error {
	res, err := live.AskWithin(ctx, system, system.NewLocalPID(actors.NameRing), &topicview.Refresh{Topic: name}, 10*time.Second)
	if answer, ok := res.(*topicview.Refreshed); ok {
		err = answer.Err
	}
	if err == nil || errors.Is(err, ringactor.ErrNotFound) {
		return nil
	}
	return fmt.Errorf("%w: the metadata can't be read: %s", ringactor.ErrUnavailable, err.Error())
}

// Locate returns the cursor for a target. The zero target is the start.
func Locate(ctx context.Context, logs *topiclog.Client, topic string, partition uint32, to inspection.ResetConsumer) (topiclog.Cursor, error) {
	if to.Time != nil {
		at, err := logs.Seek(ctx, topic, partition, *to.Time)
		if err != nil {
			return at, err
		}
		return firstReadable(ctx, logs, topic, partition, at), nil
	}
	switch start, end, err := logs.Bounds(ctx, topic, partition); {
	case err != nil || to.End:
		return end, err
	case to.Offset == nil:
		return firstReadable(ctx, logs, topic, partition, start), nil
	case *to.Offset < start.Offset || *to.Offset > end.Offset:
		return start, fmt.Errorf("%w: the offset is %d, but %s/%d goes from %d to %d",
			ringactor.ErrInvalid, *to.Offset, topic, partition, start.Offset, end.Offset)
	default:
		return topiclog.Cursor{TopicID: end.TopicID, Offset: *to.Offset}, nil
	}
}

// firstReadable moves a cursor past the events whose loss was accepted. It leaves other errors to the worker, which reports them.
func firstReadable(ctx context.Context, logs *topiclog.Client, topic string, partition uint32, at topiclog.Cursor) topiclog.Cursor {
	for {
		_, err := logs.Fetch(ctx, topic, partition, at, 1, 0)
		lost, ok := errors.AsType[*topiclog.LostError](err)
		if !ok {
			return at
		}
		at = lost.Next
	}
}

// ForEach makes count calls concurrently, each with a timeout, and starts no more after the first error. An actor starts them,
// so that the test kit can schedule them. If ctx ends first, calls may still be running.
func ForEach(ctx context.Context, n ringactor.Node, count int, timeout time.Duration, call func(context.Context, int) error) error {
	system, caller := n.System(), boundary.CallerOf(ctx)
	var asker *actor.PID
	var failure error
	started, running := 0, 0
	pid := system.Root.Spawn(actor.PropsFromFunc(func(c actor.Context) {
		switch m := c.Message().(type) {
		case beginCalls:
			asker = c.Sender()
		case callEnded:
			running, failure = running-1, cmp.Or(failure, m.err)
		default:
			return
		}
		for ; started < count && running < maxCalls && failure == nil; started, running = started+1, running+1 {
			self, i := c.Self(), started
			actors.Go(c, timeout, func(ctx context.Context) {
				system.Root.Send(self, callEnded{call(boundary.WithCaller(ctx, caller), i)})
			})
		}
		if running == 0 {
			c.Send(asker, callEnded{failure})
		}
	}))
	defer system.Root.Stop(pid)
	res, err := live.Ask(ctx, system, pid, beginCalls{})
	if ended, ok := res.(callEnded); ok {
		return ended.err
	}
	return fmt.Errorf("%w: not all partitions have answered: %w", ringactor.ErrUnavailable, err)
}

type (
	beginCalls struct{}
	callEnded  struct{ err error }
)

// IgnoreDeadLetterLogging keeps the calls that their caller has given up out of protoactor's log.
func (callEnded) IgnoreDeadLetterLogging() {}
