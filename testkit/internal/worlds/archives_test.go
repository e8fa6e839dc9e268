package worlds_test

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/internal/backups/archive"
	"github.com/hupe1980/rivven-cluster/internal/fortests/await"
	"github.com/hupe1980/rivven-cluster/internal/messages/ledger"
	"github.com/hupe1980/rivven-cluster/internal/testhooks/lowered"
	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/node/config"
	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/topic"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/storage"
	"github.com/hupe1980/rivven-cluster/testkit"
	"github.com/hupe1980/rivven-cluster/testkit/internal/inside"
	"github.com/hupe1980/rivven-cluster/testkit/internal/stage"
)

// The tiered topics have one partition each.
const (
	// keptTopic keeps all its records, some of which belong to transactions. It becomes tiered when it has some.
	keptTopic = "kept"
	// agingTopic has a retention.
	agingTopic = "aging"
	// riskyTopic has two replicas, of which one is enough. It is trimmed, and loses its end.
	riskyTopic = "risky"
	// passingTopic has one replica. It is deleted, and sometimes adopted again.
	passingTopic = "passing"
)

var tieredTopics = []string{keptTopic, agingTopic, riskyTopic, passingTopic}

const firstDestination, secondDestination = "s3://first", "s3://second"

// tieredWorld is a cluster whose topics keep their old records in a bucket. archives_model_test.go checks what readers
// get, archives_bucket_test.go what happens to the objects, and archives_drills_test.go has the faults.
type tieredWorld struct {
	*testkit.World
	rand *rand.Rand
	dir  string
	// settings has each node's settings for backups.
	settings map[int]config.Backup
	*tieredBuckets
	// readers run on each node from its next start.
	readers []ringactor.Kind

	// logs has the model of each topic that exists.
	logs     map[string]*tieredLog
	isLoaded bool
	sent     uint64
	// cluster counts the restores. Calls that began in an earlier cluster are ignored.
	cluster int
	// restoredAt is when a topic has last gone back in time. The model has forgotten what earlier points contain.
	restoredAt time.Duration
	// awaitsSurvivors means that disks have survived a restore, and the model hasn't learnt yet where their logs start.
	awaitsSurvivors bool
}

// TestArchives runs tiered topics through a failing bucket, crashes, leaders that race, wrong clocks, a retention, trims,
// transactions, accepted losses, lost objects, deleted topics, changed destinations, copies of the cluster, and restores
// of older points onto empty disks and onto those that have survived.
func TestArchives(t *testing.T) {
	runTiered(t, func(a *tieredWorld) {
		drills := []func(){
			a.elect, a.crash, a.race, a.jumpClock, a.failBucket, a.trim, a.trim, a.loseEnd, a.loseEnd, a.loseObject,
			a.deleteTopic, a.unmount, a.move, a.meetTwin, a.replaceNode, a.restore, a.restore, a.restoreFile,
		}
		for i := 0; i < 4 && a.Failure() == nil; i++ {
			drills[a.rand.IntN(len(drills))]()
			a.pause(4 * time.Second)
		}
	})
}

// These have each of the rarer drills by itself, for the hunts of planted bugs.

func TestArchiveFailures(t *testing.T) { runTiered(t, (*tieredWorld).failBucket) }
func TestArchiveLosses(t *testing.T)   { runTiered(t, (*tieredWorld).loseEnd) }
func TestArchiveObjects(t *testing.T)  { runTiered(t, (*tieredWorld).loseObject) }
func TestArchiveUnmount(t *testing.T)  { runTiered(t, (*tieredWorld).unmount) }
func TestArchiveRace(t *testing.T)     { runTiered(t, (*tieredWorld).race) }
func TestArchiveRestore(t *testing.T)  { runTiered(t, (*tieredWorld).restore) }

func runTiered(t *testing.T, drills func(*tieredWorld)) {
	t.Helper()
	await.Long(t)
	tieredScenario(t, func(a *tieredWorld) {
		a.start()
		drills(a)
		a.settle()
	})
}

