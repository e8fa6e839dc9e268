//go:build long

package e2e

import (
	"context"
	"errors"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/internal/fortests/freeport"
)

// BenchmarkRestorePoints measures backups on a schedule, to a directory, at the first size of -e2e.keys.
// Run it with -v -benchtime 1x.
func BenchmarkRestorePoints(b *testing.B) {
	size, _, _ := strings.Cut(*largeKeys, ",")
	keys, err := strconv.Atoi(size)
	if err != nil {
		b.Fatal(err)
	}
	c := &savedLarge{largeCluster: startLarge(b), keys: keys, to: b.TempDir()}
	c.do("fill", largeJob{Count: keys, Callers: 512})
	b.Run("sizes", c.sizes)
	b.Run("load", c.load)
}

type savedLarge struct {
	*largeCluster
	keys int
	to   string
}

// schedule starts the nodes again, with a point at this interval, or with none if it is empty.
func (c *savedLarge) schedule(every string) {
	c.killAll()
	for _, m := range c.members {
		if m.environment = nil; every != "" {
			m.environment = []string{"RIVVEN_BACKUP_TO=" + c.to, "RIVVEN_BACKUP_EVERY=" + every}
		}
		c.start(m)
	}
	c.waitForAll()
}

func (c *savedLarge) killAll() {
	for _, m := range c.members {
		m.kill()
	}
}

func (c *savedLarge) sizes(b *testing.B) {
	c.schedule("2s")
	began := time.Now()
	memory, _ := c.peaks(c.awaitPoint)
	first := diskBytes(c.to)
	b.Logf("the first point takes %.1f s and %.1f MB, with at most %.0f MB of memory on a node", time.Since(began).Seconds(), first/1e6, memory/1e6)
	c.do("fill", largeJob{Count: c.keys / 100, Callers: 64})
	c.awaitPoint()
	b.Logf("writing 1%% of the keys adds %.2f%%", 100*(diskBytes(c.to)-first)/first)
	c.killAll()

	restored := &largeCluster{cluster: newCluster(b, 1), app: c.app, ports: freeport.Ports(b, 1)}
	m := restored.members[0]
	writeFile(b, m.config, []byte(m.yaml()))
	began = time.Now()
	restored.command("backup", "restore", c.to, "--config", m.config)
	written := time.Since(began)
	restored.start(m)
	c.until("the restored node serves", largeLimit, func(ctx context.Context) error {
		_, err := restored.try(ctx, "read", largeJob{Keys: c.keys, Count: 200, Callers: 16})
		return err
	})
	b.Logf("the restore takes %.1f s, and the node serves after %.1f s", written.Seconds(), time.Since(began).Seconds())
}

// load updates keys and sends messages, for two minutes with a point each minute, and for one minute
// without points before and after that.
func (c *savedLarge) load(b *testing.B) {
	const updates = 5000
	for _, phase := range []struct {
		every string
		lasts time.Duration
	}{{"", time.Minute}, {"1m", 2 * time.Minute}, {"", time.Minute}, {"2s", 30 * time.Second}} {
		c.schedule(phase.every)
		c.do("update", largeJob{Keys: c.keys, Count: largeUpdates / 3, Callers: 64}) // it fills the caches
		if phase.every != "" {
			c.awaitPoint() // there may be new snapshots after the time without points
		}
		var rounds int
		var hold float64
		began := time.Now()
		memory, _ := c.peaks(func() {
			for ; time.Since(began) < phase.lasts; rounds++ {
				c.do("broadcast", largeJob{Keys: 1000, Count: 1, Callers: 1})
				c.do("update", largeJob{Keys: c.keys, Count: updates, Callers: 64})
				for _, m := range c.members {
					hold = max(hold, m.metric(b.Context(), "rivven_backup_hold_seconds"))
				}
			}
		})
		b.Logf("every %-4q: %.0f updates/s, at most %.0f MB of memory on a node, and messages wait for at most %.0f ms",
			phase.every, float64(rounds*updates)/time.Since(began).Seconds(), memory/1e6, 1000*hold)
	}
}

// awaitPoint waits for a point that has all that was acknowledged until now.
func (c *savedLarge) awaitPoint() {
	now, api := time.Now(), c.members[0].client()
	c.until("there is a new point", largeLimit, func(ctx context.Context) error {
		s, err := api.Status(ctx)
		if err == nil && (s.Backup == nil || !s.Backup.Time.After(now)) {
			return errors.New("there is none")
		}
		return err
	})
}
