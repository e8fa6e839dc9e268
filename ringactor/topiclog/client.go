package topiclog

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"iter"
	"math/bits"
	"sync"
	"sync/atomic"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/ringactor/topic"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/internal/logpb"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/storage"
)

const (
	// A client refuses appends and readers beyond these limits. An append counts at least minAppend.
	maxAppending, minAppend = 64 << 20, 1 << 10
	maxReaders              = 16384
	// pageBudget is shared by the pages of all readers.
	pageBudget = 32 << 20
)

// Client appends to logs and reads them through one node, which needn't store any. It is safe for concurrent use, and
// its limits are meant for a whole node, so share one. Its methods block, so an actor must not call them.
//
// A call finds the partition's leader, and waits through a failover until its context ends, or for 30 seconds if that has no
// deadline. Errors match those of package partition, such as [partition.ErrNotFound] for a topic that doesn't exist.
type Client struct {
	system *actor.ActorSystem
	env    actors.Env // nil without a node
	topics *topic.Client

	writer             uint64
	sequence           atomic.Uint64
	appending, readers atomic.Int64

	mu     sync.Mutex
	routes map[name]route
}

// NewClient returns a client for a node, such as a *node.Node or a *cli.Node.
func NewClient(n interface{ System() *actor.ActorSystem }) *Client {
	c := &Client{system: n.System(), topics: topic.NewClient(n.System()), routes: map[name]route{}}
	if system, ok := actors.From(c.system); ok {
		id := system.Env().NewID()
		c.env, c.writer = system.Env(), binary.LittleEndian.Uint64(id[:])
	}
	return c
}

// Append adds events to a partition, all or none, and returns the cursor before the first of them. It returns once
// all in-sync replicas have synced them. One call takes at most [storage.MaxEvents] events and [storage.MaxBytes].
//
// Append repeats its request if the answer is lost, and the leader recognizes such a repeat. Only after
// [partition.ErrUnknownOutcome] may the events be stored although the call has failed. [partition.ErrBusy] comes at once if
// too many appends are waiting, so pause before you try again.
func (c *Client) Append(ctx context.Context, topic string, partition uint32, events ...[]byte) (Cursor, error) {
	return c.append(ctx, name{topic, partition}, &storage.Batch{Writer: c.writer, Sequence: c.sequence.Add(1), Events: events}, nil)
}

// Stamp identifies an append that your own producers may repeat, even through another node.
type Stamp struct {
	// Writer identifies the producer, and Sequence must rise with each of its appends to the partition. It may have gaps.
	Writer, Sequence uint64
	// After is optional, and only for an append that you know to be a repeat. It is any cursor from before the first attempt,
	// such as the result of the producer's previous append. The later it is, the better.
	After Cursor
}

// AppendStamped is like [Client.Append], but stores nothing if the log already has a batch with that stamp. It then returns
// the cursor of that batch, whatever the events are. Errors: [partition.ErrInvalid] if the writer has gone on to a higher sequence
// without this one.
//
// The leader looks for the stamp in the last 32 MiB of the log. If it can't rule out that the stamp lies further back, because
// After does or because it still knows the writer, the outcome is unknown. Otherwise it takes the writer for a new one.
func (c *Client) AppendStamped(ctx context.Context, topic string, partition uint32, stamp Stamp, events ...[]byte) (Cursor, error) {
	return c.append(ctx, name{topic, partition}, &storage.Batch{Writer: stamp.Writer, Sequence: stamp.Sequence, Events: events}, &stamp)
}

func (c *Client) append(ctx context.Context, n name, batch *storage.Batch, stamp *Stamp) (Cursor, error) {
	size, err := measure(batch.Events)
	if err != nil {
		return Cursor{}, n.explain(err)
	}
	defer c.appending.Add(-size)
	if c.appending.Add(size) > maxAppending {
		return Cursor{}, n.explain(fmt.Errorf("%w: this client has %d MiB of appends waiting", partition.ErrBusy, maxAppending>>20))
	}
	packed, call := logpb.Pack(batch), c.newCall(ctx, n)
	var floor, after *logpb.Mark
	answer, err := call.repeat(ctx, func(r route) (*logpb.Answer, error) {
		if stamp != nil && stamp.After.TopicID == r.key.TopicID {
			after = stamp.After.mark()
		}
		if !call.mayHaveEffect {
			// A repeat has to say how far back its first attempt can be. That takes a recent end of the log.
			if floor = r.end; floor == nil {
				bounds, err := call.ask(ctx, r, &logpb.Request{})
				if err != nil {
					return nil, err
				}
				floor = bounds.End
			}
		}
		request := &logpb.Append{Batch: packed, Epoch: r.epoch, Repeat: call.mayHaveEffect, Stamped: stamp != nil, Floor: after}
		if request.Repeat {
			request.Floor = cmp.Or(after, floor)
		}
		return call.change(ctx, r, &logpb.Request{Append: request})
	})
	if err != nil {
		return Cursor{}, err
	}
	return cursorAt(call.key, answer.At), nil
}

