package topiclog_test

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/inspection"
	"github.com/hupe1980/rivven-cluster/actors/live"
	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/internal/fortests/await"
	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/ringactor/topic"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/consumer"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/internal/compacted"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/internal/exchange"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/internal/logpb"
	"github.com/hupe1980/rivven-cluster/testkit"
)

// compactedWith returns the configuration of a topic that is cleaned within three seconds. more has further keys and values.
func compactedWith(more ...string) topic.Config {
	cfg := withRecords("true", append([]string{"log.compact", "true", "log.compact.max_lag", "1s"}, more...)...)
	delete(*cfg.Settings, "log.records")
	return cfg
}

func withReplicas(factor int, cfg topic.Config) topic.Config {
	cfg.ReplicationFactor, cfg.MinInSync = factor, 1
	return cfg
}

// put appends the records of keyed to "orders".
func (c *cluster) put(n *testkit.Node, texts ...string) topiclog.Cursor {
	at, err := c.logs(n).AppendRecords(c.ctx, "orders", 0, nil, keyed(texts...)...)
	c.must(err)
	return at
}

// table returns values for so many keys. From 2 KiB on, each gets a carrier of its own.
func table(keys, size int, version string) (values []string) {
	for i := range keys {
		values = append(values, label(i)+"="+version+strings.Repeat(" ", size))
	}
	return values
}

// putAndClean writes the values twice, and waits for the cleaner.
func (c *cluster) putAndClean(n *testkit.Node, values []string) {
	for chunk := range slices.Chunk(slices.Concat(values, values), 10) {
		c.put(n, chunk...)
	}
	c.sleep(10 * time.Second)
}

// askLeader sends a request past the client's rules.
func (c *cluster) askLeader(request *logpb.Request) (*logpb.Answer, error) {
	request.TopicId = fmt.Sprintf("%x", c.View().Table().Topic("orders").Id)
	system := c.leader("orders").System()
	return partition.Reply[*logpb.Answer](live.Ask(c.ctx, system, system.NewLocalPID(exchange.Name), request))
}

// finding returns the message and the advice of a finding, or "".
func (c *cluster) finding(cause client.Cause) string {
	system := c.leader("orders").System()
	answer, err := live.Ask(c.ctx, system, system.NewLocalPID(actors.NameNode), &node.GetDiagnosis{})
	if c.must(err); err == nil {
		for _, f := range answer.(*client.Diagnosis).Findings {
			if f.Cause == cause {
				return fmt.Sprintf("%+v", f)
			}
		}
	}
	return ""
}

func (c *cluster) expectFinding(cause client.Cause, text string) {
	got := c.finding(cause)
	c.check(strings.Contains(got, text) && (got == "") == (text == ""), "%s is %q, want %q", cause, got, text)
}

func TestCompactedLogHidesItsCleaner(t *testing.T) {
	await.Medium(t)
	new(billing).run(t, func(b *billing) {
		n := b.Node(1)
		b.must(b.topics().Delete(b.ctx, "orders"))
		b.create("orders", compactedWith("log.compact.keep_tombstones", "30s"))
		b.put(n, "a=1", "b=1", "c=1")
		b.sleep(100 * time.Millisecond)
		b.put(n, "a=2", "b", "d")
		b.sleep(25 * time.Second)
		b.expect(n, "orders", fromStart, "c=1", "a=2", "", "")
		b.sleep(15 * time.Second)
		after := b.expect(n, "orders", fromStart, "c=1", "a=2", "")
		start, end, err := b.logs(n).Bounds(b.ctx, "orders", 0)
		b.check(err == nil && start.Offset == 0 && end == after && end.Offset == 6, "the bounds are %v and %v: %v", start, end, err)
		page, err := b.logs(n).Fetch(b.ctx, "orders", 0, start, 1, 0)
		b.must(err)
		for shift, want := range []uint64{2, 3, 6} {
			at, err := b.logs(n).Seek(b.ctx, "orders", 0, page.Events[0].Time.Add(time.Duration(shift)*99*time.Millisecond))
			b.check(err == nil && at.Offset == want, "Seek finds %v, want offset %d: %v", at, want, err)
		}

		b.handled = nil
		b.reset(consumer.Target{Start: true})
		b.gets(10*time.Second, "c=1", "a=2", "")
		b.shows(inspection.ConsumerRunning, 6, 0, "")
		b.elect("orders", b.follower("orders"))
		b.put(n, "e=1")
		b.gets(10*time.Second, "e=1")
		b.expect(n, "orders", end, "e=1")
		b.sleep(5 * time.Minute)
		b.check(!slices.ContainsFunc(b.Nodes(), func(n *testkit.Node) bool { return stores(n, "b=1") }), "a deleted value is still on a disk")
	})
}