func tieredScenario(t *testing.T, run func(*tieredWorld)) {
	t.Helper()
	var a *tieredWorld
	files := topiclog.FilesOn(func(h topic.Host) storage.Disk { return a.Node(int(h.Node)).AppDisk() })
	dir := t.TempDir()
	testkit.Run(t, testkit.Scenario{
		For: time.Millisecond, Kinds: []ringactor.Kind{topiclog.Topics("*", files)},
		KindsOf: func(int) []ringactor.Kind {
			if a == nil || a.Stopped() { // the nodes start before Setup
				return nil
			}
			return a.readers
		},
		Configure: func(_ int, cfg *node.Config) { cfg.Raft.Profile = "" },
		Setup: func(w *testkit.World) {
			a = &tieredWorld{World: w, rand: w.Rand("archives"), dir: dir, logs: map[string]*tieredLog{}}
			a.tieredBuckets = newTieredBuckets()
			run(a)
		},
	})
}

// startSchedule restarts all nodes with a destination, and with small sections.
func (a *tieredWorld) startSchedule(every, keep time.Duration) {
	var limits lowered.Limits
	limits[lowered.ArchiveSectionBytes] = 1 << (9 + a.rand.IntN(4))
	limits[lowered.ArchiveExtentBytes] = 1 << (7 + a.rand.IntN(4))
	limits[lowered.ArchiveFanout] = 2 + a.rand.Int64N(3)
	limits[lowered.ArchiveKeyLifetime] = int64(5*time.Second) << a.rand.IntN(4)
	a.startScheduleWith(limits, every, keep)
}

func (a *tieredWorld) startScheduleWith(limits lowered.Limits, every, keep time.Duration) {
	a.settings = map[int]config.Backup{}
	for _, n := range a.Nodes() {
		a.settings[n.ID()] = config.Backup{To: firstDestination, Every: every, Keep: keep}
	}
	in := inside.Of(a.World)
	in.NeverIdle()
	in.SetLimits(&limits)
	in.RestartWithSchedule(func(id int) config.Backup { return a.settings[id] }, func(id int, system *actor.ActorSystem, to string) node.Bucket {
		return &tieredBucket{of: a, node: id, system: system, to: to}
	})
	a.RunFor(5 * time.Second)
}

func (a *tieredWorld) start() {
	every := time.Duration(2+a.rand.IntN(2)) * time.Second
	a.failures, a.delay = 0.03*float64(a.rand.IntN(3)), time.Millisecond<<a.rand.IntN(7)
	a.startSchedule(every, every*time.Duration(3+a.rand.IntN(4)))
	a.create(keptTopic, topic.Config{}, topic.Settings{})
	a.create(agingTopic, topic.Config{}, a.local(a.oneOf(topic.Settings{"log.max_age": "15s"}, topic.Settings{"log.max_bytes": "8KiB"})))
	a.create(riskyTopic, topic.Config{ReplicationFactor: 2, MinInSync: 1}, a.local(topic.Settings{"log.compression": "s2"}))
	a.createPassing()
	a.isLoaded = true
	a.load()
	a.probe()
	a.transactLater()
	a.RunFor(3 * time.Second)
	a.update(keptTopic, a.local(topic.Settings{}))
	a.RunFor(10 * time.Second)
}

// saw lists a rare event in the run's report. Unlike Sometimes, it doesn't require that a few seeds have one.
func (a *tieredWorld) saw(name string, isSo bool) {
	if isSo {
		a.Sometimes(name, true)
	}
}

func (a *tieredWorld) oneOf(all ...topic.Settings) topic.Settings { return all[a.rand.IntN(len(all))] }

// local adds a local limit to some settings.
func (a *tieredWorld) local(settings topic.Settings) topic.Settings {
	if a.rand.IntN(2) == 0 {
		settings["log.local_age"] = "2s"
	} else {
		settings["log.local_bytes"] = "1KiB"
	}
	return settings
}

func (a *tieredWorld) create(name string, cfg topic.Config, settings topic.Settings) {
	cfg.Partitions, cfg.Settings = 1, &settings
	a.insist("the topic is created", func(ctx context.Context, n *node.Node) error {
		if err := n.Topics().Ensure(ctx, name, cfg); err != nil {
			return err
		}
		start, _, err := topiclog.NewClient(n).Bounds(ctx, name, 0)
		if err == nil {
			a.logs[name] = newTieredLog(name, start.TopicID, settings)
		}
		return err
	})
}

func (a *tieredWorld) createPassing() {
	a.create(passingTopic, topic.Config{ReplicationFactor: 1}, a.local(topic.Settings{"log.records": "false"}))
}

func (a *tieredWorld) update(name string, settings topic.Settings) {
	a.insist("the topic is changed", func(ctx context.Context, n *node.Node) error {
		return n.Topics().Update(ctx, name, topic.Update{Settings: &topic.SettingsChange{Set: settings}})
	})
}

