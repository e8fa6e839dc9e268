package topiclog_test

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/topic"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/consumer"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/storage"
	"github.com/hupe1980/rivven-cluster/testkit"
)

// This queue runs in the simulator. On real nodes, the storage would be topiclog.Files("events").
func Example_queue() {
	brewing := consumer.Queue("brewing", "orders", func(_ context.Context, _ ringactor.Node, job consumer.Job) error {
		if string(job.Data) == "tea" && job.Attempt == 1 {
			return errors.New("the water is still cold")
		}
		fmt.Println(string(job.Data), "in attempt", job.Attempt)
		return nil
	}, consumer.Workers(4))

	order := func(ctx context.Context, n *node.Node) error {
		if err := n.Topics().Ensure(ctx, "orders", topic.Config{Partitions: 1}); err != nil {
			return err
		}
		_, err := topiclog.NewClient(n).Append(ctx, "orders", 0, []byte("tea"), []byte("milk"))
		return err
	}
	var world *testkit.World
	files := topiclog.FilesOn(func(h topic.Host) storage.Disk { return world.Node(int(h.Node)).AppDisk() })
	err := testkit.Find(testkit.Scenario{
		Kinds: []ringactor.Kind{topiclog.Topics("*", files), brewing}, For: 20 * time.Second,
		Setup: func(w *testkit.World) {
			world = w
			w.After(10*time.Second, func() { w.Node(1).Go("order", order) })
		},
	}, 1)
	if err != nil {
		fmt.Println(err)
	}
	// Output:
	// milk in attempt 1
	// tea in attempt 2
}
