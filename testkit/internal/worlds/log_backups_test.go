package worlds_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/actors/live"
	"github.com/hupe1980/rivven-cluster/internal/fortests/await"
	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/node/config"
	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/topic"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/storage"
	"github.com/hupe1980/rivven-cluster/testkit"
	"github.com/hupe1980/rivven-cluster/testkit/internal/inside"
	"github.com/hupe1980/rivven-cluster/testkit/internal/memory"
	"github.com/hupe1980/rivven-cluster/testkit/internal/stage"
)

const (
	// churnTopic has two replicas, of which one is enough. It is trimmed, expires, loses its end, and is deleted.
	churnTopic = "churn"
	// brittleTopic has one replica, which gets gaps.
	brittleTopic = "brittle"
)

// logBackups is a cluster that saves its logs. log_backups_model_test.go checks the backups.
type logBackups struct {
	*testkit.World
	rand     *rand.Rand
	tally    *tally
	settings config.Backup

	stored    memory.Bucket
	failures  float64       // the share of requests to the bucket that fail
	delay     time.Duration // their mean time
	partDelay time.Duration // it slows the reader of a file down

	isLoaded bool
	sent     uint64
	acked    []*ackedEvent
	saved    []*savedLogs
}

// TestLogBackups writes restore points and files among elections, crashes, trims, a retention, accepted losses, gaps,
// deleted topics, a failing bucket and a changing writer. It then destroys all disks, and restores one of the backups.
func TestLogBackups(t *testing.T) {
	await.Medium(t)
	y := newTally("counter", "daily-sales", 2)
	y.notedPartitions = 2
	files := topiclog.FilesOn(func(h topic.Host) storage.Disk { return y.w.Node(int(h.Node)).AppDisk() })
	testkit.Run(t, testkit.Scenario{
		For: time.Millisecond, Kinds: []ringactor.Kind{topiclog.Topics("*", files), y.counts, y.cursors},
		Configure: func(_ int, cfg *node.Config) { cfg.Raft.Profile = "" },
		Setup: func(w *testkit.World) {
			y.w = w
			b := &logBackups{World: w, rand: w.Rand("log backups"), tally: y, stored: memory.Bucket{}}
			b.start()
			drills := []func(){b.elect, b.crash, b.changeWriter, b.trim, b.loseEnd, b.makeGap, b.replaceTopic, b.failBucket, b.cutOff}
			for i := 0; i < 5 && w.Failure() == nil; i++ {
				if b.rand.IntN(3) == 0 {
					b.saveFile(b.anyNode())
				}
				drills[b.rand.IntN(len(drills))]()
				b.pause(3 * time.Second)
			}
			b.awaitWholePoint()
			if w.Failure() == nil {
				b.destroyAndRestore()
			}
		},
	})
}

func (b *logBackups) startSchedule() {
	every := time.Duration(1+b.rand.IntN(2)) * time.Second
	b.settings = config.Backup{To: "s3://simulated", Every: every, Keep: every * time.Duration(2+b.rand.IntN(8))}
	b.failures, b.delay = 0.05*float64(b.rand.IntN(3)), time.Millisecond<<b.rand.IntN(7)
	inside.Of(b.World).NeverIdle()
	inside.Of(b.World).RestartWithSchedule(func(int) config.Backup { return b.settings }, func(_ int, system *actor.ActorSystem, _ string) node.Bucket {
		return unsteadyBucket{b.stored, b, system}
	})
	b.RunFor(6 * time.Second)
}

func (b *logBackups) start() {
	b.startSchedule()
	b.create(tallyTopic, topic.Config{Partitions: tallyPartitions, Settings: &topic.Settings{}})
	b.create(brittleTopic, topic.Config{Partitions: 1, ReplicationFactor: 1, Settings: &topic.Settings{}})
	b.createChurn()
	b.isLoaded = true
	b.load()
	b.RunFor(4 * time.Second)
}

func (b *logBackups) create(name string, cfg topic.Config) {
	b.insist("the topic is created", func(ctx context.Context, n *node.Node) error { return n.Topics().Ensure(ctx, name, cfg) })
}