func (a *tieredWorld) anyNode() *testkit.Node {
	up := slices.DeleteFunc(a.Nodes(), func(n *testkit.Node) bool { return !n.Up() || n.Paused() || n.Running() == nil })
	if len(up) == 0 {
		return nil
	}
	return up[a.rand.IntN(len(up))]
}

// inBackground runs a task on any node, if one runs.
func (a *tieredWorld) inBackground(name string, task func(context.Context, *node.Node)) {
	if n := a.anyNode(); n != nil {
		n.Go(name, func(ctx context.Context, n *node.Node) error { task(ctx, n); return nil })
	}
}

func (a *tieredWorld) insist(name string, f func(context.Context, *node.Node) error) {
	if a.Failure() != nil {
		return
	}
	stage.Until(a.World, name, 3*time.Minute, func() error {
		n := a.anyNode()
		if n == nil {
			return errors.New("no node runs")
		}
		return f(context.Background(), n.Running())
	})
}

func (a *tieredWorld) pause(longest time.Duration) {
	a.RunFor(time.Duration(a.rand.Int64N(int64(longest))))
}

func (a *tieredWorld) later(mean time.Duration, f func()) {
	a.After(time.Duration(a.rand.ExpFloat64()*float64(mean)), f)
}

// catalog returns what the node with the newest copy of the metadata knows of the archives.
func (a *tieredWorld) catalog() (newest *archive.Catalog) {
	for _, n := range a.Nodes() {
		if !n.Up() {
			continue
		}
		if c := topiclog.ArchivesOf(n.System()); newest == nil || c.Index() > newest.Index() {
			newest = c
		}
	}
	return newest
}

// load appends about 16 times a second.
func (a *tieredWorld) load() {
	a.later(60*time.Millisecond, a.load)
	l := a.logs[tieredTopics[a.rand.IntN(len(tieredTopics))]]
	if !a.isLoaded || l == nil {
		return
	}
	events, cluster := a.newEvents(l), a.cluster
	a.inBackground("append", func(ctx context.Context, n *node.Node) {
		var at topiclog.Cursor
		var err error
		if l.name == passingTopic {
			at, err = topiclog.NewClient(n).Append(ctx, l.name, 0, events[0].data)
		} else {
			at, err = topiclog.NewClient(n).AppendRecords(ctx, l.name, 0, nil, recordsOf(events)...)
		}
		if err == nil && cluster == a.cluster && at.TopicID == l.id {
			l.acknowledge(events, at, a.Now())
		}
	})
}

// transactLater commits or aborts a transaction about once a second, which may stay open for a while.
func (a *tieredWorld) transactLater() {
	a.later(time.Second, a.transactLater)
	l := a.logs[keptTopic]
	if !a.isLoaded {
		return
	}
	events, cluster, commits := a.newEvents(l), a.cluster, a.rand.IntN(3) > 0
	id := fmt.Sprint("producer-", a.sent)
	for _, e := range events {
		e.isInTransaction, e.isHidden = true, true
	}
	a.inBackground("transaction", func(ctx context.Context, n *node.Node) {
		book := topiclog.LedgerOf(n.System())
		started, err := book.Init(ctx, &ledger.Init{Id: id, TimeoutMs: 3000})
		if err != nil {
			return
		}
		number, err := book.Join(ctx, &ledger.Join{Id: id, Identity: started.Identity, MayAdd: true, Topics: []string{l.name}})
		if err != nil {
			return
		}
		at, err := topiclog.RawOf(topiclog.NewClient(n)).AppendIn(ctx, number, l.name, 0, recordsOf(events))
		if err != nil || a.nap(ctx, n, time.Second) != nil {
			return
		}
		for _, e := range events {
			e.isHidden = !commits
		}
		_, err = book.End(ctx, &ledger.End{Id: id, Identity: started.Identity, Commit: commits})
		if err == nil && commits && cluster == a.cluster {
			l.acknowledge(events, at, a.Now())
		}
	})
}

// settle ends the faults, and requires that the cluster comes to rest with all records and no waste.
func (a *tieredWorld) settle() {
	a.failures, a.delay = 0, time.Millisecond
	a.RunFor(2 * time.Second)
	a.isLoaded = false
	a.audit()
	a.insist(archiveShrinks, a.checkLimits)
	a.insist(archiveTidy, func(context.Context, *node.Node) error { return a.checkTidiness() })
	a.audit()
}
