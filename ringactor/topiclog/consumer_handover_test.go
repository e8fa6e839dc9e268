package topiclog_test

import (
	"context"
	"slices"
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/internal/fortests/await"
	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/topic"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/consumer"
	"github.com/hupe1980/rivven-cluster/testkit"
)

// The partition comes back while its old worker is still leaving, and nothing changes in the metadata afterwards. So that
// worker has to start its own successor.
func TestPartitionReturnsDuringItsHandover(t *testing.T) {
	await.Medium(t)
	const slowCall = 3 * time.Second // less than a worker waits for a call before it hands over
	var (
		c       *cluster
		handled []string
		running int
	)
	handle := func(ctx context.Context, n ringactor.Node, page topiclog.Page) error {
		running++
		defer func() { running-- }()
		c.check(running == 1, "%d calls run at once", running)
		if string(page.Events[0].Data) == "slow" {
			if err := testkit.Sleep(ctx, slowCall); err != nil {
				return err
			}
		} else {
			c.check(n.System() == c.leader("orders").System(), "the consumer doesn't run on the partition's leader")
		}
		for _, event := range page.Events {
			handled = append(handled, string(event.Data))
		}
		return nil
	}
	kinds := func(int) []ringactor.Kind { return []ringactor.Kind{consumer.New("billing", "orders", handle)} }
	simulate(t, testkit.Scenario{KindsOf: kinds}, func(cl *cluster) {
		c, running = cl, 0
		c.create("orders", topic.Config{Partitions: 1})
		// After an even number of moves the partition is where it began. After three, it has also returned to the successor.
		for _, moves := range []int{2, 3, 4} {
			// The longest absence ends at about the time of the last commit.
			for _, absence := range []time.Duration{0, 500 * time.Millisecond, slowCall - 50*time.Millisecond} {
				handled = nil
				nodes := []*testkit.Node{c.follower("orders"), c.leader("orders")}
				c.append(c.Node(1), "orders", "slow")
				c.await("the slow call begins", 20*time.Second, func() bool { return running == 1 })
				for move := range moves {
					c.elect("orders", nodes[move%2])
					if move == 0 {
						c.sleep(absence)
					}
				}
				c.check(running == 1 || absence > time.Second, "the call has ended before the partition was back")
				c.await("the slow call ends", slowCall, func() bool { return running == 0 })
				c.sleep(time.Second)
				c.append(c.Node(1), "orders", "tea")
				c.sleep(2 * time.Second)
				c.check(slices.Equal(handled, []string{"slow", "tea"}), "after %d moves and an absence of %v, the consumer has got %q", moves, absence, handled)
			}
		}
	})
}