func TestCompactedLogIsCleanedWhenItHasDoubled(t *testing.T) {
	await.Medium(t)
	simulate(t, testkit.Scenario{}, func(c *cluster) {
		const live = 100 * 1000
		c.create("orders", withRecords("true", "log.compact", "true"))
		n := c.leader("orders")
		// A new base shows as a jump in the size of the log, because each append adds only a twentieth of the table.
		var growths []int
		grown := 0
		for round := range 12 {
			for chunk := range slices.Chunk(table(100, 1000, fmt.Sprint(round)), 5) {
				before := storedBytes(n)
				c.put(n, chunk...)
				c.sleep(500 * time.Millisecond)
				grown += live / 20
				if storedBytes(n) > before+live/2 && grown > live/20 { // a pass can go on through the next append
					growths, grown = append(growths, grown), 0
				}
				c.check(storedBytes(n) < 4*live, "a disk has %d bytes for %d", storedBytes(n), live)
			}
		}
		c.check(len(growths) >= 10, "the table was rewritten 11 times, and cleaned %d times", len(growths))
		for _, growth := range growths[min(1, len(growths)):] { // the first pass comes while the table still grows
			c.check(growth >= live*8/10 && growth <= live*11/10, "a log of %d live bytes was cleaned after it had grown by %v", live, growths)
		}
		c.sleep(2 * time.Minute)
		c.On(testkit.Match{Kind: "turn"}, func(e testkit.Event) {
			c.check(c.ctx == nil || e.Actor != exchange.Name && !strings.Contains(e.Actor, "cleaner"), "an idle log causes %v", e)
		})
		c.sleep(time.Minute)
		c.ctx = nil
	})
}

func TestCompactedTopicRefusesWhatWouldLoseValues(t *testing.T) {
	simulate(t, testkit.Scenario{}, func(c *cluster) {
		refuses := func(err error, text string) { c.expectRefusal(err, partition.ErrInvalid, text) }
		set := func(name, key, value string) error {
			return c.topics().Update(c.ctx, name, topic.Update{Settings: &topic.SettingsChange{Set: map[string]string{key: value}}})
		}
		refuses(c.topics().Create(c.ctx, "orders", compactedWith("log.max_age", "1h")), "last values")
		refuses(c.topics().Create(c.ctx, "orders", withRecords("false", "log.compact", "true")), "needs keys")
		refuses(c.topics().Create(c.ctx, "own", compactedWith()), "topiclog.Files")
		refuses(c.topics().Create(c.ctx, "plain", compactedWith()), "topiclog.Files")
		c.create("others", withRecords("true"))
		c.create("orders", compactedWith())
		refuses(set("others", "log.compact", "true"), "when a topic is created")
		refuses(set("others", "log.compact.max_lag", "1h"), "log.compact=true")
		refuses(set("orders", "log.compact", "false"), "when a topic is created")
		refuses(set("orders", "log.max_bytes", "1GB"), "last values")
		refuses(set("orders", "log.compact.min_lag", "2s"), "above the maximum")

		logs, key := c.logs(c.Node(1)), []byte("k")
		at := c.put(c.Node(1), "k=1")
		_, err := logs.Trim(c.ctx, "orders", 0, at)
		refuses(err, "can't be trimmed")
		forged := (&compacted.Hidden{Kind: compacted.Opening, Epoch: at.Epoch}).Encode()
		_, err = logs.Append(c.ctx, "orders", 0, forged)
		refuses(err, "needs a key")
		p := logs.Producer("orders")
		refuses(p.Send(0, forged, nil), "needs a key")
		refuses(p.Produce(c.ctx, topiclog.Record{Key: key}, topiclog.Record{}), "record 1")

		const overhead = 3
		tooLarge := topiclog.Record{Key: key, Data: make([]byte, compacted.MaxRecord-overhead+1)}
		_, err = logs.AppendRecords(c.ctx, "orders", 0, nil, tooLarge)
		c.expectRefusal(err, partition.ErrTooLarge, "compacted")
		want := []topiclog.Record{{Key: []byte{}, Data: forged, Headers: []topiclog.Header{{Key: "h"}}}, {Key: key, Data: tooLarge.Data[1:]}}
		c.must(p.Produce(c.ctx, want...))
		c.sleep(10 * time.Second)
		c.expectRecords("orders", 1, want...)
	})
}

