package statefile

import (
	"fmt"
	"os"
	"slices"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/hupe1980/rivven-cluster/internal/disk/stored"
)

// cachedBytes returns how much of a file the operating system has in memory.
func cachedBytes(t *testing.T, f *file) uint64 {
	var stat unix.Cachestat_t
	if err := unix.Cachestat(uint(f.data.Fd()), &unix.CachestatRange{}, &stat, 0); err != nil {
		t.Skipf("the system doesn't say what it has cached: %v", err)
	}
	return stat.Cache * uint64(os.Getpagesize())
}

// A checkpoint writes several times its pages if they were read ahead.
func TestSystemReadsNoPagesAhead(t *testing.T) {
	const records, read, size = 3000, 300, 1000
	var changes []stored.Change
	for i := range records {
		changes = append(changes, stored.Change{Key: fmt.Sprintf("k%05d", i), Value: make([]byte, size)})
	}
	f := newFile(t, t.TempDir()).(*file)
	defer func() { check(t, f.Close()) }()
	check(t, f.Write(stored.Changes{Sorted: slices.Values(changes)}, nil))
	check(t, unix.Fadvise(int(f.data.Fd()), 0, 0, unix.FADV_DONTNEED))
	if cachedBytes(t, f) > 0 || os.Getpagesize() > 4096 {
		t.Skip("the file system keeps the file in memory, or the system's pages are large")
	}
	for _, c := range changes[:read] {
		_, _, err := f.Tree().Get(c.Key)
		check(t, err)
	}
	if cached := cachedBytes(t, f); cached > 2*read*size {
		t.Errorf("the system has read %d bytes for records of %d", cached, read*size)
	}
}
