//go:build long && unix

package e2e

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
)

const upgradesPage = "operate/upgrades/README.md"

// TestUpgradeKeepsAWayBack runs the manual's commands for going back after a complete upgrade. The last release must
// then have all events that were written before the last node was stopped, and take new ones.
func TestUpgradeKeepsAWayBack(t *testing.T) {
	t.Parallel()
	c := newAppCluster(t, 3)
	previous, next := lastRelease().build(t), c.programs
	first, log := c.members[0], appLog{c, 0}
	c.programs = previous
	c.enableLogs()
	c.start(c.members...)
	c.createLogs(1, logSettings)
	end := int64(10)
	c.must(log.append(0, end))
	c.command(first, "backup", "save", "before-upgrade.backup")

	c.programs = next
	for _, m := range c.members {
		c.must(log.append(end, end+10))
		end += 10
		c.stop(m)
		c.followUpgradesPage(m, `cp -a "$logs/."`)
		c.start(m)
		c.wait(m, 3)
	}
	if got := c.featureLevel(first); got != metadata.FeatureLevel {
		t.Fatalf("feature level %d after the upgrade, want %d", got, metadata.FeatureLevel)
	}
	c.must(log.append(end, end+10))
	c.must(log.trim(10))

	for _, m := range c.members {
		m.kill()
	}
	for _, m := range c.members {
		c.followUpgradesPage(m, "recover reset")
	}
	c.programs = previous
	c.followUpgradesPage(first, "backup restore")
	c.start(first)
	c.ready(first)
	c.start(c.members[1:]...)
	c.wait(first, 3)
	c.must(log.has(0, end))
	c.must(log.append(end, end+10))
	c.must(log.has(0, end+10))
	c.noPanics()
}

// followUpgradesPage runs the block of commands that contains a text, for one node.
func (c *appCluster) followUpgradesPage(m *member, text string) {
	c.t.Helper()
	script := blockWith(c.t.(*testing.T), upgradesPage, text).text
	cmd := exec.CommandContext(c.t.Context(), "sh", "-ec", script)
	cmd.Dir = c.dir
	cmd.Env = append(os.Environ(),
		"PATH="+filepath.Dir(c.programs.node)+string(os.PathListSeparator)+os.Getenv("PATH"),
		"config="+m.config, "logs="+filepath.Join(m.dataDir(), "logs"), fmt.Sprint("copy=logs-of-", m.id))
	if out, err := cmd.CombinedOutput(); err != nil {
		c.t.Fatalf("node %d: %s: %v\n%s", m.id, script, err, out)
	}
}
