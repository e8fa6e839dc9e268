package topiclog_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/internal/fortests/await"
	"github.com/hupe1980/rivven-cluster/ringactor/topic"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/internal/exchange"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/internal/logpb"
	"github.com/hupe1980/rivven-cluster/testkit"
)

// find returns the file and the byte at which a node stores a text, or "".
func find(n *testkit.Node, text string) (name string, at int) {
	for _, name := range n.AppDisk().Names() {
		if at := bytes.Index(n.AppDisk().Content(name), []byte(text)); at >= 0 {
			return name, at
		}
	}
	return "", 0
}

func stores(n *testkit.Node, text string) bool {
	name, _ := find(n, text)
	return name != ""
}

func flipByte(n *testkit.Node, name string, at int) {
	content := slices.Clone(n.AppDisk().Content(name))
	content[at] ^= 1
	n.AppDisk().SetContent(name, content)
}

func flip(n *testkit.Node, text string) {
	name, at := find(n, text)
	flipByte(n, name, at)
}

func removeFiles(n *testkit.Node, suffixes ...string) {
	for _, name := range n.AppDisk().Names() {
		if slices.ContainsFunc(suffixes, func(suffix string) bool { return strings.HasSuffix(name, suffix) }) {
			n.AppDisk().SetContent(name, nil)
		}
	}
}

func (c *cluster) awaitEverywhere(limit time.Duration, events ...string) {
	until := c.Now() + limit
	for _, n := range c.Nodes() {
		for _, event := range events {
			for !stores(n, event) && c.Now() < until && c.ctx.Err() == nil {
				c.sleep(time.Second)
			}
			c.check(stores(n, event), "node %d lacks %.20q", n.ID(), event)
		}
	}
}

func (c *cluster) sumOfEpochs(name string) (sum uint64) {
	for p := range c.View().Table().PartitionsOf(name) {
		sum += p.LeaderEpoch
	}
	return sum
}

func TestFullDisksStopOnlyAppends(t *testing.T) {
	const partitions = 12
	capacity := await.ScaleLong[int64](6<<20, 120<<20)
	event := make([]byte, capacity/240)
	simulate(t, testkit.Scenario{}, func(c *cluster) {
		for _, n := range c.Nodes() {
			n.AppDisk().SetModel(testkit.AppDiskModel{Capacity: capacity})
		}
		c.create("orders", topic.Config{Partitions: partitions})
		c.create("others", topic.Config{Partitions: 1})
		c.append(c.Node(1), "others", "tea")
		logs, epochs, refused := c.logs(c.Node(1)), c.sumOfEpochs("orders"), 0
		var stored [partitions]uint64
		for p := range uint32(partitions) {
			c.Go("producer", func(ctx context.Context) {
				for ctx.Err() == nil {
					if _, err := logs.Append(ctx, "orders", p, event); err != nil {
						c.check(errors.Is(err, partition.ErrOverBudget), "partition %d: %v", p, err)
						refused++
						return
					}
					stored[p]++
				}
			})
		}
		c.await("all producers are refused", time.Minute, func() bool { return refused == partitions })
		c.sleep(time.Minute)
		c.check(c.sumOfEpochs("orders") <= epochs+2*partitions, "the epochs have risen by %d", c.sumOfEpochs("orders")-epochs)
		c.restart(c.Node(2))
		for p := range uint32(partitions) {
			for event, err := range logs.Read(c.ctx, "orders", p, topiclog.Cursor{Offset: stored[p] - 1}) {
				c.check(err == nil && event.Behind == 0, "partition %d has %d more events than were acknowledged; error %v", p, event.Behind, err)
				break
			}
		}
		c.expect(c.Node(1), "others", fromStart, "tea")
		before := storedBytes(c.Node(1))
		_, err := logs.Trim(c.ctx, "orders", 0, topiclog.Cursor{Offset: 2})
		c.sleep(time.Second)
		c.check(err == nil && storedBytes(c.Node(1)) < before-len(event), "a trim has freed %d bytes; error %v", before-storedBytes(c.Node(1)), err)
		c.set("orders", "log.max_bytes", fmt.Sprint(capacity/partitions/2, "B"))
		c.sleep(3 * time.Second)
		c.append(c.Node(1), "others", "milk")
		c.awaitInSync("orders", time.Minute)
	})
}

