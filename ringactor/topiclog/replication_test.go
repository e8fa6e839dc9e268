package topiclog_test

import (
	"bytes"
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/internal/fortests/await"
	"github.com/hupe1980/rivven-cluster/internal/fortests/workloads"
	"github.com/hupe1980/rivven-cluster/ringactor/topic"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/internal/exchange"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/internal/logpb"
	"github.com/hupe1980/rivven-cluster/testkit"
)

func TestIdleLogsHaveNoMessagesAndNoTimers(t *testing.T) {
	simulate(t, testkit.Scenario{}, func(c *cluster) {
		c.create("orders", topic.Config{Partitions: 20})
		for p := range uint32(20) {
			_, err := c.logs(c.Node(1)).AppendStamped(c.ctx, "orders", p, topiclog.Stamp{Writer: 1}, []byte("tea"))
			c.must(err)
		}
		c.sleep(70 * time.Second)
		c.On(testkit.Match{Kind: "turn"}, func(e testkit.Event) {
			c.check(c.ctx == nil || e.Actor != exchange.Name && !strings.HasPrefix(e.Actor, "replica/"), "%v", e)
		})
		c.sleep(2 * time.Minute)
		c.ctx = nil
	})
}

// fill appends to each partition, in batches of 256 KiB.
func (c *cluster) fill(n *testkit.Node, name string, partitions uint32, batches int) {
	for p := range partitions {
		for range batches {
			_, err := c.logs(n).Append(c.ctx, name, p, slices.Repeat([][]byte{make([]byte, 1024)}, 256)...)
			c.must(err)
		}
	}
}

// medianWrite appends ten times a second while a condition holds.
func (c *cluster) medianWrite(n *testkit.Node, name string, goesOn func(count int) bool) time.Duration {
	return c.recordWrites(&workloads.Callers{}, n, name, goesOn)
}

// recordWrites is medianWrite for a row of TestWorkloads.
func (c *cluster) recordWrites(into *workloads.Callers, n *testkit.Node, name string, goesOn func(count int) bool) time.Duration {
	var took []time.Duration
	for ; len(took) == 0 || goesOn(len(took)) && c.ctx.Err() == nil; c.sleep(100 * time.Millisecond) {
		began := c.Now()
		c.append(n, name, "tea")
		into.Add(nil, began, c.Now())
		took = append(took, c.Now()-began)
	}
	slices.Sort(took)
	return took[len(took)/2]
}

func TestCatchingUpTakesWhatLiveTrafficLeaves(t *testing.T) {
	await.Medium(t)
	const partitions, batches = 48, 3
	simulate(t, testkit.Scenario{}, func(c *cluster) {
		away, n := c.Node(3), c.Node(1)
		c.create("archives", topic.Config{Partitions: partitions})
		c.create("orders", topic.Config{Partitions: 1})
		c.create("payments", topic.Config{Partitions: 1, MinInSync: 3})
		c.fill(n, "payments", 1, 8)
		c.now(away.WipeAppDisk)
		c.fill(n, "archives", partitions, batches)
		c.append(n, "orders", "tea")

		model := c.Net().Model()
		model.Bandwidth = 40e6 / 8
		c.now(func() { c.Net().SetModel(model) })
		usual := c.medianWrite(n, "orders", func(count int) bool { return count < 10 })
		received := 0
		c.On(testkit.Match{Kind: "turn", Node: away.ID(), Message: (*logpb.Frame)(nil)}, func(e testkit.Event) { received += e.Message.(*logpb.Frame).SizeVT() })
		c.restart(away)
		c.await("the node is copying", time.Minute, func() bool { return received > 64<<10 })
		c.awaitInSync("payments", 1500*time.Millisecond) // it is the longest gap, but its partition takes no writes
		c.awaitInSync("orders", 500*time.Millisecond)
		began := c.Now()
		during := c.medianWrite(n, "orders", func(int) bool {
			c.check(c.isInSync("orders"), "the other topic has lost a copy")
			return !c.isInSync("archives") && c.Now()-began < time.Minute
		})
		data := (partitions*batches + 8) << 18
		c.check(c.isInSync("archives") && c.Now()-began < 10*time.Second, "after %v the node has received %d of %d bytes", c.Now()-began, received, data)
		c.check(received >= data && received < data*105/100, "the node has received %d bytes for %d", received, data)
		c.check(during < usual+30*time.Millisecond, "writes take %v, and usually %v", during, usual)
	})
}

