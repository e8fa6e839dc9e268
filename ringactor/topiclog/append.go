package topiclog

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"sync"
	"time"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/live"
	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/internal/kafkabatch"
	"github.com/hupe1980/rivven-cluster/internal/process/lifetime"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/internal/dispatch"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/internal/logpb"
)

const (
	// A client refuses appends beyond maxAppending. An append counts at least minAppend.
	maxAppending, minAppend = 64 << 20, 1 << 10
	// stalledAfter is how long a partition may store nothing before it is kept out of the last quarter of that room.
	stalledAfter = time.Second
)

// These errors refuse an append whose [Stamp] has Follows or First. Both come together with [partition.ErrInvalid].
var (
	// ErrOutOfSequence means that the writer's last append in the log has another sequence than Follows, or has reached First.
	ErrOutOfSequence = errors.New("out of sequence")
	// ErrUnknownWriter means that the log remembers no append of the writer: its first was never stored, or the log has
	// forgotten it. A writer that knows the outcomes of all its appends can go on with a stamp without Follows.
	ErrUnknownWriter = errors.New("unknown writer")
)

// Append adds events to a partition, all or none, and returns the cursor before the first of them. It returns once
// all in-sync replicas have synced them. One call takes at most 65,536 events and 1 MiB. In a topic with records, each
// event counts one byte more, and a nil event is stored as null; see [Record].
//
// Append repeats its request if the answer is lost, and the leader recognizes such a repeat. Only after
// [partition.ErrUnknownOutcome] may the events be stored although the call has failed. [partition.ErrBusy] comes at once if
// too many appends are waiting, so pause before you try again. It also comes once the events have waited for
// a full link or a slow disk for most of their time. If the disks are full, it is [partition.ErrOverBudget].
//
// Events with an unknown outcome are never stored after those of a call that this client begins once Append has returned.
func (c *Client) Append(ctx context.Context, topic string, partition uint32, events ...[]byte) (Cursor, error) {
	return c.append(ctx, appendTo(topic, partition), nil, content{values: events})
}

// Stamp identifies an append that your own producers may repeat, even through another node.
type Stamp struct {
	// Writer identifies the producer, and Sequence must rise with each of its appends to the partition. It may have gaps.
	Writer, Sequence uint64
	// After is optional, and only for an append that you know to be a repeat. It is any cursor from before the first attempt,
	// such as the result of the producer's previous append. The later it is, the better.
	After Cursor
	// Follows is optional, and names the sequence of the writer's previous append to the partition, as in new(previous). The
	// events are then stored only after that append, so a writer can have several in flight. An append that arrives
	// too early waits for up to five seconds, or half of its time.
	Follows *uint64
	// First is optional, and is for a writer that numbers its events: the append covers the numbers from First, which is at
	// least 1, to Sequence. If it overlaps an earlier append that has another Sequence or fewer events, it fails with
	// [ErrOutOfSequence], even without Follows.
	First uint64
}

// StampError wraps the error of an append whose [Stamp] has First, if the leader knows how far the writer has come.
type StampError struct {
	// Last is the sequence of the writer's last append, which may not be acknowledged yet.
	Last uint64
	Err  error
}

// Error returns the text of Err.
func (e *StampError) Error() string { return e.Err.Error() }

// Unwrap returns Err.
func (e *StampError) Unwrap() error { return e.Err }

// AppendStamped is like [Client.Append], but stores nothing if the log already has a batch with that stamp. It then returns
// the cursor of that batch, whatever the events are. Errors: [partition.ErrInvalid] if the writer has gone on to a higher sequence
// without this one, and with Follows also [ErrOutOfSequence] and [ErrUnknownWriter].
//
// A log in [Files] remembers the last eight stamps of each of some thousand writers, however much others write. The leader looks
// for any other stamp in the last 32 MiB of the log. If it can't rule out that the stamp lies further back, because After does or
// because it still knows the writer, the outcome is unknown. Otherwise it takes the writer for a new one.
func (c *Client) AppendStamped(ctx context.Context, topic string, partition uint32, stamp Stamp, events ...[]byte) (Cursor, error) {
	return c.append(ctx, appendTo(topic, partition), &stamp, content{values: events})
}

func appendTo(topic string, partition uint32) *dispatch.Append {
	return &dispatch.Append{Name: dispatch.Name{Topic: topic, Partition: partition}}
}

