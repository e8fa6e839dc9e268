package worlds_test

import (
	"context"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/internal/fortests/await"
	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/topic"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/storage"
	"github.com/hupe1980/rivven-cluster/testkit"
	"github.com/hupe1980/rivven-cluster/testkit/internal/inside"
	"github.com/hupe1980/rivven-cluster/testkit/internal/memory"
)

const (
	tableTopic      = "table"
	tablePartitions = 2
)

// compaction is a cluster that cleans and saves a compacted topic. compaction_model_test.go has its writers and readers.
type compaction struct {
	*logBackups
	deletion
	minLag, keepTombstones time.Duration
	disk                   testkit.AppDiskModel
	records                []*tableRecord
	// followers are the readers that wait for their next turn.
	followers   []*tableReader
	slowReaders int

	watches      map[*testkit.Node]*cleanerWatch
	hiddenEvents int
	lastCleaner  *testkit.Node
}

// TestCompaction cleans a topic every few seconds among crashes, power cuts, elections, moves, absent, wiped and damaged
// replicas, full disks and slow backups. Half of the seeds also trim it, and most of those give it a retention.
// It then destroys all disks, and restores one of the backups.
func TestCompaction(t *testing.T) {
	await.Medium(t)
	var c *compaction
	files := topiclog.FilesOn(func(h topic.Host) storage.Disk { return c.Node(int(h.Node)).AppDisk() })
	testkit.Run(t, testkit.Scenario{
		Nodes: 4, For: time.Millisecond, Kinds: []ringactor.Kind{topiclog.Topics("*", files)},
		Configure: func(_ int, cfg *node.Config) { cfg.Raft.Profile = "" },
		Setup: func(w *testkit.World) {
			c = &compaction{logBackups: &logBackups{World: w, rand: w.Rand("compaction"), stored: memory.Bucket{}}}
			c.start()
			drills := []func(){c.elect, c.elect, c.crash, c.crashCleaner, c.blackout, c.move, c.keepAway, c.damage, c.fillDisks, c.failBucket, c.cutOff}
			for i := 0; i < 4 && w.Failure() == nil; i++ {
				c.saveFile(c.anyNode())
				drills[c.rand.IntN(len(drills))]()
				c.pause(3 * time.Second)
			}
			c.isLoaded = false
			c.setMaxLag()
			c.awaitClean()
			if w.Failure() == nil {
				c.restore()
			}
		},
	})
}

func (c *compaction) start() {
	c.watchCleaners()
	c.startSchedule()
	c.partDelay = time.Duration(c.rand.IntN(3)) * 400 * time.Millisecond
	c.minLag = time.Duration(c.rand.IntN(2)) * 2 * time.Second
	c.keepTombstones = time.Duration(3+c.rand.IntN(4)) * time.Second
	c.disk.Latency = testkit.Dist{Min: time.Millisecond << c.rand.IntN(5)} // slow disks let faults meet a pass
	c.resetDisks()
	settings := topic.Settings{
		"log.compact": "true", "log.compact.min_lag": c.minLag.String(), "log.compact.max_lag": c.maxLag(),
		"log.compact.keep_tombstones": c.keepTombstones.String(), "log.compression": []string{"none", "s2"}[c.rand.IntN(2)],
	}
	c.drawPolicy(settings)
	c.create(tableTopic, topic.Config{Partitions: tablePartitions, Settings: &settings})
	c.isLoaded = true
	c.every(150*time.Millisecond, c.write)
	c.every(time.Second, c.readSlowly)
	c.every(time.Second, c.follow)
	if c.deletes {
		c.every(6*time.Second, c.trim)
	}
	c.RunFor(5 * time.Second)
}

func (c *compaction) maxLag() string { return max(c.minLag, time.Second).String() }

// setMaxLag makes the cleaner remove even the last dead record.
func (c *compaction) setMaxLag() {
	change := &topic.SettingsChange{Set: map[string]string{"log.compact.max_lag": c.maxLag()}}
	c.insist("the maximum lag is set", func(ctx context.Context, n *node.Node) error {
		return n.Topics().Update(ctx, tableTopic, topic.Update{Settings: change})
	})
}

// every starts tasks on random nodes, with a mean pause between them.
func (c *compaction) every(pause time.Duration, task func(context.Context, *node.Node)) {
	if !c.isLoaded {
		return
	}
	c.After(time.Duration(c.rand.ExpFloat64()*float64(pause)), func() { c.every(pause, task) })
	if n := c.Node(1 + c.rand.IntN(len(c.Nodes()))); n.Up() && n.Running() != nil {
		n.Go("client", func(ctx context.Context, n *node.Node) error {
			task(ctx, n)
			return nil
		})
	}
}

func (c *compaction) resetDisks() {
	for _, n := range c.Nodes() {
		n.AppDisk().SetModel(c.disk)
	}
}

