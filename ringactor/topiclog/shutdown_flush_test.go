package topiclog_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/topic"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog"
	"github.com/hupe1980/rivven-cluster/testkit"
)

// createSlow creates the topic "orders", and then makes each sync of a log take a while.
func (c *cluster) createSlow(sync time.Duration) {
	c.create("orders", topic.Config{Partitions: 1})
	c.syncDelay = func(string) time.Duration { return sync }
}

// expectAfterRestart starts a stopped node again, and checks how many events "orders" has.
func (c *cluster) expectAfterRestart(n *testkit.Node, want int) {
	c.syncDelay = nil
	c.crash(n)
	c.restart(n)
	_, end, err := c.logs(n).Bounds(c.ctx, "orders", 0)
	c.check(err == nil && end.Offset == uint64(want), "the log has %d of %d events; error %v", end.Offset, want, err)
}

func TestOrderlyStopStoresABurst(t *testing.T) {
	simulate(t, testkit.Scenario{}, func(c *cluster) {
		const count = 50_001
		c.createSlow(50 * time.Millisecond)
		n := c.follower("orders")
		running := n.Running()
		producers := []*topiclog.Producer{topiclog.SharedProducer(n.System(), "orders"), c.logs(n).Producer("orders")}
		for i := range count {
			c.must(producers[i%2].Send(0, []byte(numbered(i, 100)), nil))
		}
		c.shutDown(n, true)
		c.must(running.Err())
		c.expectAfterRestart(n, count)
	})
}

func TestOrderlyStopStoresOrRefusesEachEventOfAStream(t *testing.T) {
	for name, pick := range map[string]func(*cluster, string) *testkit.Node{
		"on the leader": (*cluster).leader,
		"on a follower": (*cluster).follower,
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, testkit.Scenario{}, func(c *cluster) {
				c.createSlow(200 * time.Millisecond)
				n := pick(c, "orders")
				running, producer := n.Running(), c.logs(n).Producer("orders")
				accepted := 0
				var refusal error
				var send func()
				send = func() {
					if refusal = producer.Send(0, []byte("tea"), nil); refusal == nil {
						accepted++
						c.After(time.Millisecond, send)
					}
				}
				c.now(send)
				c.sleep(time.Second)
				c.shutDown(n, true)
				c.sleep(time.Second)
				c.check(errors.Is(refusal, partition.ErrUnavailable), "Send ends with %v", refusal)
				c.must(running.Err())
				c.expectAfterRestart(n, accepted)
			})
		})
	}
}

func TestOrderlyStopStoresTheLastEventsOfAnActor(t *testing.T) {
	const count = 3000
	var host *actor.ActorSystem
	var onStop func(actor.Context)
	s := scripted(testkit.Scenario{}, func(c *cluster) {
		c.sleep(time.Minute) // until the singleton has stopped moving for balance
		c.createSlow(50 * time.Millisecond)
		c.await("the singleton runs", time.Minute, func() bool { return host != nil })
		onStop = func(ctx actor.Context) {
			onStop = nil
			for i := range count {
				c.must(topiclog.SharedProducer(ctx.ActorSystem(), "orders").Send(0, []byte(numbered(i, 1000)), nil))
			}
		}
		for _, n := range c.Nodes() {
			if n.System() == host {
				c.shutDown(n, true)
				c.expectAfterRestart(n, count)
				return
			}
		}
		c.check(false, "no node runs the singleton")
	})
	s.Kinds = append(s.Kinds, ringactor.Singleton("till", actor.PropsFromFunc(func(ctx actor.Context) {
		switch ctx.Message().(type) {
		case *actor.Started:
			host = ctx.ActorSystem()
		case *actor.Stopping:
			if onStop != nil {
				onStop(ctx)
			}
		}
	})))
	testkit.Run(t, s)
}

func TestOrderlyStopCountsTheEventsThatAreLeft(t *testing.T) {
	simulate(t, testkit.Scenario{}, func(c *cluster) {
		c.create("orders", topic.Config{Partitions: 1, ReplicationFactor: 1})
		c.create("invoices", topic.Config{Partitions: 1})
		leader, n := c.leader("orders"), c.follower("orders")
		running := n.Running()
		c.crash(leader)
		for i := range 7 {
			c.must(topiclog.SharedProducer(n.System(), "orders").Send(0, []byte(label(i)), nil))
			c.must(topiclog.SharedProducer(n.System(), "invoices").Send(0, []byte(label(i)), nil))
		}
		c.shutDown(n, true)
		c.check(strings.Contains(fmt.Sprint(running.Err()), " 7 events"), "the node has stopped with %v", running.Err())
		c.crash(n)
		c.restart(n, leader)
	})
}