// append gives the events a stamp of the client's own if stamp is nil.
func (c *Client) append(ctx context.Context, a *dispatch.Append, stamp *Stamp, events content) (Cursor, error) {
	if stamp == nil {
		return c.submit(ctx, a, c.writer, c.sequence.Add(1), events)
	}
	if stamp.First > stamp.Sequence {
		return Cursor{}, a.Explain(fmt.Errorf("%w: an append can't begin at sequence %d and end at %d", partition.ErrInvalid, stamp.First, stamp.Sequence))
	}
	a.Stamped, a.First = true, stamp.First
	a.After, a.AfterIn = stamp.After.mark().Position(), stamp.After.TopicID
	if stamp.Follows != nil {
		a.Follows = new(*stamp.Follows)
		if *a.Follows >= stamp.Sequence {
			return Cursor{}, a.Explain(fmt.Errorf("%w: sequence %d can't follow %d, because sequences rise", partition.ErrInvalid, stamp.Sequence, *a.Follows))
		}
	}
	at, err := c.submit(ctx, a, stamp.Writer, stamp.Sequence, events)
	switch dispatch.ReasonOf(err) {
	case logpb.ReasonOutOfSequence:
		err = fmt.Errorf("%w: %w", ErrOutOfSequence, err)
	case logpb.ReasonUnknownWriter:
		err = fmt.Errorf("%w: %w", ErrUnknownWriter, err)
	}
	return at, err
}

func (c *Client) submit(ctx context.Context, a *dispatch.Append, writer, sequence uint64, events content) (_ Cursor, err error) {
	bytes, isWrapped, err := events.measure(c.formOf(a.Topic))
	if err = cmp.Or(err, c.ready()); err != nil {
		return Cursor{}, a.Explain(err)
	}
	if ctx.Err() != nil {
		return Cursor{}, a.Leave(ctx.Err())
	}
	size := int64(max(bytes+events.count(), minAppend))
	now := c.node.Env.Boot()
	if !c.room.take(a.Name, size, now) {
		c.node.Meters().Refusals.Add(1)
		return Cursor{}, a.Explain(fmt.Errorf("%w: this client has too many appends waiting, of at most %d MiB", partition.ErrBusy, maxAppending>>20))
	}
	defer func() { c.room.give(a.Name, size, now, err == nil) }()
	a.Batch = events.encode(bytes, isWrapped, c.node.Compresses(a.Topic))
	if stored := len(a.Batch.Events); stored > kafkabatch.MaxStored {
		return Cursor{}, a.Explain(fmt.Errorf("%w: the append has %d bytes with compression, want at most %d: nothing was stored", partition.ErrTooLarge, stored, kafkabatch.MaxStored))
	}
	a.HasRecords, a.Convert = isWrapped, convertBatch
	a.Batch.Writer, a.Batch.Sequence = writer, sequence
	if timeout := live.Remaining(ctx, math.MinInt64); timeout != math.MinInt64 {
		a.Deadline = now + min(timeout, math.MaxInt64/2)
		_, err = live.Ask(ctx, c.system, c.node.PID, a)
	} else {
		a.Deadline = now + dispatch.DefaultTimeout
		_, err = live.AskWithin(ctx, c.system, c.node.PID, a, dispatch.DefaultTimeout)
	}
	switch {
	case errors.Is(err, actors.ErrDeadLetter):
		return Cursor{}, a.Leave(lifetime.ErrStopped)
	case err != nil:
		return Cursor{}, a.Leave(err)
	case a.Err != nil && a.Last != nil:
		return Cursor{}, &StampError{Last: *a.Last, Err: a.Err}
	case a.Err != nil:
		return Cursor{}, a.Err
	}
	return Cursor{TopicID: a.TopicID, Epoch: a.At.Epoch, Offset: a.At.Offset}, nil
}

// appendRoom shares a client's memory among partitions, so that the appends for one that is down leave room for the others.
type appendRoom struct {
	mu     sync.Mutex
	total  int64
	shares map[dispatch.Name]appendShare
}

// appendShare is the part of the client's memory for waiting appends that one partition uses.
type appendShare struct {
	bytes int64
	// movedAt is when the last append that was stored had begun, or when the share did.
	movedAt time.Duration
}

// take reserves memory for an append, unless the partition already has more than three times what would be left. A lone
// partition can so use about three quarters of the memory. A partition that has stored nothing for stalledAfter gets
// none of the last quarter.
func (r *appendRoom) take(n dispatch.Name, size int64, now time.Duration) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	share, exists := r.shares[n]
	if !exists {
		share.movedAt = now
	}
	left := maxAppending - r.total - size
	if share.bytes > 3*left || left < maxAppending/4 && now-share.movedAt > stalledAfter {
		return false
	}
	share.bytes += size
	r.shares[n], r.total = share, r.total+size
	return true
}

func (r *appendRoom) give(n dispatch.Name, size int64, began time.Duration, wasStored bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	share := r.shares[n]
	share.bytes -= size
	if wasStored {
		share.movedAt = max(share.movedAt, began)
	}
	r.shares[n] = share
	r.total -= size
	if share.bytes == 0 {
		delete(r.shares, n)
	}
}
