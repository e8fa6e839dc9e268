package topicsuite

import (
	"cmp"
	"context"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"slices"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/hupe1980/rivven-cluster/ringactor/topiclog"
	"github.com/hupe1980/rivven-cluster/testkit/versus/runner"
)

// maxPending is the number of events that a producer may have without an answer. It is the default of JetStream's client.
const maxPending = 4000

// deepPending replaces it in the cases that end in /16k. With many partitions, fewer events leave hardly any for a batch.
const deepPending = 16_000

// asyncClient can send events without waiting for their answers.
type asyncClient interface {
	// producer calls done with the answers, in the order of each partition, until ctx ends.
	producer(ctx context.Context, done func(place, error)) (sendFunc, error)
}

// sendFunc sends an event, and doesn't keep its memory. A producer of batches may hold back answers until the last event.
type sendFunc func(partition int, event []byte, isLast bool) error

// produce measures one caller who sends single events, which must be stored in their order.
func (cs *callers) produce(ctx context.Context, w runner.Window) (runner.Sample, error) {
	var failure error
	pending, event := make(chan uint64, maxPending), cs.buffers[0]
	send, err := cs.client.(asyncClient).producer(ctx, func(at place, err error) {
		cs.mu.Lock()
		defer cs.mu.Unlock()
		id := <-pending
		if err == nil && at.index != id-1 {
			err = fmt.Errorf("event %d was stored as number %d", id-1, at.index)
		}
		cs.unchecked, failure = append(cs.unchecked, stored{place: at, id: id}), cmp.Or(failure, err)
	})
	if err != nil {
		return runner.Sample{}, err
	}
	sample, err := w.Run(1, func(int) error {
		id := cs.ids.Add(1)
		pending <- id
		binary.BigEndian.PutUint64(event, id)
		return send(0, event, false)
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

func (c logClient) producer(ctx context.Context, done func(place, error)) (sendFunc, error) {
	p := c.logs.Producer(c.keys[0].Topic)
	report := func(at topiclog.Cursor, err error) { done(place{index: at.Offset}, err) }
	return func(partition int, event []byte, _ bool) error {
		return p.SendWait(ctx, uint32(partition), event, report)
	}, nil
}

func (c *natsClient) producer(ctx context.Context, done func(place, error)) (sendFunc, error) {
	if c.batches {
		return c.batchProducer(ctx, done)
	}
	futures := make(chan jetstream.PubAckFuture, deepPending)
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
	return func(partition int, event []byte, _ bool) error {
		future, err := c.leaders[0].PublishAsync(c.subjects[partition], slices.Clone(event))
		if err == nil {
			futures <- future
		}
		return err
	}, nil
}

// batchProducer uses JetStream's fast batch publishing, for which its Go client has no call. Each event stays a message with
// its own subject, but one answer acknowledges many of them. The answers don't say where the events are.
func (c *natsClient) batchProducer(ctx context.Context, done func(place, error)) (sendFunc, error) {
	const eventsPerAnswer = 500
	connection := c.leaders[0].Conn()
	inbox := connection.NewInbox() // its last token is the id of the batch
	var sent, answered uint64
	answers, err := connection.Subscribe(inbox+".>", func(m *nats.Msg) {
		stored, err := storedOfBatch(m.Data)
		if err != nil {
			done(place{}, err)
		}
		for ; answered < stored; answered++ {
			done(place{}, nil)
		}
	})
	if err != nil {
		return nil, err
	}
	context.AfterFunc(ctx, func() { _ = answers.Unsubscribe() }) // it fails only with the connection
	return func(partition int, event []byte, isLast bool) error {
		sent++
		operation := server.FastBatchOpAppend
		if isLast {
			operation = server.FastBatchOpCommit
		} else if sent == 1 {
			operation = server.FastBatchOpStart
		}
		reply := fmt.Sprintf("%s.%d.%s.%d.%d%s", inbox, eventsPerAnswer, server.FastBatchGapFail, sent, operation, server.FastBatchSuffix)
		return connection.PublishRequest(c.subjects[partition], reply, event)
	}, nil
}

// storedOfBatch returns how many of a batch's events an answer acknowledges.
func storedOfBatch(data []byte) (uint64, error) {
	var answer struct {
		Type       string
		Seq, Count uint64
		Error      *server.ApiError
	}
	err := json.Unmarshal(data, &answer)
	switch {
	case err != nil || answer.Error != nil || answer.Type == "gap":
		return 0, fmt.Errorf("a batch was answered with %q", data)
	case answer.Type == "ack":
		return answer.Seq, nil
	}
	return answer.Count, nil
}
