package eventlog

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/live"
	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/ringactor/topic"
)

// MaxAppend limits the bytes of one call of [Produce]. Each event counts up to four bytes more than its length.
const MaxAppend = 1 << 20

const (
	requestTimeout = 10 * time.Second
	leaderCheck    = 100 * time.Millisecond
)

// Produce appends events to a partition, all or none, and returns the offset of the first. It makes one attempt
// of at most ten seconds. After ringactor.ErrUnknownOutcome the events may be stored, now or later. Any
// other error means that they aren't, and ErrNoLeader, ErrUnavailable and ErrBusy are worth another attempt.
func Produce(ctx context.Context, n *node.Node, key topic.Key, events ...[]byte) (offset uint64, err error) {
	return ProduceOnce(ctx, n, key, nil, events...)
}

// ProduceOnce is [Produce] for a batch that may be repeated, through any node. If the partition already has a batch with
// this origin, it stores nothing and returns the offset of that batch. An error speaks only of its own attempt.
func ProduceOnce(ctx context.Context, n *node.Node, key topic.Key, origin *Origin, events ...[]byte) (offset uint64, err error) {
	request := &Append{Events: events, Origin: origin}
	if invalid := request.check(key); invalid != nil {
		return 0, invalid.AsError()
	}
	answer, err := askLeader[*Appended](ctx, n, key, proto.CloneOf(request)) // the leader may keep it after we return
	return answer.GetOffset(), err
}

func (x *Append) check(key topic.Key) *partition.Failed {
	if len(x.Events) == 0 {
		return failure(partition.CodeInvalid, key, "there are no events to append")
	}
	if size := proto.Size(x); size > MaxAppend {
		return failure(partition.CodeTooLarge, key, fmt.Sprintf("the events take %d bytes, want at most %d", size, MaxAppend))
	}
	return nil
}

// Consume returns up to about 1 MiB of events from an offset on, and the high watermark. It doesn't wait for
// new events. What it returns never changes, but a leader that has just been replaced may report too low a
// watermark. Errors are the same as for [Produce].
func Consume(ctx context.Context, n *node.Node, key topic.Key, offset uint64) (events [][]byte, high uint64, err error) {
	page, err := askLeader[*Page](ctx, n, key, &Read{Offset: offset})
	return page.GetEvents(), page.GetHighWatermark(), err
}

// askLeader stops waiting as soon as the partition has another leader.
func askLeader[T proto.Message](ctx context.Context, n *node.Node, key topic.Key, request proto.Message) (none T, err error) {
	leader, epoch, err := leaderOf(ctx, n, key)
	if err != nil {
		return none, err
	}
	root := n.System().Root
	pid := root.Spawn(actor.PropsFromProducer(func() actor.Actor { return &call{to: leader, request: request} }))
	defer root.Stop(pid)
	for {
		answer, err := live.Ask(ctx, n.System(), pid, tick{})
		if err != nil {
			return none, fmt.Errorf("%v: %w: %w", key, partition.ErrUnknownOutcome, err)
		}
		if answer != (tick{}) {
			return partition.Reply[T](answer, nil)
		}
		if _, now, _ := leaderOf(ctx, n, key); now > epoch {
			return none, fmt.Errorf("%v: %w: its leader has changed", key, partition.ErrUnknownOutcome)
		}
	}
}

// call is an actor that makes one request. It responds to a tick with the request's answer, or after
// leaderCheck with another tick. Unlike a select with a timer, this also works in virtual time.
type call struct {
	to              *actor.PID
	request, answer proto.Message
	caller          *actor.PID
	timer           actors.Timer
}

func (c *call) Receive(ctx actor.Context) {
	switch ctx.Message().(type) {
	case *actor.Started:
		actors.Ask(ctx, c.to, c.request, requestTimeout, func(answer any, err error) {
			c.answer, _ = answer.(proto.Message)
			if actors.IsOutcomeUnknown(err) {
				c.answer = &partition.Failed{Code: partition.CodeUnknownOutcome, Message: "no answer from the leader: " + err.Error()}
			} else if err != nil {
				c.answer = &partition.Failed{Code: partition.CodeNoLeader, Message: "the leader's actor isn't running"}
			}
			if c.timer != nil && c.timer.Stop() {
				ctx.Send(c.caller, c.answer)
			}
		})
	case tick:
		if c.answer != nil {
			ctx.Respond(c.answer)
			return
		}
		c.caller, c.timer = ctx.Sender(), actors.EnvOf(ctx).After(leaderCheck, ctx.Sender(), tick{})
	}
}

// Partitions returns the keys of a topic's partitions.
func Partitions(ctx context.Context, n *node.Node, name string) (keys []topic.Key, err error) {
	t, err := describe(ctx, n, name)
	for _, p := range t.Partitions {
		keys = append(keys, p.Key)
	}
	return keys, err
}

// describe prefers the node's own copy of the metadata, so that partitions serve while that has no majority.
func describe(ctx context.Context, n *node.Node, name string) (topic.Description, error) {
	t, err := n.Topics().Stale().Describe(ctx, name)
	if errors.Is(err, partition.ErrNotFound) { // it may be too new for this node
		t, err = n.Topics().Describe(ctx, name)
	}
	if err == nil && !t.Tracked {
		return topic.Description{}, fmt.Errorf("%w: topic %q is untracked", partition.ErrInvalid, name)
	}
	return t, err
}

func leaderOf(ctx context.Context, n *node.Node, key topic.Key) (leader *actor.PID, epoch uint64, err error) {
	p, err := n.Topics().Locate(ctx, key)
	switch {
	case err != nil:
		return nil, 0, err
	case p.Key != key:
		return nil, 0, failure(partition.CodeNotFound, key, "it does not exist").AsError()
	case p.PID == nil && p.Leader != 0:
		return nil, 0, fmt.Errorf("%w: topic %q is untracked", partition.ErrInvalid, key.Topic)
	case p.PID == nil:
		err = failure(partition.CodeNoLeader, key, "it is "+string(p.State)).AsError()
	}
	return p.PID, p.Epoch, err
}
