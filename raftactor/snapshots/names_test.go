package snapshots

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"testing"

	"github.com/hupe1980/rivven-cluster/internal/disk/filesystem/faults"
	"github.com/hupe1980/rivven-cluster/internal/disk/logbase"
)

var awkwardGroups = []string{"aux", "con", "com1", "AUX", "nul.7.0", "cart", "Cart", "cart."}

// addSnapshots starts as a node does, and gives each group its count-th snapshot.
func addSnapshots(t *testing.T, dir string, count int) {
	t.Helper()
	removed, err := RemoveOrphans(dir, awkwardGroups)
	files, errOpen := OpenDirectory(dir)
	if err = errors.Join(err, errOpen); removed > 0 || err != nil {
		t.Fatalf("%d snapshots were removed: %v", removed, err)
	}
	for _, group := range awkwardGroups {
		w, err := files.Create(logbase.SnapshotRef{Group: group, Index: uint64(count), Term: 1})
		if err == nil {
			_, err = fmt.Fprint(w, "state of ", group)
		}
		if err == nil {
			_, err = w.Commit()
		}
		if refs, errList := files.List(group); err != nil || errList != nil || len(refs) != count {
			t.Fatalf("group %s has %d snapshots, want %d: %v", group, len(refs), count, errors.Join(err, errList))
		}
	}
}

func TestGroupsMayBeNamedLikeDevices(t *testing.T) {
	dir, stop := t.TempDir(), faults.ReserveDevices()
	defer stop()
	addSnapshots(t, dir, 1)
	addSnapshots(t, dir, 2)
	stop() // the directory has moved to Linux
	addSnapshots(t, dir, 3)
}

// Release 0.6 would remove the snapshots in other folders after a rollback.
func TestFoldersHaveTheNamesOfTheirGroupsWhereThatWorks(t *testing.T) {
	if runtime.GOOS == "windows" {
		t.Skip("Windows refuses these names")
	}
	dir := t.TempDir()
	addSnapshots(t, dir, 1)
	if files, err := os.ReadDir(filepath.Join(dir, "aux")); len(files) != 1 {
		t.Errorf("the folder aux has %d files: %v", len(files), err)
	}
}

func TestDirectoryMayLookLikeAPattern(t *testing.T) {
	dir := filepath.Join(t.TempDir(), `data\x [old]`)
	addSnapshots(t, dir, 1)
	if removed, err := RemoveOrphans(dir, nil); removed != len(awkwardGroups) || err != nil {
		t.Errorf("%d of %d snapshots were removed: %v", removed, len(awkwardGroups), err)
	}
}
