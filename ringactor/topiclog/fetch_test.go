package topiclog_test

import (
	"context"
	"errors"
	"slices"
	"sort"
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/internal/fortests/await"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
	"github.com/hupe1980/rivven-cluster/ringactor/topic"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog"
	"github.com/hupe1980/rivven-cluster/testkit"
)

func TestFetchReadsEachByteAboutOnce(t *testing.T) {
	size := await.ScaleLong(4, 32) << 20
	for _, name := range []string{"orders", "own"} {
		simulate(t, testkit.Scenario{}, func(c *cluster) {
			plain := &topic.Settings{"log.records": "false"} // so that 64 events fill a page exactly
			c.create(name, topic.Config{Partitions: 1, ReplicationFactor: 1, Settings: plain})
			n := c.outsider(name)
			c.fill(n, name, 1, size>>18)
			sent, page := c.traffic(), topiclog.Page{}
			for c.readBytes = 0; page.Next.Offset < uint64(size>>10) && c.ctx.Err() == nil; {
				next, err := c.logs(n).Fetch(c.ctx, name, 0, page.Next, 64<<10, 0)
				c.check(err == nil && len(next.Events) == 64 && next.Events[0].Offset == page.Next.Offset && next.End.Offset == uint64(size>>10), "%d events at %v; error %v", len(next.Events), page.Next, err)
				page = next
			}
			c.check(sent() < size*11/10 && c.readBytes < size*3/2, "%s: %d bytes were sent and %d read, for %d", name, sent(), c.readBytes, size)

			for _, wait := range []time.Duration{0, 300 * time.Millisecond, time.Minute} {
				began := c.Now()
				empty, err := c.logs(n).Fetch(c.ctx, name, 0, page.Next, 1, wait)
				took := c.Now() - began
				c.check(err == nil && len(empty.Events) == 0 && empty.Next == page.Next && took >= wait && took < wait+50*time.Millisecond, "%+v after %v; error %v", empty, took, err)
			}
			c.After(time.Second, func() {
				c.Go("producer", func(ctx context.Context) { _, _ = c.logs(n).Append(ctx, name, 0, texts("tea", "milk")...) })
			})
			one, err := c.logs(n).Fetch(c.ctx, name, 0, page.Next, 1, time.Hour)
			c.check(err == nil && len(one.Events) == 1 && one.Events[0].Behind == 1, "%+v; error %v", one, err)
		})
	}
}

// Large pages are slow on any link, so their time must not be the reason to keep them.
func TestPagesStaySmallOnAShortLink(t *testing.T) {
	await.Medium(t)
	simulate(t, testkit.Scenario{}, func(c *cluster) {
		c.create("orders", topic.Config{Partitions: 1, ReplicationFactor: 1})
		c.fill(c.leader("orders"), "orders", 1, 96)
		c.setLinks(240e6, 100*time.Microsecond)
		var pages []int // in KiB
		var last time.Duration
		for event, err := range c.logs(c.outsider("orders")).Read(c.ctx, "orders", 0, fromStart) {
			if c.must(err); c.Now() > last {
				pages = append(pages, 0)
			}
			last = c.Now()
			if pages[len(pages)-1]++; err != nil || event.Behind == 0 {
				break
			}
		}
		c.check(len(pages) > 3 && slices.Max(pages[3:]) <= 1024, "the pages have %v KiB", pages)
	})
}

