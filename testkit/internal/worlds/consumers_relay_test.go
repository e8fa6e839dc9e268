package worlds_test

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/topic"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/storage"
	"github.com/hupe1980/rivven-cluster/testkit"
)

// In TestConsumers, the consumer "relay" copies the topic "events" to the topic "copies", which is created late. All
// its calls on a node share a producer.

const (
	flushWaits     = "producers: Flush waits for the outcomes of all earlier events"
	copiedInOrder  = "producers: a relay copies each event, and first after the one before it"
	copyPartitions = 2
)

func createCopies(ctx context.Context, c *testkit.Caller) bool {
	err := c.Node().Topics().Create(ctx, "copies", topic.Config{Partitions: copyPartitions})
	return err == nil || errors.Is(err, partition.ErrAlreadyExists)
}

func (cw *consumerWorld) createCopiesLate(ctx context.Context, c *testkit.Caller) {
	for cw.pause(ctx, 8*time.Second) && !createCopies(ctx, c) {
	}
}

func (cw *consumerWorld) relay(ctx context.Context, n ringactor.Node, page topiclog.Page) error {
	if !cw.workOn(ctx, page) {
		return ctx.Err()
	}
	var key []byte
	if page.Partition%3 == 0 {
		key = fmt.Append(nil, page.Partition)
	}
	var records []topiclog.Record
	for _, event := range page.Events {
		data := fmt.Appendf(nil, "%d %d %q", page.Partition, event.Offset, event.Data)
		records = append(records, topiclog.Record{Key: key, Partition: page.Partition % copyPartitions, Data: data})
	}
	producer := topiclog.SharedProducer(n.System(), "copies")
	if cw.rand.IntN(2) == 0 {
		return cw.sendAndFlush(ctx, producer, records)
	}
	err := producer.Produce(ctx, records...)
	cw.w.Sometimes("Produce fails", err != nil)
	return err
}

// sendAndFlush resumes the producer at each failure, behind the backs of the other calls.
func (cw *consumerWorld) sendAndFlush(ctx context.Context, producer *topiclog.Producer, records []topiclog.Record) (failure error) {
	open := 0
	for _, r := range records {
		var err error
		if r.Key != nil {
			if r.Partition, err = producer.PartitionFor(r.Key); err != nil {
				return err
			}
		}
		open++
		err = producer.SendWait(ctx, r.Partition, r.Data, func(_ topiclog.Cursor, err error) {
			open--
			if err != nil {
				failure = err
				producer.Resume(r.Partition)
			}
		})
		if err != nil {
			return err
		}
	}
	err := producer.Flush(ctx)
	cw.w.Require(flushWaits, open == 0 || err != nil && ctx.Err() != nil, "it has returned %v while %d events are open", err, open)
	return cmp.Or(failure, err)
}

// checkCopies compares the copies with the events that each partition of the source has.
func (cw *consumerWorld) checkCopies(ctx context.Context, logs *topiclog.Client, source [grownPartitions][]string) error {
	var copied [grownPartitions]int
	for target := range uint32(copyPartitions) {
		copies, err := fetchAll(ctx, logs, "copies", target)
		if err != nil {
			return err
		}
		for _, line := range copies {
			var p, offset int
			var text string
			if _, err := fmt.Sscanf(line, "%d %d %q", &p, &offset, &text); err != nil {
				return fmt.Errorf("the copy %q: %w", line, err)
			}
			cw.w.Require(copiedInOrder, offset <= copied[p], "%s comes before offset %d", line, copied[p])
			cw.w.Require(sameContent, offset < len(source[p]) && source[p][offset] == text, "%s is no copy from %q", line, source[p])
			copied[p] = max(copied[p], offset+1)
		}
	}
	for p, events := range source {
		cw.w.Require(copiedInOrder, copied[p] == len(events), "%d of the %d events of partition %d are copied", copied[p], len(events), p)
	}
	return nil
}

// fetchAll returns a partition's events by offset.
func fetchAll(ctx context.Context, logs *topiclog.Client, name string, number uint32) (events []string, err error) {
	var page topiclog.Page
	for {
		page, err = logs.Fetch(ctx, name, number, page.Next, storage.MaxBytes, 0)
		if err != nil || len(page.Events) == 0 {
			return events, err
		}
		for _, event := range page.Events {
			events = append(events, string(event.Data))
		}
	}
}
