package wipe

import (
	"slices"
	"testing"
	"testing/fstest"
)

func TestUnwipedFilesAreNamed(t *testing.T) {
	wantArchives := []string{"archive-20260102T030405Z-0a1b2c3d", "recovery.tmp", "snapshots/.archive-20260102T030405Z"}
	wantStrays := []string{
		"snapshots/cart%2e7%2e0/000000000000000f-0000000000000002.snapshot", "snapshots/cart%2e7%2e0/123456.tmp",
		"snapshots/removed%2e9%2e0/00000000000000ff-0000000000000002.snapshot",
	}
	harmless := []string{
		"raft.db", "archive-of-the-app", "snapshots/state.d/1.tmp", "snapshots/meta/1.tmp", "snapshots/machine%2e8%2e0/1.tmp",
		"snapshots/cart%2e7%2e0/0000000000000010-0000000000000002.snapshot",
	}
	dir := fstest.MapFS{}
	for _, name := range slices.Concat(wantArchives, wantStrays, harmless) {
		dir[name] = &fstest.MapFile{}
	}
	archives, strays, err := unwipedFiles(dir, map[string]*replica{"cart.7.0": {index: 16}, "machine.8.0": {ignored: true}})
	if err != nil || !slices.Equal(archives, wantArchives) || !slices.Equal(strays, wantStrays) {
		t.Errorf("the archives are %q and the strays %q: %v", archives, strays, err)
	}
}
