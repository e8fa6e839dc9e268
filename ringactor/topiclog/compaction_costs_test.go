package topiclog_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/internal/fortests/await"
	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/ringactor/topic"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog"
	"github.com/hupe1980/rivven-cluster/testkit"
)

const (
	segmentMs  = "log.kafka.segment.ms"
	dirtyRatio = "log.kafka.min.cleanable.dirty.ratio"
)

// cleanedWith returns the configuration of a compacted topic without a maximum lag. more has further keys and values.
func cleanedWith(more ...string) topic.Config {
	return withRecords("true", append([]string{"log.compact", "true"}, more...)...)
}

func (c *cluster) putAll(n *testkit.Node, values []string) {
	for chunk := range slices.Chunk(values, 10) {
		c.put(n, chunk...)
	}
}

// readsDuring returns what the logs read from all disks while some work is done.
func (c *cluster) readsDuring(work func()) int {
	before := c.readBytes
	work()
	return c.readBytes - before
}

// serves reports whether a reader from the start sees a value.
func (c *cluster) serves(value string) bool {
	got, _, err := c.read(c.leader("orders"), "orders", fromStart)
	c.must(err)
	return slices.Contains(got, value)
}

func TestCompactedLogIsNotScannedForAFewNewRecords(t *testing.T) {
	await.Medium(t)
	for _, more := range [][]string{nil, {dirtyRatio, "0.5"}, {"log.compact.min_lag", "7s"}} {
		simulate(t, testkit.Scenario{Nodes: 1}, func(c *cluster) {
			const size = 1000 * 1000
			c.create("orders", withReplicas(1, cleanedWith(append(more, segmentMs, "5000")...)))
			n := c.Node(1)
			c.putAll(n, table(1000, 1000, "first"))
			c.sleep(time.Minute)
			read := c.readsDuring(func() {
				for _, value := range table(40, 100, "second") {
					c.put(n, value)
					c.sleep(time.Second)
				}
				c.sleep(20 * time.Second)
			})
			c.check(read < size/2, "with %q, writing 4 KB into a table of %d bytes has cost %d bytes of reads", more, size, read)
		})
	}
}

// The new records are tiny, so a rule that compared their size with that of the log would never look again.
func TestCompactedLogIsScannedOnceAPassMayBeWorthwhile(t *testing.T) {
	await.Medium(t)
	for _, minLag := range []string{"0s", "7s"} {
		simulate(t, testkit.Scenario{Nodes: 1}, func(c *cluster) {
			c.create("orders", withReplicas(1, cleanedWith(segmentMs, "5000", "log.compact.min_lag", minLag)))
			n, values := c.Node(1), table(40, 10_000, "")
			c.putAll(n, values)
			c.sleep(time.Minute)
			for i := range 11 {
				c.check(c.serves(values[0]), "the log was cleaned for %d of 40 records", i)
				c.put(n, label(i)+"=")
				c.sleep(time.Duration(min(i, 1)) * 3 * time.Second)
			}
			c.sleep(20 * time.Second)
			c.check(!c.serves(values[0]), "more than a quarter of the log is dead, and stays")
		})
	}
}

func TestCompactedLogHonoursADirtyRatio(t *testing.T) {
	await.Medium(t)
	values := table(200, 1000, "")
	var tombstones, newKeys []string
	for i := range 3 {
		tombstones = append(tombstones, label(i))
		newKeys = append(newKeys, fmt.Sprint("new", i, "=", strings.Repeat(" ", 1000)))
	}
	for _, row := range []struct {
		ratio    string
		writes   []string
		isErased bool
	}{
		{"0.01", tombstones, true},                     // more than a hundredth would go
		{"0.01", append(newKeys, tombstones[0]), true}, // more than a hundredth is new
		{"0.01", tombstones[:1], false},                // as in Kafka
		{"0", tombstones[:1], true},                    // anything is enough
		{"1", table(60, 1, "small"), true},             // a high ratio doesn't delay a pass that frees a quarter
		{"", append(newKeys, tombstones...), false},    // the default ratio doesn't count
	} {
		simulate(t, testkit.Scenario{Nodes: 1}, func(c *cluster) {
			cfg := cleanedWith(segmentMs, "5000")
			if row.ratio != "" {
				(*cfg.Settings)[dirtyRatio] = row.ratio
			}
			c.create("orders", withReplicas(1, cfg))
			c.putAll(c.Node(1), values)
			c.sleep(20 * time.Second)
			c.put(c.Node(1), row.writes...)
			c.sleep(15 * time.Second)
			c.check(c.serves(values[0]) != row.isErased, "with the ratio %q and %d new records, want erased: %t", row.ratio, len(row.writes), row.isErased)
		})
	}
}

