package topiclog_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/internal/fortests/await"
	"github.com/hupe1980/rivven-cluster/ringactor/topic"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog"
	"github.com/hupe1980/rivven-cluster/testkit"
)

const compactDelete = "log.compact.delete"

func deletingWith(more ...string) topic.Config {
	return cleanedWith(append([]string{compactDelete, "true"}, more...)...)
}

func (c *cluster) expectBounds(wantStart, wantEnd uint64) {
	start, end, err := c.logs(c.Node(1)).Bounds(c.ctx, "orders", 0)
	c.check(err == nil && start.Offset == wantStart && end.Offset == wantEnd, "the bounds are %v and %v, want %d and %d: %v", start, end, wantStart, wantEnd, err)
}

func TestCompactedLogWithARetentionIsCleaned(t *testing.T) {
	await.Medium(t)
	simulate(t, testkit.Scenario{Nodes: 1}, func(c *cluster) {
		const live = 50 * 1000
		c.create("orders", withReplicas(1, deletingWith("log.max_age", "7d")))
		for round := range 100 {
			c.putAll(c.Node(1), table(50, 1000, fmt.Sprint(round)))
			c.sleep(time.Second)
		}
		c.sleep(2 * time.Minute)
		got, _, err := c.read(c.Node(1), "orders", fromStart)
		c.check(err == nil && len(got) <= 150 && storedBytes(c.Node(1)) < 4*live, "%d records in %d bytes: %v", len(got), storedBytes(c.Node(1)), err)
	})
}

// Nothing is written after the second step, so only a timer can remove the records.
func TestCompactedLogExpiresWhileItIsIdle(t *testing.T) {
	simulate(t, testkit.Scenario{}, func(c *cluster) {
		c.create("orders", deletingWith("log.max_age", "20s"))
		n := c.Node(1)
		first := c.put(n, "a=1", "b=1", "c=1")
		c.sleep(19 * time.Second)
		c.expect(n, "orders", fromStart, "a=1", "b=1", "c=1")
		c.put(n, "a=2", "d=1")
		c.sleep(12 * time.Second)
		end := c.expect(n, "orders", fromStart, "a=2", "d=1")
		c.expectBounds(3, 5)
		c.expect(n, "orders", c.expectLost(n, "orders", first, 3), "a=2", "d=1")
		at, err := c.logs(n).Seek(c.ctx, "orders", 0, time.Time{})
		c.check(err == nil && at.Offset == 3, "Seek finds %v: %v", at, err)

		c.sleep(20 * time.Second)
		c.elect("orders", c.follower("orders"))
		c.expectBounds(5, 5)
		for _, from := range []topiclog.Cursor{fromStart, end} {
			page, err := c.logs(n).Fetch(c.ctx, "orders", 0, from, 1000, 0)
			c.check(err == nil && len(page.Events) == 0 && page.Start.Offset == 5 && page.Next.Offset == 5 && page.End.Offset == 5, "%+v: %v", page, err)
		}
		c.sleep(time.Minute)
		last := c.put(n, "e=1")
		c.expect(n, "orders", end, "e=1")
		c.sleep(30 * time.Second)
		c.expectBounds(last.Offset+1, last.Offset+1)
	})
}

// With keys that never repeat, cleaning gains nothing, and each pass only copies what hasn't expired.
func TestCompactedLogCopiesEachRecordAboutOnceBeforeItExpires(t *testing.T) {
	await.Medium(t)
	simulate(t, testkit.Scenario{Nodes: 1}, func(c *cluster) {
		n := c.Node(1)
		load := func(cfg topic.Config) (written, peak int) {
			c.create("orders", withReplicas(1, cfg))
			before := c.writtenBytes
			for chunk := range slices.Chunk(table(1000, 1000, ""), 5) {
				c.put(n, chunk...)
				c.sleep(5 * time.Second)
				peak = max(peak, storedBytes(n))
			}
			written = c.writtenBytes - before
			c.must(c.topics().Delete(c.ctx, "orders"))
			c.sleep(time.Minute)
			return written, peak
		}
		plainWritten, plainPeak := load(withRecords("true", "log.max_age", "100s"))
		written, peak := load(deletingWith("log.max_age", "100s"))
		c.check(written < plainWritten*5/2 && peak < plainPeak*7/2, "%d bytes were written with a peak of %d, against %d and %d", written, peak, plainWritten, plainPeak)
	})
}

func TestCompactedLogKeepsItsNewestBytes(t *testing.T) {
	await.Medium(t)
	for _, compression := range []string{"none", "s2"} {
		simulate(t, testkit.Scenario{Nodes: 1}, func(c *cluster) {
			const limit = 20 << 10
			c.create("orders", withReplicas(1, deletingWith("log.max_bytes", "20KiB", "log.compression", compression)))
			n, values := c.Node(1), table(2000, 500, "")
			for chunk := range slices.Chunk(values, 10) {
				c.put(n, chunk...)
				c.sleep(100 * time.Millisecond)
			}
			c.sleep(2 * time.Minute)
			got, _, err := c.read(n, "orders", fromStart)
			c.check(err == nil && slices.Equal(got, values[len(values)-len(got):]), "the log has no suffix of the records: %v", err)
			least := map[string]int{"none": limit / 530, "s2": 5 * limit / 530}[compression] // sizes count after compression
			c.check(len(got) >= least && storedBytes(n) < 3*limit, "with %s, %d records take %d bytes", compression, len(got), storedBytes(n))
		})
	}
}