func TestCatchingUpFillsALongLink(t *testing.T) {
	await.Medium(t)
	simulate(t, testkit.Scenario{}, func(c *cluster) {
		c.create("orders", topic.Config{Partitions: 1})
		away, n := c.follower("orders"), c.leader("orders")
		c.now(away.WipeAppDisk)
		c.fill(n, "orders", 1, 128)
		model := c.Net().Model()
		model.Latency = testkit.Dist{Min: 30 * time.Millisecond}
		c.now(func() { c.Net().SetModel(model) })
		c.restart(away)
		c.await("the node is copying", time.Minute, func() bool { return len(away.AppDisk().Names()) > 1 })
		c.awaitInSync("orders", 6*time.Second) // the smallest window would take 30 s
	})
}

// lose empties the frames that arrive at a node and that a test picks, so that the node ignores them.
func (c *cluster) lose(at *testkit.Node, picks func(*logpb.Frame) bool) {
	c.On(testkit.Match{Kind: "turn", Node: at.ID(), Message: (*logpb.Frame)(nil)}, func(e testkit.Event) {
		if frame := e.Message.(*logpb.Frame); picks(frame) {
			frame.Reset()
		}
	})
}

func TestLastFrameIsSentAgainIfItWasLost(t *testing.T) {
	simulate(t, testkit.Scenario{}, func(c *cluster) {
		c.create("orders", topic.Config{Partitions: 1})
		leader := c.leader("orders")
		for _, n := range []*testkit.Node{c.follower("orders"), leader} { // a batch is lost, and then a report
			c.append(leader, "orders", "tea")
			c.sleep(time.Second)
			frames := 0
			c.lose(n, func(*logpb.Frame) bool { frames++; return frames == 1 })
			began := c.Now()
			c.append(leader, "orders", "milk")
			c.check(c.Now()-began > 200*time.Millisecond && c.Now()-began < time.Second, "the append took %v, want the time until a probe", c.Now()-began)
		}
	})
}

func TestCatchingUpOutlastsLostPieces(t *testing.T) {
	simulate(t, testkit.Scenario{}, func(c *cluster) {
		c.create("orders", topic.Config{Partitions: 4})
		away, n, frames := c.Node(3), c.Node(1), 0
		c.now(away.WipeAppDisk)
		c.fill(n, "orders", 4, 2)
		c.lose(away, func(*logpb.Frame) bool { frames++; return frames%25 == 0 && frames <= 200 })
		c.restart(away)
		c.await("the node is copying", time.Minute, func() bool { return frames > 25 })
		c.awaitInSync("orders", 5*time.Second)
		c.check(storedBytes(away) > 8*256*1024, "the node stores %d bytes", storedBytes(away))
	})
}

func TestLeaderWithAHungDiskGivesWay(t *testing.T) {
	simulate(t, testkit.Scenario{}, func(c *cluster) {
		c.create("orders", topic.Config{Partitions: 1})
		hung := c.leader("orders")
		c.append(hung, "orders", "tea")
		hung.AppDisk().SetModel(testkit.AppDiskModel{Stalled: true})
		c.append(hung, "orders", "milk")
		c.check(c.leader("orders") != hung, "the node still leads")
		hung.AppDisk().SetModel(testkit.AppDiskModel{})
		c.awaitInSync("orders", time.Minute)
		c.expect(hung, "orders", fromStart, "tea", "milk")
	})
}

func TestLogsGoOnAfterTheExchangeHasFailed(t *testing.T) {
	simulate(t, testkit.Scenario{AllowPanics: true}, func(c *cluster) {
		c.create("orders", topic.Config{Partitions: 1})
		var want []string
		for i := range 12 {
			n := c.Node(1 + i%3)
			c.After(time.Duration(i)*200*time.Microsecond, func() { n.System().Root.Send(n.PID(exchange.Name), &exchange.Tell{}) })
			began := c.Now()
			c.append(c.leader("orders"), "orders", numbered(i, 1))
			c.check(c.Now()-began < 3*time.Second && c.isInSync("orders"), "append %d took %v", i, c.Now()-began)
			want = append(want, numbered(i, 1))
			c.sleep(time.Second)
		}
		c.expect(c.Node(1), "orders", fromStart, want...)
	})
}

// The cluster has no spare node, so the copy can't simply be replaced.
func TestDamagedCopyIsMendedInPlace(t *testing.T) {
	simulate(t, testkit.Scenario{}, func(c *cluster) {
		c.create("orders", topic.Config{Partitions: 1})
		n := c.leader("orders")
		disk := n.AppDisk()
		holds := func(text string) bool {
			return slices.ContainsFunc(disk.Names(), func(name string) bool { return bytes.Contains(disk.Content(name), []byte(text)) })
		}
		want := []string{"fresh milk"}
		for i := range 16 { // so that the damage lies before the part that a start reads
			want = append(want, numbered(i, 1024))
		}
		for _, event := range want {
			c.append(n, "orders", event)
		}
		for _, name := range disk.Names() {
			disk.SetContent(name, bytes.Replace(disk.Content(name), []byte("fresh"), []byte("stale"), 1))
		}
		c.check(holds("stale milk"), "the leader's copy is not damaged")
		c.expect(n, "orders", fromStart, want...)
		c.await("the copy is mended", time.Minute, func() bool { return holds("fresh milk") && !holds("stale milk") })
		c.awaitInSync("orders", time.Minute)
	})
}