func TestOneFullDiskDoesNotStopThePartition(t *testing.T) {
	await.Medium(t)
	for _, leads := range []bool{false, true} {
		simulate(t, testkit.Scenario{}, func(c *cluster) {
			c.create("orders", withRecords("false"))
			small := map[bool]*testkit.Node{true: c.leader("orders"), false: c.follower("orders")}[leads]
			small.AppDisk().SetModel(testkit.AppDiskModel{Capacity: 200 << 10})
			c.sleep(2 * time.Second)
			began := c.Now()
			events := c.appendMany("orders", 400)
			free, _, _ := small.AppDisk().Room()
			c.check(c.Now()-began < 5*time.Second && free > 0 && !c.isInSync("orders"), "the appends took %v, and left %d bytes", c.Now()-began, free)
			_, err := c.logs(small).Trim(c.ctx, "orders", 0, topiclog.Cursor{Offset: 350}) // that is past the end of its copy
			c.must(err)
			c.awaitInSync("orders", 10*time.Second)
			c.awaitEverywhere(0, events[350:]...)
		})
	}
}

func TestFullCopyThatLacksNoEventRejoins(t *testing.T) {
	for missedEpochs := range 4 {
		simulateOnce(t, testkit.Scenario{}, func(c *cluster) {
			c.create("orders", topic.Config{Partitions: 1})
			c.appendMany("orders", 400)
			full := c.follower("orders")
			c.crash(full)
			c.sleep(20 * time.Second)
			for range missedEpochs {
				c.elect("orders", c.NodesWithout(full, c.leader("orders"))[0])
				c.sleep(time.Second)
			}
			full.AppDisk().SetModel(testkit.AppDiskModel{Capacity: int64(storedBytes(full)) * 33 / 32})
			c.restart(full)
			c.awaitInSync("orders", 10*time.Second)
			c.check(c.View().Table().Partition("orders", 0).CopyOn(uint64(full.ID())).GetFull(), "the disk has room")
		})
	}
}

// Another program takes the last byte of each disk, so that not even a new epoch can begin.
func TestDisksWithoutAnyRoomCanBeReadAndTrimmed(t *testing.T) {
	simulate(t, testkit.Scenario{}, func(c *cluster) {
		c.create("orders", topic.Config{Partitions: 1})
		events, n := c.appendMany("orders", 50), c.follower("orders")
		c.sleep(3 * time.Second) // until all replicas know that the last event is safe
		for _, n := range c.Nodes() {
			n.AppDisk().SetModel(testkit.AppDiskModel{Capacity: int64(storedBytes(n))})
		}
		c.restart(c.leader("orders"))
		got, _, err := c.read(n, "orders", fromStart)
		c.check(slices.Equal(got, events) && c.sumOfEpochs("orders") < 6, "%d events were read in %d epochs; error %v", len(got), c.sumOfEpochs("orders"), err)
		c.set("orders", "log.max_bytes", "10KiB")
		c.sleep(15 * time.Second)
		c.append(n, "orders", "tea")
		c.awaitInSync("orders", 10*time.Second)
	})
}

func TestMissingFilesCostOnlyTheirOwnEvents(t *testing.T) {
	for _, suffixes := range [][]string{{".head"}, {".head", ".state"}, {"01.seg"}} {
		simulate(t, testkit.Scenario{}, func(c *cluster) {
			c.create("orders", topic.Config{Partitions: 1})
			events := c.appendMany("orders", 30) // a file has four
			_, err := c.logs(c.Node(1)).Trim(c.ctx, "orders", 0, topiclog.Cursor{Offset: 5})
			c.must(err)
			c.crash(c.Nodes()...)
			for _, n := range c.Nodes() {
				removeFiles(n, suffixes...)
			}
			c.restart(c.Nodes()...)
			c.sleep(20 * time.Second)
			c.awaitEverywhere(0, events[8:]...)
			if len(suffixes) == 2 { // no copy can prove that it is complete
				c.must(c.topics().Elect(c.ctx, "orders", 0, topic.Election{AcceptLoss: true}))
			}
			c.append(c.Node(1), "orders", "tea")
			c.expect(c.Node(1), "orders", topiclog.Cursor{Offset: 8}, append(events[8:], "tea")...)
			c.awaitInSync("orders", time.Minute)
		})
	}
}

func TestCopyWithoutItsHeadTakesTheStartOfTheOthers(t *testing.T) {
	simulate(t, testkit.Scenario{}, func(c *cluster) {
		c.create("orders", topic.Config{Partitions: 1})
		events, n := c.appendMany("orders", 200), c.follower("orders")
		_, err := c.logs(n).Trim(c.ctx, "orders", 0, topiclog.Cursor{Offset: 2})
		c.must(err)
		c.crash(n)
		removeFiles(n, ".head", ".state")
		c.sleep(10 * time.Second)
		sent := c.traffic()
		c.restart(n)
		c.awaitInSync("orders", time.Minute)
		c.awaitEverywhere(5*time.Second, events[2:4]...)
		c.check(sent() < 100<<10, "%d bytes were sent", sent())
		c.elect("orders", n)
		c.expect(n, "orders", fromStart, events[2:]...)
	})
}