func TestCompactedLogIsTrimmed(t *testing.T) {
	simulate(t, testkit.Scenario{}, func(c *cluster) {
		c.create("orders", deletingWith())
		n := c.follower("orders")
		trim := func(before topiclog.Cursor, want uint64) {
			start, err := c.logs(n).Trim(c.ctx, "orders", 0, before)
			c.check(err == nil && start.Offset == want, "a trim to %v has given %v, want %d: %v", before, start, want, err)
		}
		first := c.put(n, "a=1", "b=1", "c=1", "a=2")
		trim(topiclog.Cursor{TopicID: first.TopicID, Offset: 2}, 2)
		leader := c.leader("orders")
		c.crash(leader)
		c.expect(n, "orders", c.expectLost(n, "orders", first, 2), "c=1", "a=2")
		c.restart(leader)
		trim(first, 2)
		_, err := c.logs(n).Trim(c.ctx, "orders", 0, topiclog.Cursor{TopicID: first.TopicID, Offset: 5})
		lost, ok := errors.AsType[*topiclog.LostError](err)
		c.check(ok && lost.Next.Offset == 4, "a trim past the end has given %v", err)
		end := c.expect(n, "orders", fromStart, "c=1", "a=2")
		trim(end, 4)
		c.expectBounds(4, 4)
		c.put(n, "b=2")
		c.expect(n, "orders", end, "b=2")
	})
}

func TestCompactedLogSaysThatASlowTrimGoesOn(t *testing.T) {
	simulate(t, testkit.Scenario{Nodes: 1}, func(c *cluster) {
		c.create("orders", withReplicas(1, deletingWith()))
		n, values := c.Node(1), table(20, 4096, "")
		c.put(n, "a=1")
		at := c.put(n, values...)
		n.AppDisk().SetModel(testkit.AppDiskModel{Latency: testkit.Dist{Min: 20 * time.Millisecond}})
		c.call(n, time.Second, func(ctx context.Context) {
			_, err := c.logs(n).Trim(ctx, "orders", 0, at)
			c.expectRefusal(err, partition.ErrUnknownOutcome, "")
		})
		c.sleep(30 * time.Second)
		c.expect(n, "orders", fromStart, values...)
	})
}

// The base without the expired record is written, and waits for its trim, when the retention is taken back.
func TestCompactedLogKeepsWhatALongerRetentionWants(t *testing.T) {
	for _, elects := range []bool{false, true} {
		simulate(t, testkit.Scenario{}, func(c *cluster) {
			c.create("orders", deletingWith("log.max_age", "1m"))
			n := c.leader("orders")
			c.put(n, "a=1")
			c.sleep(50 * time.Second)
			before := storedBytes(n)
			c.await("the new base is written", time.Minute, func() bool { return storedBytes(n) > before })
			c.sleep(time.Second)
			c.set("orders", "log.max_age", "1h")
			if elects {
				c.elect("orders", c.follower("orders"))
			}
			c.sleep(2 * time.Minute)
			c.expectBounds(0, 1)
		})
		if t.Failed() { // the hunt for a planted bug expects one failing plan
			return
		}
	}
}

func TestCompactedTopicSwitchesItsDeletion(t *testing.T) {
	simulate(t, testkit.Scenario{}, func(c *cluster) {
		change := func(set map[string]string, remove ...string) error {
			return c.topics().Update(c.ctx, "orders", topic.Update{Settings: &topic.SettingsChange{Set: set, Remove: remove}})
		}
		c.expectRefusal(c.topics().Create(c.ctx, "orders", withRecords("true", compactDelete, "true")), partition.ErrInvalid, "log.compact=true")
		c.create("orders", cleanedWith())
		n := c.leader("orders")
		c.put(n, "a=1")
		c.sleep(time.Minute)
		c.must(change(map[string]string{compactDelete: "true", "log.max_age": "10s"}))
		c.sleep(6 * time.Second)
		c.expectBounds(1, 1)
		c.expectRefusal(change(nil, compactDelete), partition.ErrInvalid, "last values")
		c.must(change(nil, compactDelete, "log.max_age"))
		at := c.put(n, "b=1")
		c.sleep(time.Minute)
		_, err := c.logs(n).Trim(c.ctx, "orders", 0, at)
		c.expectRefusal(err, partition.ErrInvalid, "can't be trimmed")
		c.expect(n, "orders", fromStart, "b=1")
	})
}
