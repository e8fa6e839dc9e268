package worlds_test

import (
	"context"
	"encoding/hex"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/internal/backups/archive"
	"github.com/hupe1980/rivven-cluster/internal/backups/points"
	"github.com/hupe1980/rivven-cluster/internal/fortests/await"
	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/ringactor/topic"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog"
	"github.com/hupe1980/rivven-cluster/testkit/internal/memory"
)

// runWithRarePoints has one tiered topic with released sections, and calls run between two restore points.
func runWithRarePoints(t *testing.T, run func(*tieredWorld)) {
	t.Helper()
	await.Long(t)
	tieredScenario(t, func(a *tieredWorld) {
		a.delay = time.Millisecond
		a.startSchedule(20*time.Second, 2*time.Minute)
		a.create(keptTopic, topic.Config{}, topic.Settings{"log.local_bytes": "1KiB"})
		a.isLoaded = true
		a.load()
		a.insist(archiveShrinks, func(context.Context, *node.Node) error {
			if x := a.catalog().IndexOf(a.logs[keptTopic].key()); !x.HasSections() || x.Released == 0 {
				return fmt.Errorf("the index is %+v", x)
			}
			return nil
		})
		a.RunFor(8 * time.Second)
		if a.Failure() == nil {
			run(a)
		}
	})
}

// awaitPointAfter waits until the archive goes on, and the destination has a restore point with a higher ticket.
func (a *tieredWorld) awaitPointAfter(ticket uint64) {
	a.insist("archives: the restore points go on", func(context.Context, *node.Node) error {
		if state := a.catalog().State(); state.Pause != "" || a.newestTicket() <= ticket {
			return fmt.Errorf("the newest point is %d, and the state %+v", a.newestTicket(), state)
		}
		return nil
	})
}

func (a *tieredWorld) newestTicket() uint64 {
	all, _ := points.Manifests(context.Background(), a.stores[a.home], a.catalog().State().Owner, 0) // it never fails
	if len(all) == 0 {
		return 0
	}
	return all[len(all)-1].Ticket
}

func TestArchivePointsWaitForTheMarker(t *testing.T) {
	runWithRarePoints(t, func(a *tieredWorld) {
		mounted, empty, last := a.stores[a.home], memory.Bucket{}, a.newestTicket()
		a.stores[a.home], a.swappedAt = empty, a.Now()
		a.RunFor(time.Minute)
		a.Require(archiveMarked, len(empty) == 0, "the unmounted directory has got %q", slices.Sorted(maps.Keys(empty)))
		for _, cause := range []client.Cause{client.CauseArchiveBehind, client.CauseArchiveFailing, client.CauseBackupFailing} {
			f := a.awaitFinding(cause)
			a.Require(archiveReports, strings.Contains(f.Message, archive.ErrNoMarker.Error()), "%+v doesn't give the cause", f)
		}

		a.stores[a.home], a.swappedAt = mounted, a.Now()
		a.awaitPointAfter(last)
		a.insist("archives: the status is healthy again without an order", func(context.Context, *node.Node) error {
			a.RunFor(time.Second)
			all, err := a.findings()
			if len(all) > 0 {
				return fmt.Errorf("it has %+v", all)
			}
			return err
		})

		a.stores[a.home], a.swappedAt = memory.Bucket{}, a.Now()
		a.awaitPause()
		a.insist("the archive is given up", func(ctx context.Context, n *node.Node) error {
			return topiclog.ArchivesOf(n.System()).Resume(ctx, true)
		})
		a.awaitPointAfter(0)
	})
}

// The directory goes between an upload's look for the marker and its write.
func TestArchiveListsNoMisplacedUpload(t *testing.T) {
	runWithRarePoints(t, func(a *tieredWorld) {
		mounted, key := a.stores[a.home], a.logs[keptTopic].key()
		a.beforeRequest = func(path string) {
			if isOfLog(path) && !strings.HasSuffix(path, "/") {
				a.stores[a.home], a.swappedAt, a.beforeRequest = memory.Bucket{}, a.Now(), nil
			}
		}
		a.RunFor(15 * time.Second)
		a.Require(archiveMarked, a.beforeRequest == nil, "nothing was uploaded")
		a.stores[a.home] = mounted
		for _, e := range a.sectionsOf(key) {
			a.Require(archiveMarked, mounted[e.Object.Path(key)] != nil, "the index lists %s, which is elsewhere", e.Object.Path(key))
		}
	})
}

// The directory comes back between a reader's miss and its look for the marker.
func TestArchiveRemountIsNoLoss(t *testing.T) {
	runWithRarePoints(t, func(a *tieredWorld) {
		mounted, l := a.stores[a.home], a.logs[keptTopic]
		a.isLoaded = false
		a.RunFor(2 * time.Second)
		a.stores[a.home], a.swappedAt = memory.Bucket{}, a.Now()
		a.beforeGet = func(path string) {
			if strings.Contains(path, "/markers/") {
				a.stores[a.home], a.beforeGet = mounted, nil
			}
		}
		page, err := topiclog.NewClient(a.anyNode().Running()).Fetch(context.Background(), l.name, 0, topiclog.Cursor{}, 1, 0)
		a.Require(archiveMarked, a.beforeGet == nil, "the reader hasn't looked for the marker")
		a.Require(archiveKeeps, err == nil && len(page.Events) > 0, "the reader gets %+v, %v", page, err)
		a.Require(archiveMarked, a.catalog().State().Loss == "", "%s", a.catalog().State().Loss)
	})
}

func TestArchiveComesBackOnlyTiered(t *testing.T) {
	runWithRarePoints(t, func(a *tieredWorld) {
		l := a.logs[keptTopic]
		a.isLoaded = false
		a.insist("the topic is deleted", func(ctx context.Context, n *node.Node) error { return n.Topics().Delete(ctx, l.name) })
		a.insist("the deleted copies are dropped", func(context.Context, *node.Node) error {
			id, _ := hex.DecodeString(l.id)
			if deleted := a.View().Table().DeletedTopic(id); deleted != nil {
				return fmt.Errorf("the metadata still has %v", deleted)
			}
			return nil
		})
		adopt := func(settings topic.Settings) error {
			cfg := topic.Config{Partitions: 1, Adopt: l.id, Settings: &settings}
			return a.anyNode().Running().Topics().Create(context.Background(), l.name, cfg)
		}
		a.wantRefusal(adopt(topic.Settings{}), "add the setting log.local_age or log.local_bytes")
		a.wantRefusal(adopt(topic.Settings{"log.backup": "false"}), "only in the archive")
		a.wantRefusal(adopt(topic.Settings{"log.local_age": "1h", "log.backup": "false"}), "log.backup=true")
		a.wantRefusal(adopt(topic.Settings{"log.local_age": "1h", "log.compact": "true"}), "log.compact=false")
		err := adopt(topic.Settings{"log.local_age": "1h"})
		a.Require("the topic is adopted", err == nil, "%v", err)
	})
}
