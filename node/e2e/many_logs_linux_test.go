//go:build long

package e2e

import (
	"context"
	"fmt"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/node/client"
)

func TestOperatorSeesThatInodesAreUsedUp(t *testing.T) {
	mount := func(c *appCluster) { c.mountDisk(logsOf(c.members[0]), 128) }
	withLog(t, 3, mount, func(o *operatedLog) {
		limit := func(option string) {
			o.must(syscall.Mount("tmpfs", logsOf(o.members[0]), "tmpfs", syscall.MS_REMOUNT, option))
		}
		o.awaitAppends()
		limit("nr_inodes=30")
		o.operate("topics create many --partitions 40")
		if f := o.awaitFinding(client.CauseDiskFull, "events"); !strings.Contains(f.Message, "inodes") || strings.Contains(f.NextStep, "iB") {
			t.Fatal("the finding speaks of bytes, want inodes")
		}
		limit("nr_inodes=1000")
		o.awaitHealth()
		o.awaitAppends()
	})
}

func TestOperatorSeesNoMetricsOfADeletedTopic(t *testing.T) {
	withLog(t, 3, nil, func(o *operatedLog) {
		awaitSeries := func(want bool) {
			o.until("the metric follows the topic", 20*time.Second, func(ctx context.Context) error {
				var events float64
				for _, m := range o.members {
					events += m.metric(ctx, `rivven_topic_appended_events_total{topic="orders"}`)
				}
				if (events > 0) != want {
					return fmt.Errorf("it counts %v events", events)
				}
				return nil
			})
		}
		o.awaitAppends()
		awaitSeries(true)
		o.operate("topics delete orders")
		awaitSeries(false)
	})
}