func (b *logBackups) createChurn() {
	settings := []topic.Settings{{}, {"log.max_bytes": "4KiB"}, {"log.max_age": "2s"}}[b.rand.IntN(3)]
	settings["log.compression"] = "s2"
	b.create(churnTopic, topic.Config{Partitions: 1, ReplicationFactor: 2, MinInSync: 1, Settings: &settings})
}

func (b *logBackups) anyNode() *testkit.Node {
	up := slices.DeleteFunc(b.Nodes(), func(n *testkit.Node) bool { return !n.Up() || n.Running() == nil })
	return up[b.rand.IntN(len(up))]
}

func (b *logBackups) insist(name string, f func(context.Context, *node.Node) error) {
	stage.Until(b.World, name, 2*time.Minute, func() error { return f(context.Background(), b.anyNode().Running()) })
}

func (b *logBackups) pause(longest time.Duration) {
	b.RunFor(time.Duration(b.rand.Int64N(int64(longest))))
}

// load appends about 20 events a second, most of them to the partitions whose effects the model can see.
func (b *logBackups) load() {
	if !b.isLoaded {
		return
	}
	b.After(time.Duration(b.rand.ExpFloat64()*float64(50*time.Millisecond)), b.load)
	b.sent++
	e := &ackedEvent{topic: []string{tallyTopic, tallyTopic, churnTopic, brittleTopic}[b.rand.IntN(4)], writer: b.sent}
	if e.topic == tallyTopic {
		e.partition = b.rand.Uint32N(3)
	}
	b.anyNode().Go("append", func(ctx context.Context, n *node.Node) error {
		if at, err := e.appendTo(ctx, n); err == nil {
			e.at, e.ackedAt = at, b.Now()
			b.acked = append(b.acked, e)
		}
		return nil
	})
}

// settled returns the first partition of a topic once all its replicas are in sync.
func (b *logBackups) settled(name string) (p topic.Partition) {
	b.insist("the partition settles", func(ctx context.Context, n *node.Node) error {
		d, err := n.Topics().Describe(ctx, name)
		if err != nil {
			return err
		}
		if p = d.Partitions[0]; p.State != topic.Online || len(p.InSync) != d.ReplicationFactor || len(p.Replicas) != d.ReplicationFactor {
			return fmt.Errorf("it is %+v", p)
		}
		return nil
	})
	return p
}

func (b *logBackups) elect() {
	for partition := range uint32(4) { // an election that is refused is no fault
		_ = b.anyNode().Running().Topics().Elect(context.Background(), tallyTopic, partition, topic.Election{Node: b.anyNode().NodeID()})
	}
}

func (b *logBackups) crash() {
	n := b.anyNode()
	n.Crash(testkit.LoseUnsynced)
	b.pause(5 * time.Second)
	n.Restart()
}

func (b *logBackups) cutOff() {
	b.Net().Isolate(b.anyNode().ID())
	b.pause(6 * time.Second)
	b.Net().ClearFaults()
	inside.Of(b.World).ExcuseMembership()
}

func (b *logBackups) changeWriter() {
	n := b.anyNode()
	_, _ = n.Ask(actors.RaftName(actors.GroupMeta), &consensus.TransferLeadership{ToReplica: n.Replica()}, 5*time.Second)
}

func (b *logBackups) failBucket() {
	before := b.failures
	b.failures = 1
	b.pause(8 * time.Second)
	b.failures = before
}

func (b *logBackups) trim() {
	name := []string{churnTopic, brittleTopic}[b.rand.IntN(2)]
	b.insist("the log is trimmed", func(ctx context.Context, n *node.Node) error {
		logs := topiclog.NewClient(n)
		start, end, err := logs.Bounds(ctx, name, 0)
		if err == nil {
			_, err = logs.Trim(ctx, name, 0, topiclog.Cursor{TopicID: end.TopicID, Offset: end.Offset - b.rand.Uint64N(end.Offset-start.Offset+1)})
		}
		return err
	})
}

