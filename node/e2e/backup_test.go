package e2e

import (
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
	next, first := c.programs, c.members[0]
	c.programs = releases[slices.IndexFunc(releases, func(r release) bool { return r.level == metadata.LevelKinds })].build(t)
	c.start(c.members...)
	c.wait(first, 5)
	c.store(batch{"before", metadata.LevelKinds})
	c.command(first, "backup", "save", "old.backup")
	c.programs = next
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
	says(true, "the backup lacks", "backup", "inspect", "old.backup")
	says(false, "sends only its own", "backup", "save", "new.backup")
	upgrade(first)
	says(false, "can't send its groups to another node: upgrade it", "backup", "save", "new.backup")
	upgrade(c.members[1])
	upgrade(c.members[2])
	says(true, "has every partition", "backup", "save", "new.backup")
	c.noPanics()
}