func TestOnlyCopyOutlivesADamagedHeader(t *testing.T) {
	simulate(t, testkit.Scenario{}, func(c *cluster) {
		c.create("orders", topic.Config{Partitions: 1, ReplicationFactor: 1})
		events, n := c.appendMany("orders", 30), c.leader("orders")
		name, _ := find(n, label(5))
		flipByte(n, name, 25)
		c.restart(n)
		c.expect(n, "orders", fromStart, events...)
	})
}

func TestCopiesWithDifferentDamageMendEachOther(t *testing.T) {
	simulate(t, testkit.Scenario{}, func(c *cluster) {
		c.create("orders", topic.Config{Partitions: 1})
		events := c.appendMany("orders", 30)
		for i, n := range append([]*testkit.Node{c.leader("orders")}, c.NodesWithout(c.leader("orders"))...) {
			flip(n, label(2+5*i))
		}
		name, at := find(c.Node(1), label(20))
		c.Node(1).AppDisk().SetUnreadable(name, int64(at), 1)
		for _, n := range c.Nodes() {
			c.expect(n, "orders", fromStart, events...)
		}
		c.append(c.Node(1), "orders", "tea")
		c.awaitEverywhere(time.Second, events...)
		c.expect(c.Node(1), "orders", topiclog.Cursor{Offset: 20}, append(events[20:], "tea")...)
		c.sleep(time.Second)
		_, err := c.Node(1).AppDisk().Read(c.ctx, name, int64(at), 1)
		c.check(err == nil && c.isInSync("orders"), "a copy has left the in-sync set, or a block still gives %v", err)
	})
}

func TestUnreadDamageAndAReplacedDiskLoseNothing(t *testing.T) {
	await.Medium(t)
	simulate(t, testkit.Scenario{}, func(c *cluster) {
		c.create("orders", topic.Config{Partitions: 1})
		events, replaced := c.appendMany("orders", 30), c.leader("orders")
		for i, n := range c.NodesWithout(replaced) {
			flip(n, label(2+5*i))
			flip(n, label(17-5*i))
		}
		c.now(replaced.WipeAppDisk)
		c.restart(replaced)
		c.sleep(10 * time.Second)
		c.awaitInSync("orders", time.Minute)
		c.expect(replaced, "orders", fromStart, events...)
		c.awaitEverywhere(11*time.Minute, events...) // the scrub finds the rest
	})
}

func TestMendingOneBitMovesLittle(t *testing.T) {
	size := await.ScaleLong(8, 200)
	simulate(t, testkit.Scenario{}, func(c *cluster) {
		c.create("orders", topic.Config{Partitions: 1, ReplicationFactor: 2})
		n := c.leader("orders")
		for i := range size {
			c.append(n, "orders", label(i)+string(make([]byte, 1<<20-20)))
		}
		flip(n, label(1))
		sent := c.traffic()
		for _, err := range c.logs(n).Read(c.ctx, "orders", 0, topiclog.Cursor{Offset: 1}) {
			c.must(err)
			break
		}
		c.sleep(10 * time.Second)
		c.check(stores(n, label(1)) && sent() < 4<<20, "%d bytes were sent", sent())
		c.readBytes = 0
		c.restart(n)
		c.sleep(10 * time.Second)
		c.check(c.readBytes < 5<<20, "a start has read %d bytes", c.readBytes)
	})
}

func TestOwnStorageIsCopiedOnlyFromAnIntactSource(t *testing.T) {
	for _, damaged := range []int{1, 3} {
		simulate(t, testkit.Scenario{}, func(c *cluster) {
			c.create("own", topic.Config{Partitions: 1})
			events, first := c.appendMany("own", 30), c.leader("own")
			for i, n := range append([]*testkit.Node{first}, c.NodesWithout(first)...)[:damaged] {
				flip(n, label(2+5*i))
			}
			c.sleep(time.Second)
			c.expect(first, "own", fromStart, events...)
			c.sleep(time.Minute)
			c.awaitInSync("own", time.Minute)
			c.awaitEverywhere(0, events[20:]...)
			c.check(stores(first, label(2)) == (damaged == 1), "with %d damaged copies, mended is %t", damaged, damaged != 1)
			c.append(first, "own", "tea")
			c.expect(first, "own", fromStart, append(events, "tea")...)
		})
	}
}

