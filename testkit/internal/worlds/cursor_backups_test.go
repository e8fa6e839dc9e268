package worlds_test

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/internal/backups/points"
	"github.com/hupe1980/rivven-cluster/internal/fortests/await"
	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/node/config"
	"github.com/hupe1980/rivven-cluster/node/recovery"
	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/topic"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/consumer"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/storage"
	"github.com/hupe1980/rivven-cluster/testkit"
	"github.com/hupe1980/rivven-cluster/testkit/internal/inside"
	"github.com/hupe1980/rivven-cluster/testkit/internal/memory"
	"github.com/hupe1980/rivven-cluster/testkit/internal/stage"
)

const (
	cursorsAreOlder = "consumers: a restored cursor is never newer than its effects"
	tallyTopic      = "tallied"
	tallyPartitions = 8
)

// tally is a consumer whose effects are spread over many groups. It counts events in durable actors, as the manual does, and
// notes the pages of the first partitions in the metadata's keys.
type tally struct {
	w               *testkit.World
	name            string
	notedPartitions uint32
	counts, cursors ringactor.Kind
	count           func(ctx context.Context, n ringactor.Node, partition uint32, offsets []uint64) (uint64, error)
}

func newTally(name, kind string, groups uint32) *tally {
	type counted struct{ Next, Events uint64 }
	counts := ringactor.Define[counted](kind)
	count := ringactor.Handle(counts, "Count", func(_ *ringactor.Turn, s *counted, offsets []uint64) (uint64, error) {
		for _, offset := range offsets {
			if offset >= s.Next {
				s.Next, s.Events = offset+1, s.Events+1
			}
		}
		return s.Events, nil
	})
	y := &tally{name: name, counts: counts.With(ringactor.Partitions(groups))}
	y.cursors = consumer.New(name, tallyTopic, y.handle)
	y.count = func(ctx context.Context, n ringactor.Node, partition uint32, offsets []uint64) (uint64, error) {
		return count.Request(ctx, n, fmt.Sprint(partition), offsets)
	}
	return y
}

func (y *tally) handle(ctx context.Context, n ringactor.Node, page topiclog.Page) error {
	var offsets []uint64
	for _, event := range page.Events {
		offsets = append(offsets, event.Offset)
	}
	if _, err := y.count(ctx, n, page.Partition, offsets); err != nil || page.Partition >= y.notedPartitions {
		return err
	}
	for _, own := range y.w.Nodes() {
		if own.Up() && own.System() == n.System() && own.Running() != nil {
			key := fmt.Sprintf("tally/%d/%06d-%06d", page.Partition, offsets[0], offsets[len(offsets)-1]+1)
			_, err := own.Running().Coordination().Put(ctx, key, nil)
			return err
		}
	}
	return ringactor.ErrUnavailable
}

// load appends events for a time. Those that fail don't matter, because check counts what the log has stored.
func (y *tally) load(via func() *node.Node, perSecond int, d time.Duration) {
	for i := range perSecond * int(d/time.Second) {
		y.w.After(time.Duration(i)*time.Second/time.Duration(perSecond), func() {
			y.w.Go("tallied event", func(ctx context.Context) {
				_, _ = topiclog.NewClient(via()).Append(ctx, tallyTopic, uint32(i%tallyPartitions), []byte("tea"))
			})
		})
	}
}

