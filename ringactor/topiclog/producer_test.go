package topiclog_test

import (
	"errors"
	"testing"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/internal/fortests/await"
	"github.com/hupe1980/rivven-cluster/ringactor/topic"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog"
	"github.com/hupe1980/rivven-cluster/testkit"
)

func TestProducerFillsALongLink(t *testing.T) {
	total := await.ScaleLong[uint64](10_000, 60_000)
	simulate(t, testkit.Scenario{}, func(c *cluster) {
		c.create("orders", topic.Config{Partitions: 1})
		c.setLinks(0, 10*time.Millisecond)
		p, event, stored, began := c.logs(c.follower("orders")).Producer("orders"), make([]byte, 1024), uint64(0), c.Now()
		for i := range total {
			c.must(p.SendWait(c.ctx, 0, event, func(at topiclog.Cursor, err error) {
				if err == nil && at.Offset == i && stored == i {
					stored++
				}
			}))
		}
		c.must(p.Flush(c.ctx))
		rate := float64(stored) / (c.Now() - began).Seconds()
		c.check(stored == total && rate >= 20_000, "%d events were stored in order, %.0f a second", stored, rate)
		t.Logf("%.0f events a second", rate)
	})
}

func TestProducerCompressesSeveralBatchesAndKeepsTheirOrder(t *testing.T) {
	simulate(t, testkit.Scenario{}, func(c *cluster) {
		c.create("orders", topic.Config{Partitions: 3, Settings: &topic.Settings{"log.compression": "s2"}})
		n, sent := c.follower("orders"), c.traffic()
		p := c.logs(n).Producer("orders")
		var want []string
		for i, size := range []int{512 << 10, 300, 512 << 10, 20 << 10, 512 << 10, 300} { // each is a batch
			want = append(want, numbered(i, size))
			for partition := range uint32(3) {
				c.must(p.Send(partition, []byte(want[i]), func(at topiclog.Cursor, err error) {
					c.check(err == nil && at.Offset == uint64(i), "event %d is at %v; error %v", i, at, err)
				}))
			}
		}
		c.must(p.Flush(c.ctx))
		c.check(sent() < 1<<20, "%d bytes were sent", sent())
		c.expect(n, "orders", fromStart, want...)
	})
}

func TestActorProducesInOrderThroughFailovers(t *testing.T) {
	await.Medium(t)
	simulate(t, testkit.Scenario{Nodes: 4}, func(c *cluster) {
		c.create("orders", topic.Config{Partitions: 1})
		c.setLinks(0, 5*time.Millisecond)
		n, next := c.outsider("orders"), 0
		p := c.logs(n).Producer("orders")
		var want []string
		pid, err := n.Spawn(actor.PropsFromFunc(func(ctx actor.Context) {
			switch m := ctx.Message().(type) {
			case int:
				c.must(p.Send(0, []byte(want[m]), topiclog.Notify(ctx, m)))
			case topiclog.Produced[int]:
				c.check(m.Err == nil && m.Tag == next && m.Cursor.Offset == uint64(next), "%+v, want number %d", m, next)
				next++
			}
		}), "shop")
		c.must(err)
		for i := range 300 {
			want = append(want, label(i))
			if i%100 > 46 && i%100 < 53 { // so that several batches are in flight at the failover
				want[i] = numbered(i, 64<<10)
			}
			n.System().Root.Send(pid, i)
			if c.sleep(2 * time.Millisecond); i%100 == 50 {
				c.restart(c.leader("orders"))
			} else if i%100 == 99 {
				c.sleep(2 * time.Minute) // its actor ends, and the leader forgets it
			}
		}
		c.check(next == 300, "%d events have their outcomes", next)
		c.expect(n, "orders", fromStart, want...)
	})
}

func TestProducerStopsAtAFailureUntilItIsResumed(t *testing.T) {
	await.Medium(t)
	simulate(t, testkit.Scenario{}, func(c *cluster) {
		c.create("orders", topic.Config{Partitions: 1})
		leader := c.leader("orders")
		p := c.logs(leader).Producer("orders")
		c.must(p.Send(7, nil, nil))
		c.must(p.Send(0, []byte("tea"), nil))
		c.check(errors.Is(p.Flush(c.ctx), partition.ErrNotFound) && errors.Is(p.Flush(c.ctx), partition.ErrNotFound), "a missing partition isn't reported")
		p.Resume(7)
		c.must(p.Flush(c.ctx))

		for _, n := range c.NodesWithout(leader) {
			n.AppDisk().SetModel(testkit.AppDiskModel{Stalled: true})
		}
		var outcomes []error
		var refusal error
		for i := 0; refusal == nil; i++ {
			refusal = p.Send(0, []byte(numbered(i, 500<<10)), func(_ topiclog.Cursor, err error) { outcomes = append(outcomes, err) })
		}
		c.check(errors.Is(refusal, partition.ErrBusy) && errors.Is(p.Flush(c.ctx), partition.ErrUnknownOutcome), "the limit gives %v", refusal)
		c.check(len(outcomes) > 40 && len(outcomes) <= 50, "the producer has taken %d events", len(outcomes))
		for i, err := range append(outcomes, p.Send(0, nil, nil)) {
			c.check(errors.Is(err, partition.ErrUnknownOutcome) == (i < 5) && errors.Is(err, topiclog.ErrProducerStopped) == (i >= 5), "event %d: %v", i, err)
		}
		for _, n := range c.Nodes() {
			n.AppDisk().SetModel(testkit.AppDiskModel{})
		}
		p.Resume(0)
		c.must(errors.Join(p.Send(0, []byte("milk"), nil), p.Flush(c.ctx)))
		got, _, err := c.read(leader, "orders", fromStart)
		c.check(err == nil && len(got) == 7 && got[6] == "milk", "the log has %.5q; error %v", got, err)
	})
}