func (c *compaction) elect() {
	for i := range uint32(4) {
		c.awaitPass()
		// An election that is refused is no fault.
		_ = c.anyNode().Running().Topics().Elect(context.Background(), tableTopic, i%tablePartitions, topic.Election{Node: c.anyNode().NodeID()})
		c.pause(3 * time.Second)
	}
}

func (c *compaction) crashCleaner() {
	n := c.awaitPass()
	c.Sometimes(crashAmidBase, c.watches[n].isAmidBase())
	n.Crash(testkit.KeepPageCache)
	c.pause(5 * time.Second)
	n.Restart()
}

func (c *compaction) blackout() {
	c.Sometimes(blackoutAmidBase, c.watches[c.awaitPass()].isAmidBase())
	for _, n := range c.Nodes() {
		n.Crash([]testkit.CrashKind{testkit.LoseUnsynced, testkit.TornTail}[c.rand.IntN(2)])
	}
	for _, n := range c.Nodes() {
		n.Restart()
	}
	c.RunFor(5 * time.Second)
}

func (c *compaction) move() {
	left := c.anyReplica().NodeID()
	to := slices.DeleteFunc([]uint64{1, 2, 3, 4}, func(id uint64) bool { return id == left })
	c.awaitPass()
	c.insist("the move begins", func(ctx context.Context, n *node.Node) error { return n.Topics().Reassign(ctx, tableTopic, 0, to) })
}

// anyReplica waits until the first partition can spare a copy.
func (c *compaction) anyReplica() *testkit.Node {
	p := c.settled(tableTopic)
	if c.Failure() != nil {
		return c.Node(1)
	}
	return c.Node(int(p.Replicas[c.rand.IntN(len(p.Replicas))]))
}

// keepAway lets a replica miss the whole life of some tombstones, and then lets it lead.
func (c *compaction) keepAway() {
	n := c.anyReplica()
	n.Crash(testkit.KeepPageCache)
	if c.rand.IntN(3) == 0 {
		n.WipeAppDisk()
	}
	c.RunFor(2*c.keepTombstones + 6*time.Second)
	n.Restart()
	inside.Of(c.World).ExcuseMembership()
	c.settled(tableTopic)
	err := c.anyNode().Running().Topics().Elect(context.Background(), tableTopic, 0, topic.Election{Node: n.NodeID()})
	c.Sometimes(absentOneLeads, err == nil) // it may have been replaced
}

// damage flips a bit in some records of one node. A pass reads or removes them all before another copy can get the same damage.
func (c *compaction) damage() {
	disk := c.anyReplica().AppDisk()
	c.awaitPass()
	for _, name := range disk.Names() {
		content := slices.Clone(disk.Content(name))
		if at := strings.LastIndex(string(content), "<value"); at >= 0 && c.rand.IntN(2) == 0 {
			content[at] ^= 1
			disk.SetContent(name, content)
		}
	}
	c.RunFor(8 * time.Second)
}

func (c *compaction) fillDisks() {
	c.awaitPass()
	for _, n := range c.Nodes()[c.rand.IntN(len(c.Nodes())):] {
		model := c.disk
		model.Capacity = 1 + c.rand.Int64N(20_000)
		for _, name := range n.AppDisk().Names() {
			model.Capacity += int64(len(n.AppDisk().Content(name)))
		}
		n.AppDisk().SetModel(model)
	}
	c.pause(10 * time.Second)
	c.resetDisks()
}

// restore prefers files, because they are read slowly enough for a pass to overtake them.
func (c *compaction) restore() {
	usable := slices.DeleteFunc(slices.Clone(c.saved), func(s *savedLogs) bool { return len(s.logs) == 0 || s.isFile && s.isShort(tableTopic) })
	if files := slices.DeleteFunc(slices.Clone(usable), func(s *savedLogs) bool { return !s.isFile }); len(files) > 0 && c.rand.IntN(3) > 0 {
		usable = files
	}
	from := usable[c.rand.IntN(len(usable))]
	c.restoreOntoEmptyDisks(from, tableTopic+"/1")
	for _, l := range from.logs {
		c.Sometimes("a cleaned log is restored", l.Start > 0)
		for _, r := range c.records {
			if r.partition == l.Partition && r.next.Offset > l.End {
				c.Require(logsReach, l.Short != "" || r.knownAt >= from.began, "%+v lacks %+v", l, r)
				r.isUndone = true
			}
		}
	}
	c.doneTrims = [tablePartitions]uint64{}
	restored := c.starts()
	c.setMaxLag()
	c.awaitClean()
	if c.maxAge > 0 || c.maxBytes > 0 {
		c.RunFor(2 * c.maxAge)
		starts := c.starts()
		c.Require(restoreKeepsIt, starts == restored, "the logs were restored with the starts %v, and now have %v", restored, starts)
	}
}
