//go:build long

package scenarios_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/live"
	"github.com/hupe1980/rivven-cluster/internal/backups/packing"
	"github.com/hupe1980/rivven-cluster/internal/backups/points"
	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/node/config"
	"github.com/hupe1980/rivven-cluster/ringactor"
	topics "github.com/hupe1980/rivven-cluster/ringactor/topic"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/storage"
	"github.com/hupe1980/rivven-cluster/testkit/internal/inside"
	"github.com/hupe1980/rivven-cluster/testkit/internal/memory"
)

// savedTopics is a cluster with topics of one partition, whose logs are in its points.
type savedTopics struct {
	*pointsWorld
	noise *rand.ChaCha8
}

func withSavedTopics(t *testing.T, script func(*savedTopics)) {
	w := &savedTopics{}
	files := topiclog.FilesOn(func(h topics.Host) storage.Disk {
		if w.pointsWorld == nil || w.Stopped() { // the nodes list their empty disks before the script begins
			return memory.Disk{}
		}
		return w.Node(int(h.Node)).AppDisk()
	})
	withPointsOfKinds(t, []ringactor.Kind{topiclog.Topics("*", files)}, func(p *pointsWorld) {
		w.pointsWorld, w.noise = p, rand.NewChaCha8([32]byte{})
		script(w)
	})
}

func (w *savedTopics) create(name string, settings topics.Settings) {
	err := w.Node(1).Running().Topics().Ensure(context.Background(), name, topics.Config{Partitions: 1, Settings: &settings})
	w.Require("the topic is created", err == nil, "%v", err)
}

// write appends events that don't compress, one at a time.
func (w *savedTopics) write(name string, count, size int) {
	logs := topiclog.NewClient(w.Node(1).Running())
	for range count {
		event := make([]byte, size)
		w.noise.Read(event)
		_, err := logs.Append(context.Background(), name, 0, event)
		w.Require("the append succeeds", err == nil, "%v", err)
	}
}

// logOf returns what the newest point has of a topic.
func (w *savedTopics) logOf(name string) *points.Log {
	if r, err := points.Open(context.Background(), w.first.Bucket, w.first.newest()); err == nil {
		if i := slices.IndexFunc(r.Logs, func(l *points.Log) bool { return l.Topic == name }); i >= 0 {
			w.Require("points: one with logs has the newest format", r.HasManyRecords, "topic %s", name)
			return r.Logs[i]
		}
	}
	w.Fail("points: the newest has the log", "topic %s", name)
	return &points.Log{}
}

// TestADayOfLogs has an encrypted point each minute. The upload includes the metadata, but not the manifests.
func TestADayOfLogs(t *testing.T) {
	minutes := 60 * *hoursOfPoints
	for _, c := range []struct {
		name         string
		writes, size int
	}{{"small extents", 32, 1000}, {"large extents", 2, 600_000}} {
		t.Run(c.name, func(t *testing.T) {
			withSavedTopics(t, func(w *savedTopics) {
				w.usual.Every, w.usual.Keep = time.Minute, time.Hour
				w.roll(w.usual, 1, 2, 3)
				w.create("idle", topics.Settings{})
				w.create("busy", topics.Settings{"log.max_bytes": "50MB"})
				w.write("idle", 100, 1000)
				w.RunFor(3 * time.Minute)
				before, idle := *w.first, w.logOf("idle")
				for minute, began := 1, w.Now(); minute <= minutes && w.Failure() == nil; minute++ {
					w.write("busy", c.writes, c.size)
					w.RunFor(began + time.Duration(minute)*time.Minute - w.Now())
				}
				w.RunFor(time.Minute)
				const frameHeader = 72
				busy, taken, uploaded := w.logOf("busy"), minutes*c.writes*(frameHeader+c.size), w.first.data-before.data
				t.Logf("the log took in %d bytes; uploaded %d, and %d of manifests; %d extents", taken, uploaded, w.first.manifests-before.manifests, len(busy.Extents))
				err := memory.ReadPoint(w.first, w.first.newest(), packing.Keys{w.key})
				w.Require("points: the newest can be restored", err == nil && busy.End.Offset == uint64(minutes*c.writes), "%+v: %v", busy.Log, err)
				w.Require("points: the upload is bounded", uploaded <= 2*taken, "%d bytes for %d", uploaded, taken)
				w.Require("points: small extents are joined, and expired ones forgotten", len(busy.Extents) < 45+minutes/32, "%d extents", len(busy.Extents))
				w.Require("points: an idle log uploads nothing", reflect.DeepEqual(idle, w.logOf("idle")), "%+v has become %+v", idle, w.logOf("idle"))
				w.reports()
			})
		})
	}
}

