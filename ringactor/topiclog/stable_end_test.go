package topiclog_test

import (
	"fmt"
	"math"
	"strings"
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/internal/fortests/await"
	"github.com/hupe1980/rivven-cluster/internal/fortests/workloads"
	"github.com/hupe1980/rivven-cluster/internal/messages/ledger"
	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/ringactor/topic"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog"
	"github.com/hupe1980/rivven-cluster/testkit"
)

func TestStableEndNeedsNoClock(t *testing.T) {
	simulate(t, testkit.Scenario{}, func(c *cluster) {
		c.create("orders", withRecords("true"))
		c.put(c.Node(1), "plain=1")
		w := c.newWriter(c.Node(1), "w")
		for _, n := range c.NodesWithout(c.leader("orders")) {
			n.JumpClock(time.Hour)
		}
		c.leader("orders").JumpClock(-time.Hour)
		w.write("open=1")
		c.put(c.Node(1), "plain=2")
		c.expectStableEnd(1)
	})
}

func TestStableEndGoesOnOnceLostRecordsAreGone(t *testing.T) {
	simulate(t, testkit.Scenario{}, func(c *cluster) {
		c.create("orders", withRecords("true"))
		c.putLost("orders", "lost=1")
		afterFirst := c.put(c.Node(1), "plain=1")
		c.putLost("orders", "lost=2")
		afterSecond := c.put(c.Node(1), "plain=2")
		c.put(c.Node(1), "plain=3")
		c.expectStableEnd(0)
		c.trimThrough(afterFirst)
		c.expectStableEnd(2)
		c.trimThrough(afterSecond)
		c.expectStableEnd(5)
	})
}

// The transaction has 20 MiB, so each replica has saved its table a few times.
func TestStableEndIsFoundWithoutReadingTheLog(t *testing.T) {
	await.Medium(t)
	simulate(t, testkit.Scenario{}, func(c *cluster) {
		c.create("orders", withRecords("true"))
		c.newWriter(c.Node(1), "done").write("committed=1").commit()
		w := c.newWriter(c.Node(1), "w")
		for range 40 {
			w.write("open=" + strings.Repeat(" ", 512<<10))
		}
		expect := func(when string, want uint64) {
			read := c.readsDuring(func() { c.expectStableEnd(want) })
			c.check(read < 4<<10, "%s, the stable end has cost reads of %d bytes", when, read)
		}
		expect("at first", 1)
		c.elect("orders", c.follower("orders"))
		expect("with a new leader", 1)
		c.crash(c.Nodes()...)
		c.restart(c.Nodes()...)
		c.sleep(20 * time.Second)
		expect("after a restart", 1)
		w.commit()
		c.sleep(3 * time.Second)
		expect("after the commit", 41)
	})
}

func fiveVoters(_ int, cfg *node.Config) {
	cfg.Raft.Profile = ""
	cfg.Raft.TargetVoters = 5
}

// stopLedger kills two of its three replicas, and returns the other nodes.
func (c *cluster) stopLedger() (dead, alive []*testkit.Node) {
	for _, r := range c.View().Table().KindPartition(ledger.KindName, 0).GetReplicas()[:2] {
		dead = append(dead, c.Node(int(r.NodeId)))
	}
	c.crash(dead...)
	return dead, c.NodesWithout(dead...)
}

func TestStableEndOfALogWithoutTransactionsNeedsNoLedger(t *testing.T) {
	await.Medium(t)
	simulate(t, testkit.Scenario{Nodes: 5, Configure: fiveVoters}, func(c *cluster) {
		c.create("orders", withRecords("true"))
		for i := range 10 {
			c.put(c.Node(1), fmt.Sprint("plain=", i, strings.Repeat(" ", 512<<10)))
		}
		c.create("others", withRecords("true"))
		c.must(c.newWriter(c.Node(1), "w").tryWrite(c.ctx, "others", "open=1"))
		c.setFactor("orders", 5)
		c.awaitCopies("orders", 5)
		c.must(c.topics().Update(c.ctx, "orders", topic.Update{MinInSync: 2}))
		dead, alive := c.stopLedger()
		expect := func(when string, within time.Duration) {
			c.sleep(time.Minute)
			began := c.Now()
			end, err := topiclog.RawOf(c.logs(alive[0])).StableEnds()(c.ctx, "orders", 0)
			took := c.Now() - began
			c.check(err == nil && end.Offset == 10 && took < within, "%s, the stable end is %v after %v: %v", when, end, took, err)
		}
		expect("without the ledger", 20*time.Millisecond)
		c.crash(alive...)
		c.restart(alive...)
		expect("after a restart", 3*time.Second)
		expect("from then on", 20*time.Millisecond)
		c.restart(dead...)
	})
}

func init() {
	// Clients ask for the ends of all partitions at once. Some of them have transactions all the time, and some never.
	for name, hasTransaction := range map[string]bool{"stable-ends-without-transactions": false, "stable-ends-beside-a-transaction": true} {
		addWorkload(name, testkit.Scenario{}, func(c *cluster, sheet *workloads.Sheet) {
			const partitions = 50
			c.create("orders", topic.Config{Partitions: partitions})
			logs, w := topiclog.RawOf(c.logs(c.Node(1))), c.newWriter(c.Node(1), "w")
			join := &ledger.Join{Id: w.id, Identity: w.identity, MayAdd: true, Topics: []string{"orders"}}
			number, err := topiclog.LedgerOf(c.Node(1).System()).Join(c.ctx, join)
			for p := uint32(0); hasTransaction && p < partitions && err == nil; p++ {
				_, err = logs.AppendIn(c.ctx, number, "orders", p, keyed("open=1"))
			}
			c.must(err)
			timeAll := func(ask func(uint32) error) float64 {
				began := c.Now()
				for p := range uint32(partitions) {
					c.must(ask(p))
				}
				return float64(c.Now() - began)
			}
			askPlain := func(p uint32) error {
				_, _, err := c.logs(c.Node(1)).Bounds(c.ctx, "orders", p)
				return err
			}
			timeAll(askPlain)
			stableEnd := logs.StableEnds()
			ratio := timeAll(func(p uint32) error {
				_, err := stableEnd(c.ctx, "orders", p)
				return err
			}) / timeAll(askPlain)
			c.check(ratio < 1.3, "the stable ends take %.1f times as long as the plain ones", ratio)
			sheet.Cost("time over that of plain ends", math.Round(100*ratio)/100)
		})
	}
}
