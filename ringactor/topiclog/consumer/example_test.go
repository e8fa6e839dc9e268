package consumer_test

import (
	"context"
	"fmt"
	"strconv"
	"time"

	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/consumer"
)

// This consumer moves an event to another topic after three failures. Package topiclog has an example with a running cluster.
func ExampleNew() {
	bill := func(ctx context.Context, n ringactor.Node, page topiclog.Page) error {
		if consumer.Failures(ctx) >= 3 {
			_, err := topiclog.NewClient(n).Append(ctx, "dead-letters", 0, page.Events[0].Data)
			return err
		}
		for _, event := range page.Events {
			cents, err := strconv.Atoi(string(event.Data))
			if err != nil {
				return err
			}
			fmt.Println("billed", cents)
		}
		return nil
	}
	billing := consumer.New("billing", "orders", bill, consumer.CommitEvery(time.Second))
	fmt.Println(billing.Name) // give the kind to node.WithKinds
	// Output: rivven-consumer-billing
}

// Four workers on each node share the topic. Package topiclog has an example with a running cluster.
func ExampleQueue() {
	bill := func(_ context.Context, _ ringactor.Node, job consumer.Job) error {
		cents, err := strconv.Atoi(string(job.Data))
		if err != nil {
			return consumer.Reject(err) // another attempt wouldn't help
		}
		fmt.Println("billed", cents)
		return nil
	}
	billing := consumer.Queue("billing", "orders", bill, consumer.Workers(4))
	fmt.Println(billing.Name) // give the kind to node.WithKinds
	// Output: rivven-queue-billing
}
