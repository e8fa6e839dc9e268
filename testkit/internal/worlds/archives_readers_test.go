package worlds_test

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/internal/fortests/await"
	"github.com/hupe1980/rivven-cluster/internal/testhooks/lowered"
	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/topic"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/consumer"
	"github.com/hupe1980/rivven-cluster/testkit"
)

// TestArchiveConsumers deploys consumers and a queue once the disks have dropped most records, some of which are aborted.
// The bucket is down at first, and they must not take that for a loss.
func TestArchiveConsumers(t *testing.T) {
	runTiered(t, func(a *tieredWorld) {
		l := a.logs[keptTopic]
		a.isLoaded = false
		a.RunFor(5 * time.Second) // the open transactions end
		all := a.auditLog(l)
		if a.Failure() != nil {
			return
		}
		middle := all[len(all)/2]
		a.awaitDropped(l, middle.Offset)
		want := map[string][]topiclog.Event{
			"whole": all, "queue": all,
			"later": slices.DeleteFunc(slices.Clone(all), func(e topiclog.Event) bool { return e.Time.Before(middle.Time) }),
		}
		got := map[string]map[uint64]string{"whole": {}, "queue": {}, "later": {}}
		consumerOf := func(name string, options ...consumer.Option) ringactor.Kind {
			return consumer.New(name, l.name, func(_ context.Context, _ ringactor.Node, page topiclog.Page) error {
				for _, e := range page.Events {
					got[name][e.Offset] = string(e.Data)
				}
				return nil
			}, options...)
		}
		work := func(_ context.Context, _ ringactor.Node, job consumer.Job) error {
			if job.Offset%7 == 0 && job.Attempt == 1 {
				return errors.New("the job has to be read again")
			}
			got["queue"][job.Offset] = string(job.Data)
			return nil
		}
		a.readers = []ringactor.Kind{
			consumerOf("whole", consumer.SkipLost()), consumerOf("later", consumer.StartAt(middle.Time)),
			consumer.Queue("queue", l.name, work, consumer.Backoff(50*time.Millisecond)),
		}
		failures := a.failures
		a.failures = 1
		for _, n := range a.Nodes() {
			n.Crash(testkit.KeepPageCache)
			n.Restart()
			a.RunFor(3 * time.Second)
		}
		a.RunFor(40 * time.Second) // longer than a read waits
		a.failures = failures
		a.insist("archives: consumers and queues get the archived records", func(context.Context, *node.Node) error {
			for _, name := range slices.Sorted(maps.Keys(want)) {
				isMissing := func(e topiclog.Event) bool { return got[name][e.Offset] != string(e.Data) }
				if len(got[name]) != len(want[name]) || slices.ContainsFunc(want[name], isMissing) {
					return fmt.Errorf("%s has the offsets %v, want %d records", name, slices.Sorted(maps.Keys(got[name])), len(want[name]))
				}
			}
			return nil
		})
	})
}

// The first reader leaves a whole window of extents in the node's cache, which the second has no use for.
func TestArchiveIsFetchedAheadAfterAReaderHasLeft(t *testing.T) {
	const name, records = "archives: a node fetches ahead of each reader", 600
	await.Long(t)
	tieredScenario(t, func(a *tieredWorld) {
		var limits lowered.Limits
		limits[lowered.ArchiveExtentBytes] = 100 // one for each record
		a.startScheduleWith(limits, 2*time.Second, time.Minute)
		a.create(keptTopic, topic.Config{ReplicationFactor: 1}, topic.Settings{"log.compression": "none"})
		l := a.logs[keptTopic]
		for range records {
			a.insist(name, func(ctx context.Context, n *node.Node) error {
				_, err := topiclog.NewClient(n).AppendRecords(ctx, l.name, 0, nil, topiclog.Record{Data: make([]byte, 200)})
				return err
			})
		}
		a.update(l.name, topic.Settings{"log.local_age": "1s"})
		a.awaitDropped(l, records-1)
		a.delay = 50 * time.Millisecond
		for _, from := range []uint64{0, records - 200} {
			a.mostGets = 0
			a.insist(name, func(ctx context.Context, _ *node.Node) error {
				for e, err := range topiclog.NewClient(a.Node(1).Running()).Read(ctx, l.name, 0, topiclog.Cursor{TopicID: l.id, Offset: from}) {
					if err != nil || e.Offset == from+150 {
						return err
					}
				}
				return nil
			})
			a.Require(name, a.mostGets >= 16, "the reader from offset %d has at most %d downloads at once", from, a.mostGets)
			a.RunFor(2 * time.Second)
		}
	})
}

// awaitDropped waits until only the archive has the event at an offset.
func (a *tieredWorld) awaitDropped(l *tieredLog, offset uint64) {
	a.insist(archiveShrinks, func(ctx context.Context, n *node.Node) error {
		local, err := topiclog.BackupSource(n.System()).Describe(ctx, l.key())
		if err == nil && local.Start.Offset <= offset {
			err = fmt.Errorf("the disk starts at %v", local.Start)
		}
		return err
	})
}

// A trim or a retention would delete the whole archive before it frees the first byte of a disk.
func TestArchiveOnAFullDiskGetsNoAdviceToDelete(t *testing.T) {
	const name = "archives: a full disk gets no advice to delete an archive"
	await.Long(t)
	tieredScenario(t, func(a *tieredWorld) {
		for _, n := range a.Nodes() {
			n.AppDisk().SetModel(testkit.AppDiskModel{Capacity: 100_000})
		}
		a.startSchedule(2*time.Second, time.Minute)
		a.create(keptTopic, topic.Config{}, topic.Settings{"log.local_bytes": "1KiB", "log.compression": "none"})
		add := func(ctx context.Context, n *node.Node) error {
			_, err := topiclog.NewClient(n).AppendRecords(ctx, keptTopic, 0, nil, topiclog.Record{Data: make([]byte, 5000)})
			return err
		}
		a.insist("the log has records", add)
		a.insist("the log has records", add)
		a.awaitDropped(a.logs[keptTopic], 0)
		a.isFull = true
		var advice []string
		a.insist(name, func(ctx context.Context, n *node.Node) error {
			err := add(ctx, n)
			if err == nil || !strings.Contains(err.Error(), "add disk space") {
				return fmt.Errorf("the append gets %w", err)
			}
			advice = append(advice, err.Error())
			return nil
		})
		a.insist(name, func(context.Context, *node.Node) error {
			answer, err := a.anyNode().Ask(actors.NameNode, &node.GetDiagnosis{}, 10*time.Second)
			d, ok := answer.(*client.Diagnosis)
			isAboutRoom := func(f client.Finding) bool { return strings.Contains(f.NextStep, "enlarge the disk, or add a node") }
			if !ok || !slices.ContainsFunc(d.Findings, isAboutRoom) {
				return fmt.Errorf("the status is %+v, %w", d, err)
			}
			for _, f := range d.Findings {
				advice = append(advice, f.NextStep)
			}
			return nil
		})
		for _, text := range advice {
			deletes := strings.Contains(text, "trim") || strings.Contains(text, "retention") || strings.Contains(text, "log.max_")
			a.Require(name, !deletes, "%s", text)
		}
		a.isFull = false
		for _, n := range a.Nodes() {
			n.AppDisk().SetModel(testkit.AppDiskModel{})
		}
	})
}
