//go:build long

package e2e

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/internal/disk/filesystem"
	"github.com/hupe1980/rivven-cluster/node/client"
)

// mountDisk needs the mounts of inNamespace.
func (c *appCluster) mountDisk(dir string, mib int) {
	c.must(os.MkdirAll(dir, 0o750))
	c.must(syscall.Mount("tmpfs", dir, "tmpfs", 0, fmt.Sprintf("size=%dm", mib)))
	c.t.Cleanup(func() { _ = syscall.Unmount(dir, syscall.MNT_DETACH) })
}

func (c *appCluster) mountDataDisks(mib int) {
	for _, m := range c.members {
		c.mountDisk(m.dataDir(), mib)
		c.certify(c.ca, uint64(m.id), m.dataDir())
	}
}

// leaveFree fills a disk as another program would, and returns the name of that file.
func (c *appCluster) leaveFree(dir string, bytes int64) string {
	free, _ := filesystem.FreeAt(dir)
	f, err := os.CreateTemp(dir, "other")
	c.must(err)
	c.must(errors.Join(syscall.Fallocate(int(f.Fd()), 0, 0, free-bytes), f.Close()))
	return f.Name()
}

const pageBytes = 32_000

// writePages gives a number of keys a size, or deletes them if that is 0.
func (c *sickCluster) writePages(ctx context.Context, keys int, bytes int64) error {
	var writers sync.WaitGroup
	failures := make([]error, 8)
	for w := range failures {
		writers.Go(func() {
			for i := w; i < keys && failures[w] == nil; i += len(failures) {
				_, failures[w] = c.call(ctx, "page", fmt.Sprint("key", i), 0, bytes)
			}
		})
	}
	writers.Wait()
	return errors.Join(failures...)
}

// overfillFollower stores 90 MiB on three disks, of which the patient's has 70 MiB free.
func overfillFollower(n *network, partitions int) (c *sickCluster, keys int) {
	c, keys = newSickCluster(n.appCluster), 90<<20/pageBytes
	c.mountDataDisks(512)
	c.start(c.members...)
	c.begin()
	if partitions > 1 {
		_, err := c.api.SplitKind(c.t.Context(), "page", client.KindSplit{To: uint32(partitions)})
		c.must(err)
		c.until("the kind has split", patience, func(ctx context.Context) error {
			if kind, err := c.api.Kind(ctx, "page"); err != nil || len(kind.PartitionList) < partitions || kind.Splitting > 0 {
				return errors.Join(errors.New("it has too few partitions"), err)
			}
			return nil
		})
	}
	c.patient = c.others()[0]
	c.leaveFree(c.patient.dataDir(), 70<<20)
	c.until("the majority stores the pages", patience, func(ctx context.Context) error { return c.writePages(ctx, keys, pageBytes) })
	c.until("the status advises to delete", patience, func(ctx context.Context) error { return c.isRelieved(ctx, "falling behind") })
	return c, keys
}

func TestFullFollowerCatchesUpAfterDeletes(t *testing.T) {
	inNamespace(t, func(n *network) {
		c, keys := overfillFollower(n, 1)
		c.must(c.writePages(t.Context(), keys, 0))
		c.until("the follower catches up", time.Minute, c.isReplicated)
		c.others()[0].kill()
		c.until("it serves with one other node", time.Minute, func(ctx context.Context) error { return c.writePages(ctx, 100, pageBytes) })
	})
}

func TestFullFollowerCatchesUpAfterSomeDeletes(t *testing.T) {
	inNamespace(t, func(n *network) {
		c, keys := overfillFollower(n, 1)
		for range 3 { // a node must not take entries until it notices the shortage again
			before, _ := filesystem.FreeAt(c.patient.dataDir())
			c.patient.kill()
			c.start(c.patient)
			c.until("the status advises to delete", patience, func(ctx context.Context) error { return c.isRelieved(ctx, "falling behind") })
			after, _ := filesystem.FreeAt(c.patient.dataDir())
			t.Logf("%d MiB were free before a restart, and %d after it", before>>20, after>>20)
		}
		c.must(c.writePages(t.Context(), keys*3/4, 0))
		c.until("the follower catches up", time.Minute, c.isReplicated)
	})
}

func TestFullFollowerOfManyPartitionsCatchesUp(t *testing.T) {
	inNamespace(t, func(n *network) {
		c, keys := overfillFollower(n, 16)
		c.must(c.writePages(t.Context(), keys, 0))
		c.others()[0].kill()
		c.until("it serves with one other node", patience, func(ctx context.Context) error { return c.writePages(ctx, 200, pageBytes) })
	})
}

func TestEquallyFullDisksKeepTheirLeaders(t *testing.T) {
	inNamespace(t, func(n *network) {
		const keys, reserve, perSecond = 20 << 20 / pageBytes, (30 + 32) << 20, 40
		c := newSickCluster(n.appCluster)
		c.mountDataDisks(512)
		c.start(c.members...)
		c.begin()
		c.must(c.writePages(t.Context(), keys, pageBytes))
		pace := time.Tick(time.Second / perSecond)
		overwrite := func(seconds int) {
			for range seconds * perSecond {
				<-pace
				_, err := c.call(t.Context(), "page", fmt.Sprint("key", rand.IntN(keys)), 0, pageBytes)
				c.must(err)
			}
		}
		logged := func(text string) (lines []string) {
			for _, m := range c.members {
				lines = append(lines, m.log.lines(text)...)
			}
			return lines
		}
		transfers := func() map[string]int {
			counts := map[string]int{}
			for _, line := range logged("transferring leadership") {
				var entry struct{ Group string }
				c.must(json.Unmarshal([]byte(line), &entry))
				counts[entry.Group]++
			}
			return counts
		}
		for _, m := range c.members {
			c.leaveFree(m.dataDir(), reserve+12<<20)
		}
		overwrite(15)
		before := transfers()
		for len(logged("only the room that checkpoints need")) == 0 { // until the garbage of overwrites reaches the reserve
			for _, m := range c.members {
				free, _ := filesystem.FreeAt(m.dataDir())
				c.leaveFree(m.dataDir(), free-2<<20)
			}
			overwrite(3)
		}
		overwrite(105)
		for group, count := range transfers() {
			if count -= before[group]; count > 2 {
				t.Errorf("group %s had %d transfers of leadership, want at most two, as one disk after the other becomes short", group, count)
			}
		}
	})
}
