//go:build long

package e2e

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
	"github.com/hupe1980/rivven-cluster/testkit/await"
)

// TestUpgrade replaces the processes of a release one by one with those of this version, as
// docs/operate/upgrades/README.md tells operators. Before the last one it takes a node back, which is possible
// until then. If the release can split partitions, one splits at each step. Callers write all the
// time: no request may fail, be lost or take effect twice. The new program also has more
// kinds than early releases allow, which must wait for the last node. If the release has workflows,
// both programs start runs and advance those of the other, and no run may be parked or change its path.
// The topic of a release's partition actors must have leaders at each step, and after a crash at the new feature level.
// If the release tracks topics, each restarted node must lead one with all the events that were acknowledged.
func TestUpgrade(t *testing.T) {
	t.Parallel()
	for _, r := range upgradableReleases() {
		t.Run(r.commit, func(t *testing.T) {
			r.skipUnlessChosen(t)
			upgradeFrom(t, r)
		})
	}
}

// upgradableReleases returns the releases that can be upgraded node by node, the oldest first.
func upgradableReleases() []release {
	return slices.DeleteFunc(slices.Clone(releases), func(r release) bool { return r.level < metadata.LevelKinds })
}

func releaseWithLevel(level uint64) release {
	return releases[slices.IndexFunc(releases, func(r release) bool { return r.level == level })]
}

// chooseReleases returns the newest release, and an older one that the hash of a commit picks.
func chooseReleases(all []release, hash uint64) []release {
	older := all[:len(all)-1]
	return []release{older[hash%uint64(len(older))], all[len(all)-1]}
}

// skipUnlessChosen makes a run compile two releases, however many there are. Every test that compiles a release calls
// it, and has a name that begins with TestUpgrade, because "make release" runs those tests with all releases.
func (r release) skipUnlessChosen(t *testing.T) {
	t.Helper()
	await.Long(t)
	if os.Getenv("RIVVEN_ALL_RELEASES") == "1" {
		return
	}
	head, err := stdoutOf("git", "-C", repositoryRoot(t), "rev-parse", "HEAD")
	if err != nil {
		skipOutsideCI(t, "the releases are needed from the history of a clone: %v", err)
	}
	hash, err := strconv.ParseUint(fmt.Sprintf("%.8s", head), 16, 64)
	if err != nil {
		t.Fatal(err)
	}
	chosen := chooseReleases(upgradableReleases(), hash)
	if !slices.ContainsFunc(chosen, func(c release) bool { return c.commit == r.commit }) {
		t.Skipf("commit %.8s is tested with %s and %s: set RIVVEN_ALL_RELEASES=1 for all releases", head, chosen[0].commit, chosen[1].commit)
	}
}

func TestEachOlderReleaseGetsItsTurn(t *testing.T) {
	all, turns := upgradableReleases(), map[string]int{}
	commits := len(all) - 1
	for hash := range uint64(commits) {
		for _, r := range chooseReleases(all, hash) {
			turns[r.commit]++
		}
	}
	for i, r := range all {
		want := 1
		if i == len(all)-1 {
			want = commits
		}
		if turns[r.commit] != want {
			t.Errorf("%d of %d commits choose %s, want %d", turns[r.commit], commits, r.commit, want)
		}
	}
}

func upgradeFrom(t *testing.T, last release) {
	t.Parallel()
	c := newAppCluster(t, 3)
	previous, next := last.build(t), c.programs
	c.programs = previous
	if last.level >= metadata.LevelSplits {
		c.flags = []string{"-partitions", "3"}
	}
	c.enableParts(last)
	c.start(c.members...)
	c.wait(c.members[0], 3)
	if got := c.featureLevel(c.members[0]); got != last.level {
		t.Fatalf("release %s has feature level %d, want %d", last.commit, got, last.level)
	}
	batches := []batch{{"before", last.level}}
	c.store(batches[0])
	c.rememberTopic()
	numbers := c.startNumbers(last)
	load := c.startLoad(last.level)
	load.served()
	runs := upgradedRuns{c: c, patterns: sagaPatterns(last.level)}
	if last.hasSagas() {
		runs.advanceOn(c.members[0], last.level)
	}
	if last.level < 5 {
		c.refusesServices()
	}

	restart := func(m *member, with programs, level uint64) {
		t.Helper()
		if last.level >= metadata.LevelSplits {
			c.command(m, "kinds", "split", "counter", "--to", strconv.Itoa(3+len(batches)))
		}
		load.expectClosedConnections()
		c.stop(m)
		load.served() // so that the node has to catch up
		c.topicGoesOn(m, c.allBut(m))
		numbers.add()
		c.programs = with
		if last.level < metadata.LevelManyKinds {
			m.environment = []string{"APP_NEW_KINDS=30"} // the release ignores it
		}
		c.start(m)
		c.wait(m, 3)
		load.served()
		b := batch{fmt.Sprint("restart", len(batches)), level}
		c.store(b)
		batches = append(batches, b)
		c.has(batches...)
		c.topicGoesOn(m, c.members)
		numbers.goOnAt(m)
		if !last.hasSagas() {
			return
		}
		c.servesOnce(m)
		switch {
		case level > last.level:
			runs.finish()
		case with == previous:
			runs.advanceOn(m, last.level)
		default:
			runs.advanceOn(m, metadata.FeatureLevel)
		}
	}
	restart(c.members[0], next, last.level)
	restart(c.members[1], next, last.level)
	if last.level == 3 || last.level == 4 { // a node has converted their paged state files, and can't go back
		restart(c.members[2], next, metadata.FeatureLevel)
	} else {
		restart(c.members[0], previous, last.level)
		restart(c.members[2], next, last.level)
		restart(c.members[0], next, metadata.FeatureLevel)
	}
	if got := c.featureLevel(c.members[0]); got != metadata.FeatureLevel {
		t.Errorf("feature level %d after the upgrade, want %d", got, metadata.FeatureLevel)
	}
	if last.level < metadata.LevelManyKinds {
		c.command(c.members[0], "kinds", "describe", fmt.Sprintf("%064d", 29))
	}
	c.healthy(c.members[0])
	load.end()
	c.topicFailsOver()
	numbers.goOnAt(c.members[1])
	t.Logf("%d increments", load.answers())
	c.noPanics()
}

// featureLevel returns the feature level that all members announce, as one of them sees it.
func (c *cluster) featureLevel(seenBy *member) uint64 {
	c.t.Helper()
	var level uint64
	cl := seenBy.client()
	c.until("one feature level", 30*time.Second, func(ctx context.Context) error {
		members, err := cl.Members(ctx)
		if err != nil {
			return err
		}
		level = 0
		for _, m := range members.Members {
			got, err := strconv.ParseUint(m.Tags[ringactor.TagFeatureLevel], 10, 32)
			if err != nil || level != 0 && got != level {
				return fmt.Errorf("members announce %+v: %w", members.Members, err)
			}
			level = got
		}
		if level == 0 {
			return errors.New("no members")
		}
		return nil
	})
	return level
}
