package topiclog_test

import (
	"context"
	"fmt"

	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/ringactor/topic"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog"
)

func ExampleProducer() {
	runOnNode(func(ctx context.Context, n *node.Node) error {
		if err := n.Topics().Ensure(ctx, "orders", topic.Config{Partitions: 4}); err != nil {
			return err
		}
		producer, customer := topiclog.SharedProducer(n.System(), "orders"), []byte("abc")

		// A goroutine can wait until its events are stored.
		if err := producer.Produce(ctx, topiclog.Record{Key: customer, Data: []byte("tea")}); err != nil {
			return err
		}

		// PartitionFor and Send return at once, so an actor may call them.
		partition, err := producer.PartitionFor(customer)
		if err != nil {
			return err
		}
		err = producer.Send(partition, []byte("milk"), func(at topiclog.Cursor, err error) {
			fmt.Printf("partition %d, offset %d, error %v\n", partition, at.Offset, err)
		})
		if err != nil {
			return err
		}
		return producer.Flush(ctx)
	})
	// Output: partition 3, offset 1, error <nil>
}