func TestLostObjectRenewsOnlyItsEvents(t *testing.T) {
	for _, harm := range []memory.Harm{memory.Deleted, memory.Garbled} {
		t.Run(string(harm), func(t *testing.T) {
			withSavedTopics(t, func(w *savedTopics) {
				const renewed = "points: only what is lost is uploaded again"
				w.roll(w.usual, 1, 2, 3)
				w.create("orders", topics.Settings{})
				for range 4 {
					w.write("orders", 10, 10_000)
					w.RunFor(2 * pointsEvery)
				}
				before, folder := w.logOf("orders"), w.first.newest().Series+"/data/"
				w.first.Harms[folder+before.Extents[2].Object] = harm
				w.RunFor(checkedWithin)
				w.marksJustTheBroken()
				w.goesOn(w.first, w.key)
				cost := fmt.Sprintf(`partition 0 of topic "orders": the events from offset %d up to %d`, before.Extents[1].End.Offset, before.Extents[2].End.Offset)
				message := w.reports(client.CauseBackupDamaged)
				w.Require("points: a loss names its events", strings.Contains(message, cost), "%q lacks %q", message, cost)
				after := w.logOf("orders")
				before.Extents[2] = after.Extents[2]
				w.Require(renewed, reflect.DeepEqual(before, after), "%+v has become %+v", before, after)

				newest, _ := points.Open(context.Background(), w.first, w.first.newest())
				w.first.Harms[folder+newest.Chains[0].Snapshot.Extents[0].Object] = harm
				w.RunFor(checkedWithin)
				w.goesOn(w.first, w.key)
				w.Require(renewed, reflect.DeepEqual(after, w.logOf("orders")), "the loss of a group's object has renewed the log")

				w.usual.EncryptTo = []string{w.newKey.Recipient().String()}
				w.roll(w.usual, 1, 2, 3)
				w.goesOn(w.first, w.newKey)
				w.RunFor(pointsKeep + checkedWithin)
			})
		})
	}
}

// narrowBucket takes so many bytes a second, or hangs while that is 0.
type narrowBucket struct {
	*meteredBucket
	rate int
}

func (b *narrowBucket) Put(ctx context.Context, name string, data []byte) error {
	for b.rate == 0 {
		if err := live.Sleep(ctx, nil, time.Second); err != nil {
			return err
		}
	}
	return errors.Join(live.Sleep(ctx, nil, time.Duration(len(data))*time.Second/time.Duration(b.rate)), b.meteredBucket.Put(ctx, name, data))
}

