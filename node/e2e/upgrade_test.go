//go:build long

package e2e

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/internal/featurelevel"
	"github.com/hupe1980/rivven-cluster/internal/fortests/await"
	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
)

// TestUpgrade replaces the processes of the last release one by one with those of this version, as
// docs/operate/upgrades/README.md tells operators. Before the last one it takes a node back, which is possible
// until then. A partition splits at each step. Callers write all the time: no request may fail, be lost or take
// effect twice. Both programs start runs and advance those of the other, and no run may be parked or change its path.
// The topic of the release's partition actors must have leaders at each step, and after a crash at the end.
// Each restarted node must lead a tracked topic with all the events that were acknowledged.
// A queue must wait for the last node, and share groups must be refused until then. Both must then get all earlier records.
func TestUpgrade(t *testing.T) {
	t.Parallel()
	await.Long(t)
	c, last := newAppCluster(t, 3), lastRelease()
	previous, next := last.build(t), c.programs
	c.programs = previous
	c.flags = []string{"-partitions", "3"}
	c.enableParts(last)
	queues := c.enableQueues()
	c.start(c.members...)
	c.wait(c.members[0], 3)
	if got := c.featureLevel(c.members[0]); got != featurelevel.Floor {
		t.Fatalf("release %s has feature level %d, but the floor is %d", last.commit, got, featurelevel.Floor)
	}
	batches := []batch{{"before", last.level}}
	c.store(batches[0])
	c.rememberTopic()
	numbers := c.startNumbers()
	queues.start()
	load := c.startLoad(last.level)
	load.served()
	runs := upgradedRuns{c: c, patterns: sagaPatterns(last.level)}
	runs.advanceOn(c.members[0], last.level)

	restart := func(m *member, with programs, level uint64) {
		t.Helper()
		c.command(m, "kinds", "split", "counter", "--to", strconv.Itoa(3+len(batches)))
		load.expectClosedConnections()
		c.stop(m)
		load.served() // so that the node has to catch up
		c.topicGoesOn(m, c.allBut(m))
		numbers.add()
		c.programs = with
		c.start(m)
		c.wait(m, 3)
		load.served()
		b := batch{fmt.Sprint("restart", len(batches)), level}
		c.store(b)
		batches = append(batches, b)
		c.has(batches...)
		c.topicGoesOn(m, c.members)
		numbers.goOnAt(m)
		c.servesOnce(m)
		if level > last.level {
			queues.work()
		} else {
			queues.wait(m, with == next)
		}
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
	restart(c.members[0], previous, last.level)
	restart(c.members[2], next, last.level)
	restart(c.members[0], next, metadata.FeatureLevel)
	if got := c.featureLevel(c.members[0]); got != metadata.FeatureLevel {
		t.Errorf("feature level %d after the upgrade, want %d", got, metadata.FeatureLevel)
	}
	c.healthy(c.members[0])
	load.end()
	c.topicFailsOver()
	numbers.goOnAt(c.members[1])
	t.Logf("%d increments", load.answers())
	c.noPanics()
}

func releaseWithLevel(level uint64) release {
	return releases[slices.IndexFunc(releases, func(r release) bool { return r.level == level })]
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
