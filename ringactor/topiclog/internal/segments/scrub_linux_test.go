package segments

import (
	"testing"

	"golang.org/x/sys/unix"

	"github.com/hupe1980/rivven-cluster/ringactor/topic"
)

func TestScrubReadsTheDiskAndNotItsCache(t *testing.T) {
	opened, err := InDirectory("events").Open(t.Context(), topic.Host{Node: 1, DataDir: t.TempDir()}, testKey, 1)
	must(t, err)
	defer opened.Close()
	l := opened.(*log)
	fill(t, l, 1, 10, 100_000)
	fromDisk := func(work func()) int64 {
		var before, after unix.Rusage
		must(t, unix.Getrusage(unix.RUSAGE_SELF, &before))
		work()
		must(t, unix.Getrusage(unix.RUSAGE_SELF, &after))
		return 512 * int64(after.Inblock-before.Inblock) //nolint:unconvert // it has 32 bits on some systems
	}
	fd, err := unix.Open(l.files.volume.describe(testHead), unix.O_RDONLY, 0)
	must(t, err)
	defer unix.Close(fd)
	must(t, unix.Fadvise(fd, 0, 0, unix.FADV_DONTNEED))
	if fromDisk(func() { intactRanges(t, l) }) < 900_000 {
		t.Skip("this file system has no disk beneath its cache")
	}
	if read := fromDisk(func() { scrubAll(t, l) }); read < 900_000 {
		t.Errorf("the scrub has read %d bytes from the disk, want all of the log", read)
	}
}