func TestSeekFindsATimeWithFewReads(t *testing.T) {
	for _, name := range []string{"orders", "own"} {
		simulate(t, testkit.Scenario{}, func(c *cluster) {
			c.create(name, topic.Config{Partitions: 1, ReplicationFactor: 1})
			n, events := c.Node(1), c.appendMany(name, 800)
			all, err := c.logs(n).Fetch(c.ctx, name, 0, fromStart, 1<<20, 0)
			c.must(err)
			for _, when := range []time.Time{{}, all.Events[0].Time, all.Events[333].Time, all.Events[600].Time.Add(time.Millisecond), all.Events[0].Time.Add(time.Hour)} {
				want := sort.Search(len(all.Events), func(i int) bool { return !all.Events[i].Time.Before(when) })
				if want == len(all.Events) {
					want = len(events)
				}
				c.readBytes = 0
				at, err := c.logs(n).Seek(c.ctx, name, 0, when)
				c.check(err == nil && at.Offset == uint64(want) && c.readBytes < 200<<10, "%s: %v after reading %d bytes, want offset %d; error %v", name, at, c.readBytes, want, err)
				if want < len(events) {
					c.expect(n, name, at, events[want:]...)
				}
			}
		})
	}
}

func TestReaderUsesTheCopyOnItsOwnNode(t *testing.T) {
	simulate(t, testkit.Scenario{}, func(c *cluster) {
		c.create("orders", topic.Config{Partitions: 1})
		n := c.follower("orders")
		c.fill(n, "orders", 1, 8)
		sent := c.traffic()
		got, _, err := c.read(n, "orders", fromStart)
		c.check(err == nil && len(got) == 8*256 && sent() < 20<<10, "%d events have taken %d bytes; error %v", len(got), sent(), err)

		n.AppDisk().SetModel(testkit.AppDiskModel{Stalled: true})
		began := c.Now()
		got, _, err = c.read(n, "orders", fromStart)
		c.check(err == nil && len(got) == 8*256 && c.Now()-began < 3*time.Second, "with a hung disk, %d events have taken %v; error %v", len(got), c.Now()-began, err)
	})
}

func TestGapInAllCopiesCostsOnlyItsEvents(t *testing.T) {
	simulate(t, testkit.Scenario{}, func(c *cluster) {
		c.create("orders", topic.Config{Partitions: 1})
		events, n := c.appendMany("orders", 20), c.follower("orders")
		c.crash(c.Nodes()...) // so that no table of writers knows what was in the gap
		for _, n := range c.Nodes() {
			removeFiles(n, "01.seg", ".writers")
		}
		c.restartInSync(c.Nodes()...)
		expectGap := func() {
			got, _, err := c.read(n, "orders", fromStart)
			gap, ok := errors.AsType[*topiclog.GapError](err)
			if c.check(ok && errors.Is(err, partition.ErrUnavailable) && slices.Equal(got, events[:4]) && gap.From == 4, "%d events, and then %v", len(got), err); ok {
				c.expect(n, "orders", gap.Next, events[8:]...)
			}
		}
		expectGap()
		repeat := func() error {
			_, err := c.logs(n).AppendStamped(c.ctx, "orders", 0, topiclog.Stamp{Writer: 1}, []byte("tea"))
			return err
		}
		c.check(errors.Is(repeat(), partition.ErrUnknownOutcome), "a stamp that may lie in the gap has a known outcome")
		producer := c.logs(n).Producer("orders")
		events = append(events, "milk")
		c.must(errors.Join(producer.Send(0, []byte("milk"), nil), producer.Flush(c.ctx)))
		c.now(n.WipeAppDisk)
		c.restart(n)
		c.sleep(5 * time.Second)
		c.awaitInSync("orders", 10*time.Second)
		c.elect("orders", n)
		expectGap()

		c.must(c.logs(n).AcceptGaps(c.ctx, "orders", 0))
		c.sleep(15 * time.Second)
		c.restart(c.Nodes()...)
		c.sleep(10 * time.Second)
		c.elect("orders", c.NodesWithout(n)[0])
		c.must(repeat())
		c.expect(n, "orders", c.expectLost(n, "orders", topiclog.Cursor{Offset: 4}, 8), append(events[8:], "tea")...)
		copies := c.View().Table().Partition("orders", 0).Copies
		c.check(!slices.ContainsFunc(copies, func(c *metadata.Copy) bool { return len(c.Gaps) > 0 }), "a gap is still reported: %v", copies)
	})
}