func TestCompactedLogIsNotReadAgainAfterAnElection(t *testing.T) {
	await.Medium(t)
	for name, row := range map[string]struct {
		rounds int
		more   []string
	}{
		"never cleaned":      {1, nil},
		"cleaned":            {3, nil},
		"short period":       {3, []string{segmentMs, "5000"}},
		"with a maximum lag": {2, []string{"log.compact.max_lag", "5s"}},
		"with a retention":   {2, []string{"log.compact.delete", "true", "log.max_age", "1d"}},
	} {
		simulate(t, testkit.Scenario{}, func(c *cluster) {
			const size = 700 * 1000
			c.create("orders", cleanedWith(row.more...))
			for round := range row.rounds {
				c.putAll(c.Node(1), table(700, 1000, fmt.Sprint(round)))
				c.sleep(5 * time.Second)
			}
			c.sleep(3 * time.Minute)
			c.put(c.Node(1), "late=1")
			c.sleep(time.Minute)
			read := c.readsDuring(func() {
				for range 3 {
					c.elect("orders", c.follower("orders"))
					c.sleep(30 * time.Second)
				}
			})
			c.check(read < size/10, "%s: three elections have read %d bytes of an idle table of %d", name, read, size)
		})
	}
}

// A checkpoint must hand on what is still to be done, and not only what has been done.
func TestCompactedLogKeepsItsTimersThroughElections(t *testing.T) {
	await.Medium(t)
	simulate(t, testkit.Scenario{}, func(c *cluster) {
		c.create("orders", compactedWith("log.compact.max_lag", "20s", "log.compact.keep_tombstones", "2m"))
		values := table(50, 1000, "")
		c.putAll(c.Node(1), values)
		c.sleep(time.Minute)
		electFor := func(d time.Duration) {
			for until := c.Now() + d; c.Now() < until; c.sleep(15 * time.Second) {
				c.elect("orders", c.follower("orders"))
			}
		}
		c.put(c.Node(1), label(0), "last=1")
		electFor(time.Minute)
		c.expect(c.Node(1), "orders", fromStart, slices.Concat(values[1:], []string{"", "last=1"})...)
		electFor(150 * time.Second)
		c.expect(c.Node(1), "orders", fromStart, slices.Concat(values[1:], []string{"last=1"})...)
	})
}

// The disk is slow, so the producers append many times the live data while the cleaner marks the log.
func TestCompactedLogDoesNotCopyDeadLatecomers(t *testing.T) {
	await.Medium(t)
	simulate(t, testkit.Scenario{Nodes: 1}, func(c *cluster) {
		const producers, appends, keys, size = 4, 50, 10, 1000
		c.create("orders", withReplicas(1, cleanedWith()))
		n, records := c.Node(1), make([]topiclog.Record, 5*keys)
		for i := range records {
			records[i] = topiclog.Record{Key: []byte(label(i % keys)), Data: make([]byte, size)}
		}
		c.sleep(5 * time.Second)
		n.AppDisk().SetModel(testkit.AppDiskModel{Latency: testkit.Dist{Min: time.Millisecond}})
		before, peak, running := c.writtenBytes, 0, producers
		for range producers {
			n.Go("producer", func(ctx context.Context, _ *node.Node) error {
				defer func() { running-- }()
				for range appends {
					_, err := c.logs(n).AppendRecords(ctx, "orders", 0, nil, records...)
					c.must(err)
					peak = max(peak, storedBytes(n))
				}
				return nil
			})
		}
		c.await("the producers have ended", 10*time.Minute, func() bool { return running == 0 })
		c.sleep(5 * time.Minute)
		written, appended := c.writtenBytes-before, producers*appends*len(records)*size
		c.check(written < appended*11/10, "%d bytes were written for %d, and the log has peaked at %d", written, appended, peak)
	})
}

func TestCompactedLogOnAFullDiskIsCleanedInTheMargin(t *testing.T) {
	await.Medium(t)
	for _, fullNodes := range []int{1, 2, 3} {
		simulate(t, testkit.Scenario{Nodes: 2*min(fullNodes, 2) - 1}, func(c *cluster) {
			// The minimum lag stands for a cleaner that a producer has outrun.
			cfg := cleanedWith("log.compact.min_lag", "1m")
			cfg.ReplicationFactor = len(c.Nodes())
			c.create("orders", cfg)
			full := append(c.NodesWithout(c.leader("orders")), c.leader("orders"))[:fullNodes]
			for _, n := range full {
				n.AppDisk().SetModel(testkit.AppDiskModel{Capacity: 400_000})
			}
			write := func(i int) error {
				_, err := c.logs(c.Node(1)).AppendRecords(c.ctx, "orders", 0, nil, topiclog.Record{Key: []byte(label(i % 5)), Data: make([]byte, 1000)})
				return err
			}
			var err error
			for i := 0; err == nil; i++ {
				err = write(i)
			}
			c.check(errors.Is(err, partition.ErrBusy), "the disks aren't full: %v", err)
			c.sleep(3 * time.Minute)
			c.must(write(0))
			c.expectFinding(client.CauseCleanerStalled, "")
			for _, n := range full {
				c.check(storedBytes(n) < 50_000, "with %d full disks, node %d still has %d bytes", fullNodes, n.ID(), storedBytes(n))
			}
		})
	}
}
