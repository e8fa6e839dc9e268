package main

import (
	"context"
	"os"

	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/consumer"
)

// With APP_QUEUE, the topic "queued" has a queue that does what the consumer in consumers.go does.
func init() {
	if os.Getenv("APP_QUEUE") == "" {
		return
	}
	double := func(ctx context.Context, n ringactor.Node, job consumer.Job) error {
		return doubleCounters(ctx, n, topiclog.Page{Events: []topiclog.Event{job.Event}})
	}
	kinds = append(kinds, topiclog.Topics("queued", topiclog.Files("queued")), consumer.Queue("doubling", "queued", double))
	routes["enqueue"] = func(ctx context.Context, n *node.Node, r request) (number, error) {
		at, err := topiclog.NewClient(n).Append(ctx, "queued", 0, []byte(r.Key))
		return wrapperspb.Int64(int64(at.Offset)), err
	}
}

// APP_QUEUE_OF names a topic that the node's settings store. Its queue "counting" adds 1 to the counter that a job names.
func init() {
	topic := os.Getenv("APP_QUEUE_OF")
	if topic == "" {
		return
	}
	kinds = append(kinds, consumer.Queue("counting", topic, func(ctx context.Context, n ringactor.Node, job consumer.Job) error {
		_, err := ringactor.Request[number](ctx, n, counters, string(job.Data), wrapperspb.Int64(1), request{ID: 1}.options()...)
		return err
	}))
}
