package e2e

import (
	"context"
	"errors"
	"strconv"
	"strings"
	"testing"
	"time"
)

// BenchmarkRestorePoints measures backups on a schedule, to a directory, at the first size of -e2e.keys.
// Run it with -v -benchtime 1x.
func BenchmarkRestorePoints(b *testing.B) {
	size, _, _ := strings.Cut(*largeKeys, ",")
	keys, err := strconv.Atoi(size)
	if err != nil {
		b.Fatal(err)
	}
	c, to := startLarge(b), b.TempDir()
	c.do("fill", largeJob{Count: keys, Callers: 512})
	rate := func() float64 {
		began := time.Now()
		c.do("update", largeJob{Keys: keys, Count: keys / 10, Callers: 64})
		return float64(keys/10) / time.Since(began).Seconds()
	}
	rate() // it fills the caches
	without := rate()

	for _, m := range c.members {
		m.kill()
	}
	for _, m := range c.members {
		m.environment = []string{"RIVVEN_BACKUP_TO=" + to, "RIVVEN_BACKUP_EVERY=2s"}
		c.start(m)
	}
	c.waitForAll()
	began := time.Now()
	memory, _ := c.peaks(c.awaitPoint)
	first := diskBytes(to)
	b.Logf("the first point takes %.1f s and %.1f MB, with at most %.0f MB of memory on a node", time.Since(began).Seconds(), first/1e6, memory/1e6)
	c.do("update", largeJob{Keys: keys, Count: keys / 100, Callers: 64})
	c.awaitPoint()
	b.Logf("updates of 1%% of the keys add %.2f%%", 100*(diskBytes(to)-first)/first)
	rate()
	b.Logf("%.0f updates/s with a point every 2 s, and %.0f without", rate(), without)
	c.awaitPoint()
	for _, m := range c.members {
		m.kill()
	}

	restored := &largeCluster{cluster: newCluster(b, 1), app: c.app, ports: freePorts(b, 1)}
	m := restored.members[0]
	writeFile(b, m.config, []byte(m.yaml()))
	began = time.Now()
	restored.command("backup", "restore", to, "--config", m.config)
	restored.start(m)
	c.until("the restored node serves", largeLimit, func(ctx context.Context) error {
		_, err := restored.try(ctx, "read", largeJob{Keys: keys, Count: 200, Callers: 16})
		return err
	})
	b.Logf("a restored node serves after %.1f s", time.Since(began).Seconds())
}

// awaitPoint waits for a point that has all that was acknowledged until now.
func (c *largeCluster) awaitPoint() {
	now, api := time.Now(), c.members[0].client()
	c.until("there is a new point", largeLimit, func(ctx context.Context) error {
		s, err := api.Status(ctx)
		if err == nil && (s.Backup == nil || !s.Backup.Time.After(now)) {
			return errors.New("there is none")
		}
		return err
	})
}
