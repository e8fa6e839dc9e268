package statefile

import (
	"math/rand/v2"
	"os"
	"path/filepath"
	"testing"

	"golang.org/x/sys/unix"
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
	created, err := openDisk(t, dir).Create(group)
	check(t, err)
	f, r := created.(*file), rand.New(rand.NewPCG(1, 1))
	defer func() { check(t, f.Close()) }()
	write := func() {
		_, changes := model{}.change(r, 20, 100, 0.1)
		check(t, f.Write(changes, []byte("head")))
	}
	requireClean := func(after string) {
		if pages := dirtyPages(t, f.data); pages > 0 {
			t.Errorf("%d pages are not on the disk after %s", pages, after)
		}
	}
	write()
	check(t, f.Publish())
	requireClean("Publish")
	write()
	requireClean("a checkpoint")
	_, release := f.Pin(f.disk.Temp)
	defer release()
	write()
	requireClean("a checkpoint of a pinned file")
}
