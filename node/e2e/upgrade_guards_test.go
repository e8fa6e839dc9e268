//go:build long

package e2e

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"strings"
	"testing"

	"github.com/hupe1980/rivven-cluster/internal/featurelevel"
	"github.com/hupe1980/rivven-cluster/internal/fortests/await"
	"github.com/hupe1980/rivven-cluster/raftactor/logstore"
)

// tooOldLevel is that of the newest release from which a cluster doesn't roll.
const tooOldLevel = featurelevel.Floor - 1

func programsOfLevel(t *testing.T, level uint64) programs {
	t.Helper()
	await.Long(t)
	return releaseWithLevel(level).build(t)
}

// startOldCluster starts a cluster with the release of a feature level, and stores all that the release can.
func startOldCluster(t *testing.T, count int, level uint64) (*appCluster, batch) {
	t.Helper()
	old := programsOfLevel(t, level)
	c := newAppCluster(t, count)
	c.programs = old
	c.start(c.members...)
	c.wait(c.members[0], count)
	before := batch{"before", level}
	c.store(before)
	return c, before
}

func (c *appCluster) stopAll(members ...*member) {
	c.t.Helper()
	for _, m := range members {
		m.signal(interrupt)
	}
	for _, m := range members {
		m.wait(patience) // the last ones find no quorum, and may say so with their exit code
	}
}

// TestUpgradeOfAStoppedCluster starts all nodes of an old release with this version. That release must then refuse the
// data directories.
func TestUpgradeOfAStoppedCluster(t *testing.T) {
	for _, level := range []uint64{3, 9} {
		t.Run(fmt.Sprint("0.", level), func(t *testing.T) {
			c, before := startOldCluster(t, 3, level)
			old, first := c.programs, c.members[0]
			c.stopAll(c.members...)
			c.programs = thisVersion(t)
			c.start(c.members...)
			c.wait(first, 3)
			c.has(before)
			after := batch{"after", featurelevel.Latest}
			c.store(after)
			c.has(before, after)
			c.stop(first)
			c.refusesToStart(first, old, "newer format")
			c.noPanics()
		})
	}
}

// TestUpgradeRefusesAForgottenNode lets a node of an old release return to a cluster that was upgraded without it. Its
// replica of the metadata would halt at the first entry that it doesn't know.
func TestUpgradeRefusesAForgottenNode(t *testing.T) {
	c, before := startOldCluster(t, 4, tooOldLevel)
	old, next := c.programs, thisVersion(t)
	first, others, forgotten := c.members[0], c.members[:3], c.members[3]
	c.stopAll(c.members...)
	c.programs = next
	c.start(others...)
	c.ready(others...)
	c.api = c.clientOf(others...)
	ports := c.ports
	c.ports = ports[:3]
	c.namesAsTooOld(first, forgotten)
	without := batch{"without", featurelevel.Floor}
	c.store(without)

	c.programs, c.ports = old, ports
	c.start(forgotten)
	c.programs, c.ports = next, ports[:3]
	c.logs(forgotten, "node 4 speaks wire versions", "upgrade the node with the older release")
	beside := batch{"beside", featurelevel.Floor}
	c.store(beside)
	c.namesAsTooOld(first, forgotten)

	// The upgraded nodes also start while the old one runs, and don't go back to its release.
	c.stopAll(others...)
	c.refusesToStart(first, old, "newer format")
	c.start(others...)
	c.ready(others...)
	c.has(before, without, beside)
	if halts := forgotten.log.lines("halt"); len(halts) > 0 {
		t.Errorf("the old node has got an entry that it doesn't know: %s", halts[0])
	}

	c.stopAll(forgotten)
	c.api, c.ports = c.clientOf(forgotten), ports
	c.start(forgotten)
	c.wait(forgotten, 4)
	c.has(before, without, beside)
	if got := c.featureLevel(forgotten); got != featurelevel.Latest {
		t.Errorf("feature level %d after the last node, want %d", got, featurelevel.Latest)
	}
	c.noPanics()
}