func TestNothingWaitsForTheUploadOfLogs(t *testing.T) {
	withSavedTopics(t, func(w *savedTopics) {
		bucket := &narrowBucket{w.first, 4 << 20}
		inside.Of(w.World).ScheduleBackups(func(int) config.Backup { return w.usual }, map[string]node.Bucket{firstBucket: bucket})
		w.RunFor(20 * time.Second)
		w.create("large", topics.Settings{})
		w.create("small", topics.Settings{"log.max_age": "20s"})
		w.write("small", 10, 100)
		w.RunFor(2 * pointsEvery)

		bucket.rate = 0
		w.RunFor(2 * pointsEvery)
		w.write("small", 10, 100)
		w.write("large", 80, 1_000_000)
		w.RunFor(40 * time.Second)
		start, _, err := topiclog.NewClient(w.Node(1).Running()).Bounds(context.Background(), "small", 0)
		w.Require("a dead bucket doesn't hold up the retention", err == nil && start.Offset == 20, "the log starts at %v: %v", start, err)

		w.write("small", 10, 100)
		bucket.rate = 4 << 20
		w.RunFor(3 * pointsEvery)
		small, large := w.logOf("small"), w.logOf("large")
		w.Require("a long upload makes only its own topic short", small.Short == "" && small.End.Offset == 30 && large.Short != "" && large.End.Offset+large.Missing == 80,
			"%+v and %+v", small.Log, large.Log)
		w.reports(client.CauseBackupShort)
		w.RunFor(10 * pointsEvery)
		w.Require("later points finish the upload", w.logOf("large").End.Offset == 80 && w.first.data < 81_000_000, "%+v after %d bytes", w.logOf("large").Log, w.first.data)
		w.goesOn(w.first, w.key)
		w.reports()
	})
}

// Checks and sweeps are hours apart with the default for backup.keep.
func TestLostObjectOfALogIsSampled(t *testing.T) {
	withSavedTopics(t, func(w *savedTopics) {
		w.usual.Keep = 7 * 24 * time.Hour
		w.roll(w.usual, 1, 2, 3)
		w.create("orders", topics.Settings{})
		w.write("orders", 10, 100)
		w.RunFor(2 * pointsEvery)
		w.first.Harms[w.first.newest().Series+"/data/"+w.logOf("orders").Extents[0].Object] = memory.Deleted
		w.RunFor(2 * pointsEvery)
		w.reports(client.CauseBackupDamaged)
		w.goesOn(w.first, w.key)
		clear(w.first.Harms)
		w.roll(config.Backup{}, 1, 2, 3)
	})
}

func TestLongUploadNotesItsProgress(t *testing.T) {
	withSavedTopics(t, func(w *savedTopics) {
		progress := func() client.BackupUpload {
			var note struct {
				Logs struct{ Upload client.BackupUpload }
			}
			json.Unmarshal(w.View().Table().Config(actors.ReservedPrefix+"backup/schedule").GetValue(), &note)
			return note.Logs.Upload
		}
		w.create("large", topics.Settings{})
		w.write("large", 40, 1_000_000)
		w.usual.Every, w.usual.Keep = time.Hour, time.Hour
		inside.Of(w.World).ScheduleBackups(func(int) config.Backup { return w.usual }, map[string]node.Bucket{firstBucket: &narrowBucket{w.first, 500_000}})
		w.RunFor(time.Minute)
		half := progress()
		w.Require("points: a long upload shows its progress", half.Bytes > 0 && half.EventsLeft > 0 && half.Bytes/1_000_000+int64(half.EventsLeft) == 40, "%+v", half)
		w.RunFor(time.Minute)
		w.Require("points: a finished upload shows none", progress() == client.BackupUpload{} && w.logOf("large").End.Offset == 40, "%+v", progress())
	})
}

func TestNewKeyOpensTheLogsOfItsPoints(t *testing.T) {
	withSavedTopics(t, func(w *savedTopics) {
		w.roll(w.usual, 1, 2, 3)
		w.create("orders", topics.Settings{})
		w.write("orders", 10, 100)
		w.RunFor(2 * pointsEvery)
		before := w.logOf("orders")
		w.usual.EncryptTo = []string{w.newKey.Recipient().String()}
		w.roll(w.usual, 1, 2, 3)
		w.goesOn(w.first, w.newKey)
		after := w.logOf("orders")
		w.Require("points: a new key renews the logs", after.End.Offset == before.End.Offset && after.Extents[0].Object != before.Extents[0].Object, "%+v has become %+v", before, after)
		w.roll(config.Backup{}, 1, 2, 3)
	})
}

