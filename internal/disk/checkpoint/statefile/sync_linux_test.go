package statefile

import (
	"os"
	"path/filepath"
	"slices"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/hupe1980/rivven-cluster/internal/disk/stored"
)

// dirtyPages returns how many pages of a file a power failure would lose.
func dirtyPages(t *testing.T, f *os.File) uint64 {
	var stat unix.Cachestat_t
	if err := unix.Cachestat(uint(f.Fd()), &unix.CachestatRange{}, &stat, 0); err != nil {
		t.Skipf("the system doesn't say what it has cached: %v", err)
	}
	return stat.Dirty + stat.Writeback
}

// The test kit believes what the disk reports of its syncs. This test asks the system.
func TestPublishedFileHasNoDirtyPages(t *testing.T) {
	dir := t.TempDir()
	unsynced, err := os.Create(filepath.Join(dir, "unsynced"))
	check(t, err)
	defer func() { check(t, unsynced.Close()) }()
	_, err = unsynced.WriteString("lost")
	if check(t, err); dirtyPages(t, unsynced) == 0 {
		t.Skip("this file system shows no dirty pages")
	}
	disk := openDisk(t, t.TempDir())
	f, err := disk.Create(group)
	check(t, err)
	defer func() { check(t, f.Close()) }()
	write := func() {
		changes := stored.Changes{Sorted: slices.Values([]stored.Change{{Key: "k", Value: make([]byte, 10_000)}})}
		check(t, f.Write(changes, []byte("head")))
	}
	requireClean := func(after string) {
		paths, _ := filepath.Glob(filepath.Join(disk.dir, group+".*"))
		for _, path := range paths {
			data, err := os.Open(path)
			check(t, err)
			if pages := dirtyPages(t, data); pages > 0 {
				t.Errorf("%d pages of %s are not on the disk after %s", pages, path, after)
			}
			check(t, data.Close())
		}
	}
	write()
	check(t, f.Publish())
	requireClean("Publish")
	write()
	requireClean("a checkpoint")
	_, release := f.Pin()
	defer release()
	write()
	requireClean("a checkpoint of a pinned file")
}