func TestCompactedDataSaysWhatItIs(t *testing.T) {
	simulate(t, testkit.Scenario{}, func(c *cluster) {
		c.create("orders", withReplicas(1, compactedWith()))
		n, values := c.leader("orders"), table(3, 2048, "")
		c.putAndClean(n, values)
		c.check(stores(n, "RVTLOG2"), "the files have a format that older versions open")
		id, files := fmt.Sprintf("%x", c.View().Table().Topic("orders").Id), map[string][]byte{}
		names := n.AppDisk().Names()
		for _, name := range names {
			files[name] = slices.Clone(n.AppDisk().Content(name))
		}
		c.must(c.topics().Delete(c.ctx, "orders"))
		c.sleep(30 * time.Second)
		c.crash(n)
		for _, name := range names {
			n.AppDisk().SetContent(name, files[name])
		}
		c.restart(n)
		cfg := topic.Config{Partitions: 1, ReplicationFactor: 1, Adopt: id, Settings: &topic.Settings{"log.compact": "false"}}
		c.expectRefusal(c.topics().Create(c.ctx, "orders", cfg), partition.ErrInvalid, "log.compact=true")
		cfg.Settings = nil
		c.create("orders", cfg)
		c.expect(n, "orders", fromStart, values...)
		c.check(c.View().Table().Topic("orders").SettingsMap()["log.compact"] == "true", "the topic lacks its setting")
	})
}

func TestCompactedLogLosesOnlyItsDamagedCarrier(t *testing.T) {
	await.Medium(t)
	for _, damaged := range []int{2, 5} {
		simulate(t, testkit.Scenario{}, func(c *cluster) {
			c.create("orders", withReplicas(1, compactedWith("log.compact.keep_tombstones", "1m")))
			n, values := c.leader("orders"), table(6, 4096, "")
			c.putAndClean(n, values)
			c.crash(n)
			flipLast(n, values[damaged])
			c.restart(n)
			c.sleep(100 * time.Second)
			got, next, err := c.read(n, "orders", fromStart)
			gap, ok := errors.AsType[*topiclog.GapError](err)
			c.check(ok && len(got) == damaged && gap.Next.Offset == next.Offset+1, "%d records, and then %v", len(got), err)
			c.expectFinding(client.CauseCleanerStalled, "damaged in all copies")
			c.must(c.logs(n).AcceptGaps(c.ctx, "orders", 0))
			for range 2 { // before the next pass, and after it
				if after := c.expectLost(n, "orders", topiclog.Cursor{Offset: next.Offset}, next.Offset+1); damaged < 5 {
					c.expect(n, "orders", after, values[damaged+1:]...)
				}
				c.sleep(50 * time.Second)
			}
			c.expect(n, "orders", fromStart, slices.Delete(values, damaged, damaged+1)...)
		})
		if t.Failed() { // the hunt for a planted bug expects one failing plan
			return
		}
	}
}

// flipLast damages the newest copy of a text.
func flipLast(n *testkit.Node, text string) {
	var name string
	var at int
	for _, file := range n.AppDisk().Names() {
		if i := strings.LastIndex(string(n.AppDisk().Content(file)), text); i >= 0 && len(file) >= len(name) {
			name, at = file, i
		}
	}
	flipByte(n, name, at)
}

func TestCompactedLogIsTrimmedOnlyAfterItsCarriersWereRead(t *testing.T) {
	simulate(t, testkit.Scenario{}, func(c *cluster) {
		c.create("orders", withReplicas(1, withRecords("true", "log.compact", "true")))
		n, values := c.leader("orders"), table(6, 4096, "")
		c.putAndClean(n, values)
		flipLast(n, values[2])
		c.sleep(2 * time.Minute)
		c.must(c.logs(n).AcceptGaps(c.ctx, "orders", 0))
		c.sleep(2 * time.Minute)
		c.expect(n, "orders", fromStart, values...)
	})
}

func TestCompactedLogRefusesTheCleanerOfAnotherEpoch(t *testing.T) {
	simulate(t, testkit.Scenario{}, func(c *cluster) {
		c.create("orders", compactedWith())
		old := c.put(c.Node(1), "a=1")
		c.elect("orders", c.follower("orders"))
		now := c.put(c.Node(1), "b=1")
		_, err := c.askLeader(&logpb.Request{Trim: &logpb.Mark{Offset: 1}, CleanerEpoch: old.Epoch})
		c.expectRefusal(err, partition.ErrInvalid, "can't be trimmed")
		opening := logpb.Encode([][]byte{(&compacted.Hidden{Kind: compacted.Opening, Epoch: old.Epoch}).Encode()}, false)
		_, err = c.askLeader(&logpb.Request{Append: &logpb.Append{Batch: opening, Epoch: now.Epoch}})
		c.expectRefusal(err, partition.ErrInvalid, "leader has changed")
	})
}

// twoCopies creates a topic whose follower is down after a first record.
func (c *cluster) twoCopies() (leader, follower *testkit.Node) {
	c.create("orders", withReplicas(2, compactedWith()))
	leader = c.leader("orders")
	c.put(leader, "a=1")
	replicas := c.View().Table().Partition("orders", 0).Replicas
	follower = c.Node(int(replicas[0] + replicas[1] - leader.NodeID()))
	c.crash(follower)
	return leader, follower
}