// A garbled object shows only when a check downloads it.
func TestChecksFollowTheirSetting(t *testing.T) {
	withSavedTopics(t, func(w *savedTopics) {
		w.usual.CheckEvery = 3 * checkedWithin
		w.roll(w.usual, 1, 2, 3)
		w.create("orders", topics.Settings{})
		w.write("orders", 10, 10_000)
		w.RunFor(2 * pointsEvery)
		object := w.logOf("orders").Extents[0].Object
		w.first.Harms[w.first.newest().Series+"/data/"+object] = memory.Garbled
		for i, wantsCheck := range []bool{false, true} {
			w.RunFor(time.Duration(1+2*i) * checkedWithin)
			isRenewed := w.logOf("orders").Extents[0].Object != object
			w.Require("points: checks follow their setting", isRenewed == wantsCheck, "after wait %d, the damage has been found: %t", i+1, isRenewed)
		}
		clear(w.first.Harms)
		w.roll(config.Backup{}, 1, 2, 3)
	})
}

// tableBytes is the size of the live records of a compacted topic, which is more than an upload reads ahead.
const tableBytes = 24_000_000

func (w *savedTopics) rewriteTable() {
	logs := topiclog.NewClient(w.Node(1).Running())
	for key := range byte(32) {
		value := make([]byte, tableBytes/32)
		w.noise.Read(value)
		_, err := logs.AppendRecords(context.Background(), "table", 0, nil, topiclog.Record{Key: []byte{key}, Data: value})
		w.Require("the append succeeds", err == nil, "%v", err)
	}
}

const keepsAllKeys = "points: a compacted log has all its keys"

func TestPointFollowsTheCleaner(t *testing.T) {
	withSavedTopics(t, func(w *savedTopics) {
		w.create("table", topics.Settings{"log.compact": "true", "log.compact.max_lag": "5s"})
		w.rewriteTable()
		w.usual.Every, w.usual.Keep = time.Hour, time.Hour
		inside.Of(w.World).ScheduleBackups(func(int) config.Backup { return w.usual }, map[string]node.Bucket{firstBucket: &narrowBucket{w.first, 250_000}})
		w.RunFor(20 * time.Second)
		w.rewriteTable()
		w.RunFor(4 * time.Minute)
		l := w.logOf("table")
		w.Require(keepsAllKeys, l.Short == "" && l.Start.Offset > 0 && l.Bytes > tableBytes, "%+v", l.Log)
	})
}

func TestPointKeepsACompactedLogUntilItsSuccessorIsWhole(t *testing.T) {
	withSavedTopics(t, func(w *savedTopics) {
		bucket := &narrowBucket{w.first, 100 << 20}
		inside.Of(w.World).ScheduleBackups(func(int) config.Backup { return w.usual }, map[string]node.Bucket{firstBucket: bucket})
		w.RunFor(20 * time.Second)
		w.create("table", topics.Settings{"log.compact": "true", "log.compact.max_lag": "5s"})
		w.rewriteTable()
		w.RunFor(2 * pointsEvery)
		bucket.rate = 0
		w.RunFor(2 * pointsEvery)
		w.rewriteTable()
		w.RunFor(30 * time.Second)
		bucket.rate = 1_000_000
		hasWaited := false
		for range 12 {
			w.RunFor(pointsEvery)
			l := w.logOf("table")
			hasWaited = hasWaited || l.Next != nil && l.Short != ""
			w.Require(keepsAllKeys, l.Bytes > tableBytes, "%+v", l.Log)
		}
		l := w.logOf("table")
		w.Require("later points finish the upload", hasWaited && l.Next == nil && l.Short == "" && l.Start.Offset > 0, "%+v; it has waited: %v", l.Log, hasWaited)
		w.goesOn(w.first, w.key)
	})
}
