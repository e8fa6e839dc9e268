package topiclog_test

import (
	"context"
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

// A consumer gets the events of a topic, on whichever node leads their partition. This runs in the simulator.
func Example_consumer() {
	printer := consumer.New("printer", "orders", func(_ context.Context, _ ringactor.Node, page topiclog.Page) error {
		for _, event := range page.Events {
			fmt.Println(page.Partition, event.Offset, string(event.Data))
		}
		return nil
	})
	order := func(ctx context.Context, n *node.Node) error {
		if err := n.Topics().Ensure(ctx, "orders", topic.Config{Partitions: 4}); err != nil {
			return err
		}
		_, err := topiclog.NewClient(n).Append(ctx, "orders", 3, []byte("tea"), []byte("milk"))
		return err
	}

	var world *testkit.World
	files := topiclog.FilesOn(func(h topic.Host) storage.Disk { return world.Node(int(h.Node)).AppDisk() })
	err := testkit.Find(testkit.Scenario{
		Kinds: []ringactor.Kind{topiclog.Topics("*", files), printer}, For: 20 * time.Second,
		Setup: func(w *testkit.World) {
			world = w
			w.After(10*time.Second, func() { w.Node(1).Go("app", order) })
		},
	}, 1)
	if err != nil {
		fmt.Println(err)
	}
	// Output:
	// 3 0 tea
	// 3 1 milk
}