// TestUpgradeDoesNotRollFromAnOldRelease tries this version on one node of a running cluster, first among nodes of an old
// release, and then among those of the previous release while one old node is still registered.
func TestUpgradeDoesNotRollFromAnOldRelease(t *testing.T) {
	c, before := startOldCluster(t, 3, tooOldLevel)
	next, previous := thisVersion(t), programsOfLevel(t, featurelevel.Floor)
	first, second, third := c.members[0], c.members[1], c.members[2]
	c.stop(first)
	c.refusesToStart(first, next, "shares no wire version with the release that runs at")
	c.start(first)
	c.wait(first, 3)
	c.has(before)

	c.programs = previous
	for _, m := range []*member{first, second} {
		c.stop(m)
		c.start(m)
		c.wait(m, 3)
	}
	c.stop(third)
	c.stop(first)
	c.refusesToStart(first, next, "upgrade node 3 to the release")
	c.start(first, third)
	c.wait(third, 3)

	c.stop(first)
	c.programs = next
	c.start(first)
	c.wait(first, 3)
	c.has(before)
	c.noPanics()
}

// TestUpgradeAddsNoNodeToAnOldCluster starts this version with an empty data directory beside a node of an old release.
// It must wait and say why, instead of forming a cluster of its own.
func TestUpgradeAddsNoNodeToAnOldCluster(t *testing.T) {
	old := programsOfLevel(t, tooOldLevel)
	c := newAppCluster(t, 1)
	c.programs = old
	c.start(c.members...)
	c.ready(c.members...)
	added := c.add(2)
	added.start()
	c.logs(added, "a node can join only a cluster that runs its own release or the previous one")
	added.kill()
	c.ready(c.members[0])
}

// TestUpgradeEndsTheWayBack checks the guard for going back, for the previous release and for this one.
func TestUpgradeEndsTheWayBack(t *testing.T) {
	previous := programsOfLevel(t, featurelevel.Floor)
	c := newAppCluster(t, 1)
	next, m := c.programs, c.members[0]
	c.start(m)
	c.wait(m, 1)

	added := c.add(2)
	added.binary = previous.node
	added.start()
	c.logs(added, fmt.Sprintf("node 2 runs a release from before feature level %d", featurelevel.Latest))
	added.kill()
	c.members = c.members[:1]

	m.kill()
	c.refusesToStart(m, previous, "newer format")

	// This is what the next release does when its last node is upgraded.
	store, err := logstore.OpenBolt(m.dataDir(), logstore.BoltOptions{NodeID: 1, NowMs: 1})
	c.must(err)
	c.must(errors.Join(store.(logstore.Leveled).RecordLevel(featurelevel.Latest+1, []string{"square logs"}), store.Close()))
	c.refusesToStart(m, next, fmt.Sprintf("feature level %d (square logs)", featurelevel.Latest+1))
}

// refusesToStart checks that rivven-node exits with a message, and leaves all files of the node as they were.
func (c *appCluster) refusesToStart(m *member, with programs, message string) {
	c.t.Helper()
	before, logged := m.fileHashes(), len(m.log.String())
	m.runProgram(with.node, m.environment, "run", "--config", m.config)
	if code, said := m.wait(patience), m.log.String()[logged:]; code != 1 || !strings.Contains(said, message) {
		c.t.Fatalf("node %d exits with %d, want 1 and %q:\n%s", m.id, code, message, said)
	}
	if after := m.fileHashes(); !maps.Equal(before, after) {
		c.t.Fatalf("node %d has changed its files:\nbefore %v\nafter  %v", m.id, before, after)
	}
}

func (m *member) fileHashes() map[string]string {
	m.c.t.Helper()
	hashes, files := map[string]string{}, os.DirFS(m.dataDir())
	m.c.must(fs.WalkDir(files, ".", func(path string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return err
		}
		content, err := fs.ReadFile(files, path)
		hashes[path] = fmt.Sprintf("%.8x", sha256.Sum256(content))
		return err
	}))
	return hashes
}

// logs waits for a line in a node's log that contains all the texts.
func (c *appCluster) logs(m *member, texts ...string) {
	c.t.Helper()
	c.until(fmt.Sprintf("node %d logs %q", m.id, texts), patience, func(context.Context) error {
		if len(m.log.lines(texts...)) == 0 {
			return errors.New("there is no such line")
		}
		return nil
	})
}

func (c *appCluster) namesAsTooOld(seenBy, old *member) {
	c.t.Helper()
	want := fmt.Sprintf("node %d at %s is refused because its release is too old", old.id, old.address())
	c.until("the status names the old node", patience, func(context.Context) error {
		out, _ := c.try(seenBy, "status")
		if !strings.Contains(strings.Join(strings.Fields(string(out)), " "), want) {
			return fmt.Errorf("it says:\n%s", out)
		}
		return nil
	})
}
