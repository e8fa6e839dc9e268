package statefile

import (
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/internal/disk/filesystem/faults"
	"github.com/hupe1980/rivven-cluster/internal/disk/stored"
)

var (
	deviceGroups = []string{"aux.7.0", "con.8.0", "Nul.9.1", "COM1.10.0", "lpt9", "auxiliary.11.0"}
	caseGroups   = []string{"cart.7.0", "Cart.7.0", "cArt.7.0"}
)

// writeGroups opens the directory again, and adds a checkpoint to each group. Groups that exist must still have their last checkpoint.
func writeGroups(t *testing.T, dir string, groups []string, exist bool) *Disk {
	t.Helper()
	d, err := OpenDisk(dir, groups, 64<<10, actors.NoMetrics)
	check(t, err)
	for _, group := range groups {
		f, err := d.Open(group)
		check(t, err)
		if (f != nil) != exist || exist && string(f.Head()) != group {
			t.Fatalf("group %s has the file %v, and should have its own: %t", group, f, exist)
		}
		if !exist {
			f, err = d.Create(group)
			check(t, err)
			check(t, f.Publish())
		}
		check(t, f.Write(stored.Changes{Sorted: slices.Values([]stored.Change{{Key: "k", Value: []byte(group)}})}, []byte(group)))
		check(t, f.Close())
	}
	if names, err := d.Unlisted(); len(names) > 0 || err != nil {
		t.Errorf("%q belong to no group: %v", names, err)
	}
	return d
}

func fileNames(t *testing.T, dir string) (names []string) {
	t.Helper()
	entries, err := os.ReadDir(dir)
	check(t, err)
	for _, e := range entries {
		names = append(names, e.Name())
	}
	return names
}

func TestGroupsMayBeNamedLikeDevices(t *testing.T) {
	dir := filepath.Join(quickDir(t), "states")
	stop := faults.ReserveDevices()
	defer stop()
	writeGroups(t, dir, deviceGroups, false)
	writeGroups(t, dir, deviceGroups, true)
	stop() // the directory has moved to Linux
	d := writeGroups(t, dir, deviceGroups, true)
	for _, group := range deviceGroups {
		check(t, d.Remove(group))
	}
	if left := fileNames(t, dir); len(left) > 0 {
		t.Errorf("the removed groups have left %q", left)
	}
}

func TestGroupsMayDifferOnlyInCase(t *testing.T) {
	dir := filepath.Join(quickDir(t), "states")
	if runtime.GOOS == "linux" { // so that the file system seems to ignore case
		check(t, os.Symlink("states", filepath.Join(filepath.Dir(dir), "STATES")))
	}
	writeGroups(t, dir, caseGroups, false)
	writeGroups(t, dir, caseGroups, true)
	seen := map[string]string{}
	for _, name := range fileNames(t, dir) {
		if other, clash := seen[strings.ToLower(name)]; clash && runtime.GOOS == "linux" {
			t.Errorf("%s and %s would be the same file", name, other)
		}
		seen[strings.ToLower(name)] = name
	}
}

// Release 0.6 would remove files with other names after a rollback.
func TestFilesHaveTheNamesOfTheirGroupsWhereThatWorks(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("other systems may refuse or confuse these names")
	}
	dir := filepath.Join(quickDir(t), "states")
	groups := slices.Concat(caseGroups, deviceGroups)
	writeGroups(t, dir, groups, false)
	writeGroups(t, dir, groups, true)
	for _, group := range groups {
		if own, err := filepath.Glob(filepath.Join(dir, group+".*")); len(own) == 0 {
			t.Errorf("group %s has no file with its name: %v", group, err)
		}
	}
	if names := strings.Join(fileNames(t, dir), " "); strings.Contains(names, "%") {
		t.Errorf("some names are escaped: %s", names)
	}
}
