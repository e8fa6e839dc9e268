//go:build long

package e2e

import (
	"context"
	"fmt"
	"io/fs"
	"maps"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/node/client"
)

// These benchmarks compare logs that are in the restore points, as they are by default, with logs that have opted out.
// Both take turns on one cluster, and the results are the medians of costRounds rounds.
const (
	costRounds   = 3
	costInterval = 4 * time.Second // between two points
)

// BenchmarkBackupsOfBusyLogs lets 16 callers append batches of 100 KB of random bytes as fast as they can.
func BenchmarkBackupsOfBusyLogs(b *testing.B) {
	c := newCostedLogs(b)
	results := costResults{}
	for round := range 2 * costRounds {
		topic, isSaved := fmt.Sprint("busy", round), round%2 == 0
		c.ask("topics", "create", topic, "--partitions", "16", "--set", fmt.Sprint("log.backup=", isSaved))
		c.ask("wait")
		c.awaitWholePoint()
		before, began := c.spent(), time.Now()
		var batches atomic.Int64
		var callers sync.WaitGroup
		for partition := range int64(16) {
			callers.Go(func() {
				for time.Since(began) < 2*costInterval && !b.Failed() {
					c.produce(topic, partition, 100, 1000)
					batches.Add(1)
				}
			})
		}
		callers.Wait()
		megabytes, name := float64(batches.Load())/10, fmt.Sprintf("log.backup=%t: ", isSaved)
		results.add(name+"MB appended a second", megabytes/time.Since(began).Seconds())
		c.awaitWholePoint()
		cost := c.spent().since(before)
		results.add(name+"ms of the nodes' processors for each MB", cost.milliseconds/megabytes)
		results.add(name+"MB uploaded for each MB", cost.bytes/1e6/megabytes)
		results.add(name+"objects for each GB", cost.objects/megabytes*1000)
		c.ask("topics", "delete", topic)
	}
	results.log(b)
}

// BenchmarkBackupsOfQuietLogs measures a point of 1,000 logs that haven't changed, or have each got one event of 100 bytes.
func BenchmarkBackupsOfQuietLogs(b *testing.B) {
	c := newCostedLogs(b)
	c.ask("topics", "create", "quiet", "--partitions", fmt.Sprint(largeLogPartitions))
	c.ask("wait", "--timeout", "5m")
	appendToAll := func() {
		var callers sync.WaitGroup
		for partition := range int64(largeLogPartitions) {
			callers.Go(func() { c.produce("quiet", partition, 1, 100) })
		}
		callers.Wait()
	}
	appendToAll()
	results := costResults{}
	for round := range 2 * costRounds {
		setting := fmt.Sprint("log.backup=", round%2 == 0)
		c.ask("topics", "update", "quiet", "--set", setting)
		c.awaitWholePoint()
		measure := func(name string, write func()) {
			before := c.spent()
			write()
			c.awaitWholePoint()
			cost := c.spent().since(before)
			name = setting + ", " + name + ": "
			results.add(name+"ms of the nodes' processors for each point", cost.milliseconds/cost.points)
			results.add(name+"KB uploaded for each point", cost.bytes/1000/cost.points)
			results.add(name+"objects for each point", cost.objects/cost.points)
		}
		measure("an event in each log", appendToAll)
		c.awaitWholePoint() // the logs come to rest
		measure("no events", func() {})
	}
	results.log(b)
}

type costedLogs struct {
	*largeLogs
	api *client.Client
}

func newCostedLogs(b *testing.B) costedLogs {
	c := startLargeLogs(b, costInterval)
	return costedLogs{c, c.members[0].client()}
}

// awaitWholePoint waits for a point that begins from now on, and has no short log. It asks seldom, because a status has a cost too.
func (c costedLogs) awaitWholePoint() {
	now, written := time.Now(), c.total("rivven_backup_points_total")
	c.until("there is a whole point", largeLimit, func(ctx context.Context) error {
		<-time.After(500 * time.Millisecond)
		if c.total("rivven_backup_points_total") == written {
			return fmt.Errorf("there are still %v points", written)
		}
		s, err := c.api.StatusSummary(ctx)
		if err != nil {
			return err
		}
		isShort := func(t client.BackupTopic) bool { return t.Short > 0 }
		if s.Backup == nil || s.Backup.Time.Before(now) || s.Backup.Logs != nil && slices.ContainsFunc(s.Backup.Logs.Topics, isShort) {
			written = c.total("rivven_backup_points_total")
			return fmt.Errorf("the backups are %+v", s.Backup)
		}
		return nil
	})
}

// backupCost is what all nodes together have spent.
type backupCost struct{ milliseconds, bytes, objects, points float64 }

func (c costedLogs) spent() backupCost {
	_, microseconds := c.cost()
	cost := backupCost{
		milliseconds: microseconds / 1000,
		bytes:        c.total("rivven_backup_uploaded_bytes_total"),
		points:       c.total("rivven_backup_points_total"),
	}
	c.must(filepath.WalkDir(c.to, func(_ string, entry fs.DirEntry, err error) error {
		if err == nil && !entry.IsDir() {
			cost.objects++
		}
		return nil // a temporary file may be gone
	}))
	return cost
}

func (c backupCost) since(before backupCost) backupCost {
	return backupCost{
		milliseconds: c.milliseconds - before.milliseconds,
		bytes:        c.bytes - before.bytes,
		objects:      c.objects - before.objects,
		points:       c.points - before.points,
	}
}

// costResults has the values of all rounds, by what they measure.
type costResults map[string][]float64

func (r costResults) add(name string, value float64) { r[name] = append(r[name], value) }

func (r costResults) log(b *testing.B) {
	for _, name := range slices.Sorted(maps.Keys(r)) {
		b.Logf("%s: %.4g, of %.4g", name, slices.Sorted(slices.Values(r[name]))[costRounds/2], r[name])
	}
}