func (b *logBackups) replaceTopic() {
	b.insist("the topic is deleted", func(ctx context.Context, n *node.Node) error {
		if err := n.Topics().Delete(ctx, churnTopic); !errors.Is(err, ringactor.ErrNotFound) {
			return err
		}
		return nil
	})
	b.pause(2 * time.Second)
	b.createChurn()
}

// loseEnd lets a leader write alone until a point has some of that, and then goes on with the follower's copy.
func (b *logBackups) loseEnd() {
	p := b.settled(churnTopic)
	if b.Failure() != nil {
		return
	}
	leader, follower := b.Node(int(p.Leader)), b.Node(int(p.InSync[0]+p.InSync[1]-p.Leader))
	since := b.Now()
	follower.Crash(testkit.KeepPageCache)
	b.RunFor(10 * time.Second)
	leader.Crash(testkit.KeepPageCache)
	follower.Restart()
	inside.Of(b.World).ExcuseMembership()
	b.RunFor(time.Second)
	for _, e := range b.acked {
		e.mayBeLost = e.mayBeLost || e.topic == churnTopic && e.ackedAt >= since
	}
	b.acceptLosses(churnTopic, leader.NodeID())
	leader.Restart()
}

// acceptLosses returns once each partition of a topic has a leader, other than a node that is down.
func (b *logBackups) acceptLosses(name string, down uint64) {
	b.insist("the loss is accepted", func(ctx context.Context, n *node.Node) error {
		d, err := n.Topics().Describe(ctx, name)
		for _, p := range d.Partitions {
			if p.Leader == 0 && len(p.Unanswered) == 0 && d.RestoreEpoch+1 != 0 {
				_ = n.Topics().Elect(ctx, name, p.Key.Partition, topic.Election{AcceptLoss: true}) // it may just have found a leader
			}
			if p.Leader == 0 || p.Leader == down {
				err = fmt.Errorf("a partition is %+v", p)
			}
		}
		return err
	})
}

// makeGap damages one of the last events in the only copy, so that a point may or may not have it, and accepts the loss.
func (b *logBackups) makeGap() {
	p := b.settled(brittleTopic)
	b.RunFor(time.Second)
	events := slices.DeleteFunc(slices.Clone(b.acked), func(e *ackedEvent) bool { return e.topic != brittleTopic })
	if len(events) < 8 || b.Failure() != nil {
		return
	}
	victim, disk := events[len(events)-2-b.rand.IntN(6)], b.Node(int(p.Leader)).AppDisk()
	victim.mayBeLost = true
	for _, name := range disk.Names() {
		if content := disk.Content(name); bytes.Contains(content, victim.data()) {
			disk.SetContent(name, bytes.Replace(content, victim.data(), bytes.ToUpper(victim.data()), 1))
		}
	}
	b.pause(3 * time.Second)
	b.insist("the gap is accepted", func(ctx context.Context, n *node.Node) error {
		logs := topiclog.NewClient(n)
		_, err := logs.Fetch(ctx, brittleTopic, 0, victim.at, 1, 0)
		if _, isLost := errors.AsType[*topiclog.LostError](err); isLost || err == nil {
			return nil
		}
		return errors.Join(err, logs.AcceptGaps(ctx, brittleTopic, 0))
	})
}

// unsteadyBucket is the bucket as a node sees it. A write that fails may take effect all the same.
type unsteadyBucket struct {
	memory.Bucket
	of     *logBackups
	system *actor.ActorSystem
}

func (u unsteadyBucket) Put(ctx context.Context, name string, data []byte) error {
	b := u.of
	if err := live.Sleep(ctx, u.system, time.Microsecond+time.Duration(b.rand.ExpFloat64()*float64(b.delay))); err != nil {
		return err
	}
	fails := b.rand.Float64() < b.failures
	if u.Bucket[name] == nil && (!fails || b.rand.IntN(2) == 0) {
		u.Bucket[name] = bytes.Clone(data)
		if strings.Contains(name, "/points/") {
			b.onManifest(name)
		}
	}
	if fails {
		return errors.New("the bucket fails")
	}
	return nil
}