// check returns an error until the consumer has caught up. Then it requires the effects of all events.
func (y *tally) check(ctx context.Context, n *node.Node) error {
	d, err := consumer.Describe(ctx, n, y.name)
	if err != nil {
		return err
	}
	if len(d.Partitions) < tallyPartitions || d.Lag > 0 || d.Unknown+d.Failing > 0 {
		return fmt.Errorf("the consumer hasn't caught up: %+v", d)
	}
	var stored, counted uint64
	for _, p := range d.Partitions {
		count, err := y.count(ctx, n, p.Partition, nil)
		if err != nil {
			return err
		}
		stored += p.Offset
		counted += count
	}
	y.w.Require(cursorsAreOlder, counted == stored, "%d of %d events are counted, at a lag of 0", counted, stored)
	for _, p := range d.Partitions[:y.notedPartitions] {
		prefix := fmt.Sprintf("tally/%d/", p.Partition)
		pages, _, err := n.Coordination().List(ctx, prefix)
		if err != nil {
			return err
		}
		var next, first, end uint64
		for _, page := range pages {
			if _, err := fmt.Sscanf(page.Key, prefix+"%d-%d", &first, &end); err == nil && first <= next {
				next = max(next, end)
			}
		}
		y.w.Require(cursorsAreOlder, next == p.Offset, "the metadata lack offset %d of partition %d, whose cursor is at %d", next, p.Partition, p.Offset)
	}
	return nil
}

// drawTally gives some seeds of TestConsumers a tally with random names, and a backup under its load. The app's Check restores that.
func drawTally(w *testkit.World, restore *inside.Restore, app testkit.App) testkit.App {
	r := w.Rand("tally")
	if r.IntN(4) != 0 {
		return app
	}
	name := func() string { return fmt.Sprintf("%c%d", 'a'+r.IntN(26), r.IntN(100)) }
	y := newTally(name(), name(), 17+r.Uint32N(4))
	y.w, y.notedPartitions = w, 2
	app.Kinds = slices.Concat(app.Kinds, []ringactor.Kind{y.counts, y.cursors.With(ringactor.Partitions(1 + r.Uint32N(2)))})
	prepare, check := app.Prepare, app.Check
	app.Prepare = func(ctx context.Context, c *testkit.Caller) error {
		if err := c.Node().Topics().Create(ctx, tallyTopic, topic.Config{Partitions: tallyPartitions}); err != nil {
			return err
		}
		err := prepare(ctx, c)
		w.After(5*time.Second, func() { y.load(c.Node, 50, 6*time.Second) })
		w.After(6*time.Second, func() { *restore = inside.Of(w).BackupNow() })
		return err
	}
	app.Check = func(ctx context.Context, c *testkit.Caller) error {
		if err := check(ctx, c); err != nil {
			return err
		}
		err := y.check(ctx, c.Node())
		for end := w.Now() + time.Minute; err != nil && w.Now() < end && testkit.Sleep(ctx, time.Second) == nil; {
			err = y.check(ctx, c.Node())
		}
		return err
	}
	return app
}

// runTally runs a script in a cluster of three nodes with logs. The nodes from firstWorker on also have the tally.
func runTally(t *testing.T, firstWorker int, cursorGroups uint32, script func(*testkit.World, *tally)) {
	y := newTally("counter", "daily-sales", 32)
	files := topiclog.FilesOn(func(h topic.Host) storage.Disk { return y.w.Node(int(h.Node)).AppDisk() })
	testkit.Run(t, testkit.Scenario{
		For: time.Millisecond, Kinds: []ringactor.Kind{topiclog.Topics("*", files)},
		Configure: func(_ int, cfg *node.Config) { cfg.Raft.Profile = "" },
		KindsOf: func(id int) []ringactor.Kind {
			if id < firstWorker {
				return nil
			}
			return []ringactor.Kind{y.counts, y.cursors.With(ringactor.Partitions(cursorGroups))}
		},
		Setup: func(w *testkit.World) {
			y.w = w
			w.RunFor(10 * time.Second)
			err := w.Node(1).Running().Topics().Create(context.Background(), tallyTopic, topic.Config{Partitions: tallyPartitions})
			w.Require("the topic is created", err == nil, "%v", err)
			script(w, y)
		},
	})
}

func (y *tally) awaitEffects() {
	stage.Until(y.w, "the consumer catches up", time.Minute, func() error {
		n := y.w.Node(1).Running()
		if n == nil {
			return errors.New("node 1 doesn't run")
		}
		return y.check(context.Background(), n)
	})
}

