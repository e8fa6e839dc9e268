package topiclog_test

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/ringactor/topic"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog"
	"github.com/hupe1980/rivven-cluster/testkit"
)

// The append b waits in a cut link, while c goes through a relay. A patient caller's append waits beside b.
func TestAbandonedAppendIsNotStoredAfterTheNext(t *testing.T) {
	for name, appendB := range map[string]func(context.Context, *topiclog.Client) (topiclog.Cursor, error){
		"plain": func(ctx context.Context, logs *topiclog.Client) (topiclog.Cursor, error) {
			return logs.Append(ctx, "orders", 0, []byte("b"))
		},
		"stamped": func(ctx context.Context, logs *topiclog.Client) (topiclog.Cursor, error) {
			return logs.AppendStamped(ctx, "orders", 0, topiclog.Stamp{Writer: 7}, []byte("b"))
		},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, testkit.Scenario{Nodes: 4}, func(c *cluster) {
				c.create("orders", topic.Config{Partitions: 1})
				leader, n := c.leader("orders"), c.outsider("orders")
				c.append(n, "orders", "a")
				c.now(func() { c.After(3*time.Second, c.Net().Hold(n.ID(), leader.ID())) })
				c.Go("patient caller", func(ctx context.Context) {
					_, err := c.logs(n).Append(ctx, "orders", 0, []byte("patient"))
					c.must(err)
				})
				c.call(n, time.Second, func(ctx context.Context) {
					_, err := appendB(ctx, c.logs(n))
					c.check(errors.Is(err, partition.ErrUnknownOutcome), "b has ended with %v", err)
				})
				c.sleep(1500 * time.Millisecond)
				c.append(n, "orders", "c")
				c.sleep(3 * time.Second)
				c.expect(n, "orders", fromStart, "a", "patient", "c")
			})
		})
	}
}
