package queuesuite

import (
	"context"

	"go.uber.org/zap"

	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/topic"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/consumer"
	"github.com/hupe1980/rivven-cluster/testkit/versus/localnodes"
)

const topicName, queueName = "jobs", "work"

type rivvenQueue struct {
	*node.Node
	partitions int
}

func startRivven(ctx context.Context, s server, h *handler) (queue, error) {
	work := func(_ context.Context, _ ringactor.Node, job consumer.Job) error { return h.handle(job.Data) }
	kinds := node.WithKinds(topiclog.Topics("*", topiclog.Files("events")),
		consumer.Queue(queueName, topicName, work, consumer.Workers(s.Load.WorkersPerServer)))
	n, err := node.Start(ctx, localnodes.NewSystem(), s.Node, node.WithLogger(zap.NewNop()), kinds)
	if err != nil {
		return nil, err
	}
	return &rivvenQueue{n, s.Load.Partitions}, n.WaitReady(ctx)
}

func (q *rivvenQueue) prepare(ctx context.Context) error {
	if err := q.Topics().Ensure(ctx, topicName, topic.Config{Partitions: q.partitions, ReplicationFactor: servers}); err != nil {
		return err
	}
	_, err := localnodes.SettledKind(ctx, q.Node, consumer.QueueKindOf(queueName))
	return err
}

func (q *rivvenQueue) produce(ctx context.Context, first, count int) error {
	producer := topiclog.NewClient(q.Node).Producer(topicName)
	for id := first; id < first+count; id++ {
		if err := producer.SendWait(ctx, uint32(id%q.partitions), contentOf(id), nil); err != nil {
			return err
		}
	}
	return producer.Flush(ctx)
}