// saveAndRestore saves the cluster under 200 events a second, destroys all but its logs, and restores it.
func (y *tally) saveAndRestore(save func(*inside.Backup)) {
	w := y.w
	y.awaitEffects()
	y.load(w.Node(1).Running, 200, 4*time.Second)
	w.RunFor(time.Second)
	saved := &inside.Backup{Cluster: w.Node(1).Disk().ClusterID()}
	save(saved)
	w.RunFor(4 * time.Second)
	for _, n := range w.Nodes() {
		n.Wipe()
	}
	err := inside.OfNode(w.Node(1)).Restore(saved)
	w.Require("restore: it succeeds", err == nil, "%v", err)
	for _, n := range w.Nodes() {
		n.Restart()
	}
	w.RunFor(10 * time.Second)
	y.awaitEffects()
}

func TestConsumersSkipNothingAfterARestore(t *testing.T) {
	await.Medium(t)
	for name, noted := range map[string]uint32{"actors": 0, "metadata": tallyPartitions} {
		t.Run(name, func(t *testing.T) {
			runTally(t, 1, 1, func(w *testkit.World, y *tally) {
				y.notedPartitions = noted
				y.saveAndRestore(func(saved *inside.Backup) {
					err := saved.Check(inside.Of(w).ReadBackup())
					w.Require("backup: whole", err == nil, "%v", err)
				})
			})
		})
	}
}

func TestConsumersSkipNothingAfterARestorePoint(t *testing.T) {
	await.Medium(t)
	runTally(t, 1, 2, func(w *testkit.World, y *tally) {
		y.notedPartitions = tallyPartitions
		y.awaitEffects() // so the restart revokes claims, and the cursors have had messages
		ctx, bucket := context.Background(), memory.Bucket{}
		settings := config.Backup{To: "s3://simulated", Every: time.Second, Keep: time.Hour}
		inside.Of(w).ScheduleBackups(func(int) config.Backup { return settings }, map[string]node.Bucket{settings.To: bucket})
		w.RunFor(15 * time.Second)
		y.saveAndRestore(func(saved *inside.Backup) {
			before, _ := points.List(ctx, bucket) // this bucket never fails
			w.RunFor(2500 * time.Millisecond)
			all, _ := points.List(ctx, bucket)
			if len(all) == len(before) {
				w.Fail(pointGoesOn, "no point was written under load")
				return
			}
			reader, err := points.Open(ctx, maps.Clone(bucket), all[len(all)-1])
			if err != nil {
				w.Fail(pointWhole, "%v", err)
				return
			}
			p := &point{Backup: saved, reader: reader}
			var parts []*node.BackupPart
			for _, chain := range reader.Chains {
				part, err := p.partOf(chain)
				w.Require(pointWhole, err == nil, "%v", err)
				parts = append(parts, part)
			}
			err = saved.Check(parts)
			w.Require(pointWhole, err == nil, "%v", err)
			saved.Restore = func(t recovery.Target) (*recovery.NewCluster, error) {
				t.Logs.Without = []string{"*"} // they have survived
				return recovery.RestorePoint(ctx, reader, t)
			}
			settings = config.Backup{}
		})
	})
}

// Two workers join three brokers that have neither the consumer nor its durable kind. Either worker can do all the work.
func TestConsumersRunOnTwoWorkersBesideThreeBrokers(t *testing.T) {
	await.Medium(t)
	runTally(t, 4, 1, func(w *testkit.World, y *tally) {
		workers := []*testkit.Node{w.AddNode(), w.AddNode()}
		for _, n := range workers {
			n.Restart()
		}
		work := func() {
			y.load(w.Node(1).Running, 16, time.Second)
			w.RunFor(20 * time.Second)
			y.awaitEffects()
		}
		work()
		for _, n := range workers {
			n.Crash(testkit.LoseUnsynced)
			work()
			n.Restart()
			w.RunFor(10 * time.Second)
		}
	})
}