func TestOnlyCopyKeepsWhatIsNotDamaged(t *testing.T) {
	simulate(t, testkit.Scenario{}, func(c *cluster) {
		c.create("orders", topic.Config{Partitions: 1, ReplicationFactor: 1})
		n := c.leader("orders")
		c.append(n, "orders", "tea")
		c.append(n, "orders", "spoiled milk")
		after := c.append(n, "orders", "honey")
		for _, name := range n.AppDisk().Names() {
			n.AppDisk().SetContent(name, bytes.Replace(n.AppDisk().Content(name), []byte("spoiled"), []byte("Spoiled"), 1))
		}
		began := c.Now()
		got, _, err := c.read(n, "orders", fromStart)
		c.check(slices.Equal(got, []string{"tea"}) && errors.Is(err, partition.ErrUnavailable) && strings.Contains(err.Error(), "damaged") && c.Now()-began < time.Second,
			"the reader got %q and, after %v, %v", got, c.Now()-began, err)
		c.append(n, "orders", "jam")
		c.expect(n, "orders", after, "honey", "jam")
		c.must(c.topics().Update(c.ctx, "orders", topic.Update{ReplicationFactor: 2, MinInSync: 1}))
		c.sleep(2 * time.Second) // the new replica has stopped at the damage
		_, err = c.logs(n).Trim(c.ctx, "orders", 0, after)
		c.must(err)
		c.await("it has a second copy", 40*time.Second, func() bool { return len(c.View().Table().Partition("orders", 0).Isr) == 2 })
		c.expect(n, "orders", fromStart, "honey", "jam")
	})
}

func TestManyReadersShareOneLog(t *testing.T) {
	await.Medium(t)
	simulate(t, testkit.Scenario{}, func(c *cluster) {
		c.create("orders", topic.Config{Partitions: 1})
		n, done, asked := c.follower("orders"), 0, 0
		c.fill(n, "orders", 1, 1)
		c.sleep(time.Second)
		c.On(testkit.Match{Kind: "turn", Actor: exchange.Name, Message: (*logpb.Request)(nil)}, func(e testkit.Event) {
			if read := e.Message.(*logpb.Request).Read; read.GetFromCopy() && read.From.GetOffset() == 0 {
				asked += int(read.MaxBytes)
			}
		})
		for range 500 {
			c.Go("reader", func(ctx context.Context) {
				next := uint64(0)
				for event, err := range c.logs(n).Read(ctx, "orders", 0, fromStart) {
					c.check(err == nil && event.Offset == next, "offset %d, want %d; error %v", event.Offset, next, err)
					if next == 0 { // so that all hold their first pages at once
						_ = testkit.Sleep(ctx, time.Second)
					}
					if next++; next == 257 {
						break
					}
				}
				done++
			})
		}
		c.sleep(3 * time.Second)
		c.append(n, "orders", "tea")
		c.await("all have read the log", 5*time.Second, func() bool { return done == 500 })
		c.check(asked > 0 && asked <= 64<<20, "the readers ask for %d bytes at once", asked)
	})
}

func TestManyReadersKeepUpWithABusyLog(t *testing.T) {
	await.Medium(t)
	simulate(t, testkit.Scenario{}, func(c *cluster) {
		c.create("orders", topic.Config{Partitions: 1})
		n, done := c.follower("orders"), 0
		for _, n := range c.Nodes() {
			n.AppDisk().SetModel(testkit.AppDiskModel{Latency: testkit.Dist{Min: 5 * time.Millisecond}})
		}
		c.append(n, "orders", "tea")
		for range 3000 {
			c.Go("reader", func(ctx context.Context) {
				for event, err := range c.logs(n).Read(ctx, "orders", 0, fromStart) {
					if c.check(err == nil, "%v", err); event.Offset == 10 {
						break
					}
				}
				done++
			})
		}
		for began := c.Now(); done < 3000 && c.ctx.Err() == nil && c.Now() < began+2*time.Second; {
			c.append(n, "orders", "milk")
		}
		c.check(done == 3000, "%d readers have kept up", done)
	})
}