func TestOneWrongClockRemovesNothing(t *testing.T) {
	const days = 24 * time.Hour
	for _, jump := range []time.Duration{8 * days, -8 * days} {
		simulate(t, testkit.Scenario{}, func(c *cluster) {
			c.create("orders", topic.Config{Partitions: 1, Settings: &topic.Settings{"log.max_age": "7d"}})
			c.create("others", topic.Config{Partitions: 1, Settings: &topic.Settings{"log.max_age": "7d"}})
			n := c.leader("orders")
			c.elect("orders", n)
			c.elect("others", n)
			c.append(n, "orders", "tea")
			c.now(func() { n.JumpClock(jump) })
			c.append(n, "orders", "milk")
			c.append(n, "others", "milk")
			c.sleep(12 * time.Second)
			c.now(func() { n.JumpClock(-jump) })
			c.append(n, "others", "honey")
			c.sleep(12 * time.Second)
			start, _, err := c.logs(n).Bounds(c.ctx, "orders", 0)
			c.check(err == nil && start.Offset == 0, "the log starts at %d; error %v", start.Offset, err)
			c.expect(n, "orders", fromStart, "tea", "milk")
			c.expect(n, "others", fromStart, "milk", "honey")

			c.set("others", "log.max_age", "10s") // nor does it keep anything for longer
			c.sleep(6 * time.Second)
			c.expectLost(n, "others", topiclog.Cursor{Offset: 1}, 2)
		})
	}
}

func TestLateReportDoesNotConfirmAShorterLog(t *testing.T) {
	simulate(t, testkit.Scenario{}, func(c *cluster) {
		c.create("orders", topic.Config{Partitions: 1})
		leader, n := c.leader("orders"), c.follower("orders")
		c.append(leader, "orders", "tea")
		shorter := map[string][]byte{}
		for _, name := range n.AppDisk().Names() {
			shorter[name] = slices.Clone(n.AppDisk().Content(name))
		}
		var old *logpb.Report
		isLate := false
		c.On(testkit.Match{Kind: "turn", Node: leader.ID(), Message: (*logpb.Frame)(nil)}, func(e testkit.Event) {
			for _, note := range e.Message.(*logpb.Frame).Notes {
				if e.Message.(*logpb.Frame).Node == n.NodeID() && isLate {
					note.Report = old
				} else if e.Message.(*logpb.Frame).Node == n.NodeID() {
					old = note.Report
				}
			}
		})
		c.On(testkit.Match{Kind: "turn", Node: n.ID(), Message: (*exchange.Received)(nil)}, func(e testkit.Event) {
			if isLate {
				e.Message.(*exchange.Received).Note.Order.Batches = nil
			}
		})
		c.append(leader, "orders", "milk")
		c.crash(n)
		for _, name := range n.AppDisk().Names() {
			n.AppDisk().SetContent(name, shorter[name])
		}
		generation := c.View().Table().Partition("orders", 0).CopyOn(n.NodeID()).Generation
		isLate = true
		c.restart(n)
		for range 30 {
			c.sleep(100 * time.Millisecond)
			isOpen := c.View().Table().Partition("orders", 0).CopyOn(n.NodeID()).Generation > generation
			c.check(old.End.Offset == 2 && !stores(n, "milk") && !(isOpen && c.isInSync("orders")), "a copy without an acknowledged event is in sync")
		}
		isLate = false
		c.awaitInSync("orders", time.Minute)
		c.awaitEverywhere(0, "milk")
	})
}

func TestDamagedCopyIsNoReasonToDropAnother(t *testing.T) {
	for _, name := range []string{"orders", "own"} {
		simulate(t, testkit.Scenario{}, func(c *cluster) {
			c.create(name, topic.Config{Partitions: 1})
			events := c.appendMany(name, 30)
			for i, n := range c.Nodes() {
				flip(n, label(2+5*i))
			}
			if c.sleep(time.Second); name == "own" { // so that all three report damage
				for _, n := range c.Nodes() {
					c.expect(n, name, fromStart, events...)
				}
			}
			c.must(c.topics().Update(c.ctx, name, topic.Update{ReplicationFactor: 1, MinInSync: 1}))
			c.sleep(time.Minute)
			c.expect(c.Node(1), name, fromStart, events...)
			c.check(name == "own" || len(c.View().Table().Partition(name, 0).Replicas) == 1, "the move hasn't ended")
		})
	}
}
