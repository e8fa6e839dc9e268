package e2e

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
)

// Nodes of the release that introduced kinds save only their own groups, and send none to others.
// A backup is whole as soon as each group has a replica on an upgraded node.
func TestBackupDuringAnUpgrade(t *testing.T) {
	t.Parallel()
	c := newAppCluster(t, 5)
	next := c.programs
	c.programs = releases[slices.IndexFunc(releases, func(r release) bool { return r.level == metadata.LevelKinds })].build(t)
	c.start(c.members...)
	c.wait(c.members[0], 5)
	c.store(batch{"before", metadata.LevelKinds})
	for i, m := range c.members {
		c.command(m, "backup", "save", fmt.Sprintf("old-%d.backup", i))
	}
	c.programs = next // the release doesn't say what a backup lacks
	// If two nodes join late, the other three have all partitions for a while.
	at := slices.IndexFunc(c.members, func(m *member) bool {
		out, _ := c.try(m, "backup", "inspect", fmt.Sprintf("old-%d.backup", slices.Index(c.members, m)))
		return strings.Contains(string(out), "the backup lacks")
	})
	if at < 0 {
		t.Fatal("all five nodes have every partition")
	}
	first, others := c.members[at], slices.Delete(slices.Clone(c.members), at, at+1)
	says := func(succeeds bool, text string, args ...string) {
		t.Helper()
		out, err := c.try(first, args...)
		if (err == nil) != succeeds || !strings.Contains(string(out), text) {
			t.Fatalf("%v: %v, want %q in:\n%s", args, err, text, out)
		}
	}
	upgrade := func(m *member) {
		t.Helper()
		c.stop(m)
		c.start(m)
		c.ready(m)
	}
	says(false, "sends only its own", "backup", "save", "new.backup")
	upgrade(first)
	says(false, "can't send its groups to another node: upgrade it", "backup", "save", "new.backup")
	upgrade(others[0])
	upgrade(others[1])
	says(true, "has every partition", "backup", "save", "new.backup")
	c.noPanics()
}
