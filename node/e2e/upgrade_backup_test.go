//go:build long

package e2e

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
)

// Nodes of the release that introduced kinds save only their own groups, and send none to others.
// A backup is whole as soon as each group has a replica on an upgraded node.
func TestUpgradeKeepsBackupsWhole(t *testing.T) {
	last := releaseWithLevel(metadata.LevelKinds)
	last.skipUnlessChosen(t)
	t.Parallel()
	c := newAppCluster(t, 5)
	next := c.programs
	c.programs = last.build(t)
	c.start(c.members...)
	c.wait(c.members[0], 5)
	c.store(batch{"before", metadata.LevelKinds})
	// A backup fails if a replica moves away meanwhile, which they do until the partitions are spread.
	saves := func(m *member, file string, succeeds bool, text string) {
		t.Helper()
		c.until("the backup ends as it should", patience, func(context.Context) error {
			if out, err := c.try(m, "backup", "save", file); (err == nil) != succeeds || !strings.Contains(string(out), text) {
				return fmt.Errorf("it has succeeded: %t, want %t and %q in:\n%s", err == nil, succeeds, text, out)
			}
			return nil
		})
	}
	for i, m := range c.members {
		saves(m, fmt.Sprintf("old-%d.backup", i), true, "")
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
	upgrade := func(m *member) {
		t.Helper()
		c.stop(m)
		c.start(m)
		c.ready(m)
	}
	saves(first, "new.backup", false, "sends only its own")
	upgrade(first)
	saves(first, "new.backup", false, "can't send its groups to another node: upgrade it")
	upgrade(others[0])
	upgrade(others[1])
	saves(first, "new.backup", true, "has every partition")
	c.noPanics()
}
