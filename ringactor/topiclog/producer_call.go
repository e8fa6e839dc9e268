package topiclog

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/internal/dispatch"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/storage"
)

// produceCall collects the outcomes for one call of Produce. They are kept apart from the lanes, where another
// caller's Resume would erase a failure. The producer's mutex guards all fields.
type produceCall struct {
	// open counts the batches that contain events of this call and have no outcome yet.
	open int
	// failure is the first error. The call adds no event after it, because that event would follow a hole.
	failure       error
	mayHaveEffect bool
	// waiter gets a message when the last open batch ends.
	waiter *actor.PID
}

// Produce sends events and waits for their outcomes. It returns nil only if all of them are stored, whatever other callers do
// with the producer. It waits for room as [Producer.SendWait] does. An actor must not call it.
//
// The errors are those of [Client.Append]. After [partition.ErrUnknownOutcome] some of the events may be stored, or may
// still be on their way, but none without the call's earlier events for its partition. After any other error none is stored.
//
// A plain topic drops the keys and the times of the records, and refuses headers with [partition.ErrInvalid].
//
// A failure needs no [Producer.Resume], so you can simply call Produce again. Only if an event from Send or SendWait has
// stopped a partition does Produce fail with [ErrProducerStopped] too.
func (p *Producer) Produce(ctx context.Context, records ...Record) error {
	partitions, f, err := p.plan(ctx, records)
	if err != nil {
		return fmt.Errorf("topic %.249q: %w", p.topic, err)
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	c := &produceCall{}
	for i := 0; i < len(records) && c.failure == nil; i++ {
		name := dispatch.Name{Topic: p.topic, Partition: partitions[i]}
		if err := p.addFor(ctx, c, name, &records[i], f); err != nil {
			c.failure = cmp.Or(c.failure, name.Explain(err))
		}
	}
	for c.open > 0 {
		if err := p.awaitUnlocked(ctx, awaitCall{c}); err != nil && c.open > 0 {
			return p.stillOnTheirWay(err)
		}
	}
	if c.failure != nil && c.mayHaveEffect && !errors.Is(c.failure, partition.ErrUnknownOutcome) {
		return fmt.Errorf("%w: some of the events may be stored, and others have failed: %s", partition.ErrUnknownOutcome, c.failure.Error())
	}
	return c.failure
}

// plan checks all records before any is sent, and returns their partitions and the form for enqueue. It reads the topic's
// size once, so that equal keys stay together.
func (p *Producer) plan(ctx context.Context, records []Record) (partitions []uint32, f form, err error) {
	if err := p.client.ready(); err != nil {
		return nil, f, err
	}
	if err := ctx.Err(); err != nil {
		return nil, f, fmt.Errorf("%w: the events were not sent: %w", partition.ErrUnavailable, err)
	}
	var keys keyMap
	partitions = make([]uint32, len(records))
	for i := range records {
		r := &records[i]
		if keys.count == 0 && r.dependsOnTopic() {
			if keys, f, err = p.awaitTopic(ctx); err != nil {
				return nil, f, err
			}
		}
		if f == formPlain && len(r.Headers) > 0 {
			return nil, f, fmt.Errorf("record %d: %w", i, errPlainTopic)
		}
		if err := ordinaryLimits.check(1, r.size(f == formRecords, 0)); err != nil {
			return nil, f, fmt.Errorf("record %d: %w", i, err)
		}
		partitions[i] = r.Partition
		if r.Key != nil {
			partitions[i] = keys.hash.partitionOf(r.Key, keys.count)
		}
	}
	if p.client.isCompacted(p.topic) {
		for i := range records {
			if err := records[i].checkCompactable(); err != nil {
				return nil, f, fmt.Errorf("record %d: %w", i, err)
			}
		}
	}
	return partitions, f, nil
}

// dependsOnTopic reports whether a producer must know the topic before it can take the record. That includes a value
// which only just fits into a plain topic.
func (r *Record) dependsOnTopic() bool {
	return r.Key != nil || len(r.Headers) > 0 || !r.ProducedAt.IsZero() || len(r.Data) == storage.MaxBytes
}

// addFor adds one event of a call, unless the call fails while it waits for room. The caller holds the lock.
func (p *Producer) addFor(ctx context.Context, c *produceCall, name dispatch.Name, r *Record, f form) error {
	for c.failure == nil {
		b, err := p.enqueue(name, r, f, nil)
		if err == nil {
			c.join(b)
			return nil
		}
		if !errors.Is(err, errProducerFull) {
			return err
		}
		if cause := p.awaitUnlocked(ctx, awaitEnd{p.ended}); cause != nil {
			return fmt.Errorf("%w: %w", err, cause)
		}
	}
	return nil
}

// join makes the call wait for a batch.
func (c *produceCall) join(b *producedEvents) {
	if len(b.calls) == 0 || b.calls[len(b.calls)-1] != c {
		b.calls = append(b.calls, c)
		c.open++
	}
}

// endBatch takes the outcome of a batch that the call has joined.
func (c *produceCall) endBatch(ctx actor.Context, failure error) {
	c.open--
	c.failure = cmp.Or(c.failure, failure)
	if failure == nil || errors.Is(failure, partition.ErrUnknownOutcome) {
		c.mayHaveEffect = true
	}
	c.wakeIfDone(ctx)
}

func (c *produceCall) wakeIfDone(ctx actor.Context) {
	if c.open == 0 && c.waiter != nil {
		ctx.Send(c.waiter, awaitEnd{})
	}
}