func measure(events [][]byte) (size int64, _ error) {
	for _, event := range events {
		size += int64(len(event))
	}
	switch {
	case len(events) == 0:
		return 0, fmt.Errorf("%w: there are no events to append", partition.ErrInvalid)
	case size > storage.MaxBytes || len(events) > storage.MaxEvents:
		return 0, fmt.Errorf("%w: the append has %d events with %d bytes, want at most %d with %d: nothing was stored",
			partition.ErrTooLarge, len(events), size, storage.MaxEvents, storage.MaxBytes)
	}
	return max(size+int64(len(events)), minAppend), nil
}

// Bounds returns the cursors before a partition's oldest event, and after its newest acknowledged one. In the moment
// of a failover, the end may come from the former leader, and so be too early.
func (c *Client) Bounds(ctx context.Context, topic string, partition uint32) (start, end Cursor, err error) {
	call := c.newCall(ctx, name{topic, partition})
	answer, err := call.repeat(ctx, func(r route) (*logpb.Answer, error) { return call.ask(ctx, r, &logpb.Request{}) })
	if err != nil {
		return Cursor{}, Cursor{}, err
	}
	return cursorAt(call.key, answer.Start), cursorAt(call.key, answer.End), nil
}

// Trim removes the events before a cursor from all in-sync replicas, and returns the log's new start. That can be a little
// earlier than the cursor, because the events of one append go together. It is safe to repeat. Errors: a *[LostError].
func (c *Client) Trim(ctx context.Context, topic string, partition uint32, before Cursor) (start Cursor, err error) {
	call := c.newCall(ctx, name{topic, partition})
	answer, err := call.repeat(ctx, func(r route) (*logpb.Answer, error) {
		if err := call.checkTopic(ctx, r, before); err != nil {
			return nil, err
		}
		return call.change(ctx, r, &logpb.Request{Trim: before.mark()})
	})
	if err != nil {
		return Cursor{}, err
	}
	return cursorAt(call.key, answer.Start), nil
}

// Read yields a partition's events in order, from a cursor on. At the end of the log it waits for more. It asks for the
// next events only when the loop has handled the last, so a slow reader makes nothing queue up.
//
// The sequence ends with an error: that of ctx, a *[LostError] if the next event is gone, [partition.ErrBusy] if the client
// has 16,384 readers, or [partition.ErrUnavailable] if the partition couldn't be read for 30 seconds. If ctx ends while
// the partition has no leader, the error matches both. To go on, call Read with the last event's Next.
func (c *Client) Read(ctx context.Context, topic string, partition uint32, from Cursor) iter.Seq2[Event, error] {
	return func(yield func(Event, error) bool) {
		if err := c.read(ctx, name{topic, partition}, from, func(e Event) bool { return yield(e, nil) }); err != nil {
			yield(Event{}, err)
		}
	}
}

func (c *Client) read(ctx context.Context, n name, at Cursor, yield func(Event) bool) error {
	defer c.readers.Add(-1)
	if c.readers.Add(1) > maxReaders {
		return n.explain(fmt.Errorf("%w: this client has %d readers", partition.ErrBusy, maxReaders))
	}
	for {
		call := c.newReadingCall(n)
		answer, err := call.repeat(ctx, func(r route) (*logpb.Answer, error) {
			if err := call.checkTopic(ctx, r, at); err != nil {
				return nil, err
			}
			request := &logpb.Read{MaxBytes: min(uint32(pageBudget)>>bits.Len64(uint64(c.readers.Load())), storage.MaxBytes)}
			if at != (Cursor{}) {
				request.From = at.mark()
			}
			return call.ask(ctx, r, &logpb.Request{Read: request})
		})
		if err != nil {
			return err
		}
		at = cursorAt(call.key, answer.At)
		for _, packed := range answer.Batches {
			batch, err := packed.Unpack()
			if err != nil || batch.Offset != at.Offset {
				return n.explain(cmp.Or(err, errors.New("its leader has answered with other events than were asked for")))
			}
			for _, data := range batch.Events {
				at.Epoch, at.Offset = batch.Epoch, at.Offset+1
				if !yield(Event{Data: data, Offset: at.Offset - 1, Time: time.UnixMilli(batch.Time), Next: at, Behind: answer.End.GetOffset() - at.Offset}) {
					return nil
				}
			}
		}
	}
}
