package topicsuite

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	_ "github.com/hupe1980/rivven-cluster/node/kafka" // the servers contain it
)

// kafkaClient produces and consumes with franz-go. Its embedded client has only created the topic.
type kafkaClient struct {
	client
	topic          string
	sends, fetches *kgo.Client
}

func connectKafka(ctx context.Context, j job) (client, error) {
	creator, err := connectRivven(ctx, j)
	if err != nil {
		return nil, err
	}
	c := &kafkaClient{client: creator, topic: "events0"}
	c.sends, err = kgo.NewClient(kgo.SeedBrokers(j.Ports...), kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.MaxBufferedRecords(2*deepPending))
	if err != nil {
		return nil, err
	}
	c.fetches, err = kgo.NewClient(kgo.SeedBrokers(j.Ports...), kgo.ConsumerGroup("check"), kgo.ConsumeTopics(c.topic), kgo.AutoCommitInterval(time.Second))
	if err != nil {
		return nil, err
	}
	go c.consume(context.WithoutCancel(ctx), newKeyedHandler(j))
	return c, nil
}

func (c *kafkaClient) consume(ctx context.Context, h *keyedHandler) {
	for {
		fetches := c.fetches.PollFetches(ctx)
		if fetches.IsClientClosed() {
			return
		}
		err := fetches.Err()
		fetches.EachRecord(func(r *kgo.Record) { err = errors.Join(err, h.handle(r.Value)) })
		if err != nil {
			fmt.Fprintln(os.Stderr, "a consumer:", err) // the callers will miss these events
		}
	}
}

func (c *kafkaClient) producer(ctx context.Context, done func(place, error)) (sendFunc, error) {
	report := func(r *kgo.Record, err error) { done(place{index: uint64(r.Offset)}, err) }
	return func(partition int, event []byte, _ bool) error {
		c.sends.Produce(ctx, &kgo.Record{Topic: c.topic, Partition: int32(partition), Value: slices.Clone(event)}, report)
		return nil
	}, nil
}

func (c *kafkaClient) close() {
	c.sends.Close()
	c.fetches.Close()
	c.client.close()
}