func (c *cluster) acceptLoss() {
	c.sleep(20 * time.Second)
	c.must(c.topics().Elect(c.ctx, "orders", 0, topic.Election{AcceptLoss: true}))
	c.sleep(10 * time.Second)
}

func TestCompactedLogWithHalfABaseIsReported(t *testing.T) {
	simulate(t, testkit.Scenario{}, func(c *cluster) {
		former, next := c.twoCopies()
		values := table(40, 80_000, "")
		c.putAndClean(former, values)
		c.setLinks(4_000_000, time.Millisecond)
		c.restart(next)
		c.await("the copy has its first carriers", time.Minute, func() bool { return stores(next, label(1)) })
		c.crash(former)
		c.setLinks(1_000_000_000, time.Millisecond)
		c.acceptLoss()
		c.put(next, "z=1")
		got, at, err := c.read(next, "orders", fromStart)
		c.expectRefusal(err, partition.ErrUnavailable, "accept-loss")
		c.expectFinding(client.CauseTopicEventsLost, "older keys")
		c.must(c.logs(next).AcceptGaps(c.ctx, "orders", 0))
		for range 2 { // before the next pass, and after it
			again, _, err := c.read(next, "orders", fromStart)
			lost, ok := errors.AsType[*topiclog.LostError](err)
			if c.check(ok && slices.Equal(got, again), "%d records of the %d before %v, and then %v", len(again), len(got), at, err); ok {
				c.expect(next, "orders", lost.Next, "z=1")
			}
			c.sleep(30 * time.Second)
		}
		c.expectFinding(client.CauseTopicEventsLost, "")
		c.restart(former)
	})
}

func TestCompactedLogTellsOldCursorsOfALoss(t *testing.T) {
	simulate(t, testkit.Scenario{}, func(c *cluster) {
		former, next := c.twoCopies()
		common := c.put(former, "b=lost", "c=lost")
		parted := c.expect(former, "orders", common, "b=lost", "c=lost")
		c.crash(former)
		c.restart(next)
		c.acceptLoss()
		c.put(next, "b=1", "c=1")
		for range 2 {
			c.putAndClean(next, []string{"d=1"})
			c.expect(next, "orders", c.expectLost(next, "orders", parted, 1), "b=1", "c=1", "d=1")
			c.expect(next, "orders", common, "b=1", "c=1", "d=1")
		}
		c.restart(former)
	})
}

func TestCompactedLogWaitsForRoomOnItsFollowers(t *testing.T) {
	simulate(t, testkit.Scenario{}, func(c *cluster) {
		c.create("orders", compactedWith())
		leader, small, values := c.leader("orders"), c.follower("orders"), table(20, 10_000, "")
		c.put(leader, values...)
		small.AppDisk().SetModel(testkit.AppDiskModel{Capacity: 400_000})
		c.sleep(3 * time.Second)
		c.put(leader, values[19])
		c.sleep(30 * time.Second)
		c.check(storedBytes(leader) < 250_000 && c.isInSync("orders"), "the log has grown to %d bytes", storedBytes(leader))
		c.expectFinding(client.CauseCleanerStalled, fmt.Sprintf("node %d needs", small.ID()))
		small.AppDisk().SetModel(testkit.AppDiskModel{Capacity: int64(storedBytes(small)) + 1})
		c.sleep(5 * time.Second)
		advice := c.finding(client.CauseDiskFull)
		c.check(strings.Contains(advice, "enlarge") && !strings.Contains(advice, "for good"), "the advice is %q", advice)
		small.AppDisk().SetModel(testkit.AppDiskModel{})
		c.sleep(30 * time.Second)
		c.expect(leader, "orders", fromStart, values...)
		c.expectFinding(client.CauseCleanerStalled, "")
	})
}

func TestCompactedLogIsReadOnlyOnce(t *testing.T) {
	simulate(t, testkit.Scenario{}, func(c *cluster) {
		const size = 12 * compacted.CarrierBytes
		c.create("orders", compactedWith())
		values := table(12, compacted.CarrierBytes, "")
		for _, value := range append(values[:1:1], values...) {
			c.put(c.Node(1), value)
		}
		c.sleep(10 * time.Second)
		before := c.readBytes
		end := c.expect(c.Node(1), "orders", fromStart, values...)
		c.check(c.readBytes-before < 3*size, "a reader of %d bytes has cost %d", size, c.readBytes-before)
		before = c.readBytes
		for range 20 {
			_, err := c.logs(c.Node(2)).Fetch(c.ctx, "orders", 0, end, 1000, time.Second)
			c.must(err)
		}
		c.check(c.readBytes-before < size/3, "a reader at the end has cost %d bytes", c.readBytes-before)
	})
}
