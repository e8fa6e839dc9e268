package topicsuite

import (
	"cmp"
	"context"
	"encoding/binary"
	"fmt"
	"slices"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/hupe1980/rivven-cluster/ringactor/topiclog"
	"github.com/hupe1980/rivven-cluster/testkit/versus/runner"
)

// maxPending is the number of events that a producer may have without an answer. It is the default of JetStream's client.
const maxPending = 4000

// asyncClient can send events to the first partition without waiting for their answers.
type asyncClient interface {
	// producer returns a function that sends an event, and doesn't keep its memory. done gets the answers in order, until ctx ends.
	producer(ctx context.Context, done func(place, error)) func(event []byte) error
}

// produce measures one caller who sends single events, which must be stored in their order.
func (cs *callers) produce(ctx context.Context, w runner.Window) (runner.Sample, error) {
	var failure error
	pending, event := make(chan uint64, maxPending), cs.buffers[0]
	send := cs.client.(asyncClient).producer(ctx, func(at place, err error) {
		cs.mu.Lock()
		defer cs.mu.Unlock()
		id := <-pending
		if err == nil && at.index != id-1 {
			err = fmt.Errorf("event %d was stored as number %d", id-1, at.index)
		}
		cs.unchecked, failure = append(cs.unchecked, stored{place: at, id: id}), cmp.Or(failure, err)
	})
	sample, err := w.Run(1, func(int) error {
		id := cs.ids.Add(1)
		pending <- id
		binary.BigEndian.PutUint64(event, id)
		return send(event)
	})
	if err != nil {
		return sample, err
	}
	err = runner.Until(ctx, func() error {
		if len(pending) > 0 {
			return fmt.Errorf("%d events have no answer", len(pending))
		}
		return nil
	})
	cs.mu.Lock()
	defer cs.mu.Unlock()
	sample.P50, sample.P99 = 0, 0 // a call doesn't wait for its answer
	return sample, cmp.Or(failure, err)
}

func (c logClient) producer(ctx context.Context, done func(place, error)) func([]byte) error {
	p := c.logs.Producer(c.keys[0].Topic)
	report := func(at topiclog.Cursor, err error) { done(place{index: at.Offset}, err) }
	return func(event []byte) error { return p.SendWait(ctx, 0, event, report) }
}

func (c *natsClient) producer(ctx context.Context, done func(place, error)) func([]byte) error {
	futures := make(chan jetstream.PubAckFuture, maxPending)
	context.AfterFunc(ctx, func() { close(futures) })
	go func() {
		for future := range futures {
			select {
			case ack := <-future.Ok():
				done(place{index: ack.Sequence - 1}, nil)
			case err := <-future.Err():
				done(place{}, err)
			case <-ctx.Done():
				done(place{}, ctx.Err())
			}
		}
	}()
	return func(event []byte) error {
		future, err := c.leaders[0].PublishAsync(c.subjects[0], slices.Clone(event))
		if err == nil {
			futures <- future
		}
		return err
	}
}
