package statefile

import (
	"os"
	"testing"

	"github.com/hupe1980/rivven-cluster/actors"
)

const group = "g"

func check(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// quickDir is in memory where that is possible, because each commit is synced.
func quickDir(t testing.TB) string {
	dir, err := os.MkdirTemp("/dev/shm", "statefile")
	if err != nil {
		return t.TempDir()
	}
	t.Cleanup(func() { _ = os.RemoveAll(dir) })
	return dir
}

func openDisk(t testing.TB, dir string) *Disk {
	d, err := OpenDisk(dir, []string{group}, 64<<10, actors.NoMetrics)
	check(t, err)
	return d
}
