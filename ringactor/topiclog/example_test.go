package topiclog_test

import (
	"context"
	"fmt"
	"time"

	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/topic"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/storage"
	"github.com/hupe1980/rivven-cluster/testkit"
)

func writeAndRead(ctx context.Context, n *node.Node) error {
	if err := n.Topics().Ensure(ctx, "orders", topic.Config{Partitions: 4}); err != nil {
		return err
	}
	logs := topiclog.NewClient(n)
	cursor, err := logs.Append(ctx, "orders", 3, []byte("tea"), []byte("milk"))
	if err != nil {
		return err
	}
	for event, err := range logs.Read(ctx, "orders", 3, cursor) {
		if err != nil {
			return err
		}
		if fmt.Println(event.Offset, string(event.Data)); event.Behind == 0 {
			break // or wait for more
		}
	}
	return nil
}

// runOnNode runs an app in the simulator. On real nodes, the storage would be topiclog.Files("events").
func runOnNode(app func(context.Context, *node.Node) error) {
	var world *testkit.World
	files := topiclog.FilesOn(func(h topic.Host) storage.Disk { return world.Node(int(h.Node)).AppDisk() })
	err := testkit.Find(testkit.Scenario{
		Kinds: []ringactor.Kind{topiclog.Topics("*", files)}, For: 20 * time.Second,
		Setup: func(w *testkit.World) {
			world = w
			w.After(10*time.Second, func() { w.Node(1).Go("app", app) })
		},
	}, 1)
	if err != nil {
		fmt.Println(err)
	}
}

func Example() {
	runOnNode(writeAndRead)
	// Output:
	// 0 tea
	// 1 milk
}
