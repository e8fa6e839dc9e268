package worlds_test

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/internal/fortests/await"
	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
	"github.com/hupe1980/rivven-cluster/ringactor/topic"
	"github.com/hupe1980/rivven-cluster/testkit"
	"github.com/hupe1980/rivven-cluster/testkit/internal/inside"
)

// TestTopics runs package topiclog through crashes, pauses, cuts, lost disks, joins, slow copies and drains, while an
// operator moves, grows and deletes topics. Each seed has only some sorts of faults.
//
// Two of five seeds have the demanding clients of type streams, with full disks, wrong clocks and damaged files. The
// others watch each disk, may go on with a restore of old metadata under load, and end with drills for rare faults.
// Some seeds are of type unequalDisks instead.
func TestTopics(t *testing.T) {
	testkit.Run(t, endingAtRest(testkit.Scenario{Parallel: true, Vary: func(r *rand.Rand, s *testkit.Scenario) {
		varyTopics(r, s, true)
		drawUnequalDisks(r, s)
		inside.OfScenario(s).VaryContinents()
	}}))
}

// TestTopicsWithRecords is TestTopics for events with keys, headers and times.
func TestTopicsWithRecords(t *testing.T) {
	await.Medium(t)
	testkit.Run(t, endingAtRest(testkit.Scenario{Parallel: true, Vary: func(r *rand.Rand, s *testkit.Scenario) {
		(&topicWorld{hasRecords: true}).vary(r, s, true)
	}}))
}

// TestOwnProtocol is a small TestTopics for the example broker, which replicates its data by itself.
func TestOwnProtocol(t *testing.T) {
	testkit.Run(t, endingAtRest(testkit.Scenario{Parallel: true, Vary: func(r *rand.Rand, s *testkit.Scenario) { varyTopics(r, s, false) }}))
}

// topicWorld is one seed of TestTopics.
type topicWorld struct {
	brokerModel
	nodes                        int
	faultsEnd                    time.Duration
	losesDisks                   bool // otherwise a topic has the minimum 1
	shortensLogs, changesMinimum bool
	// lateNodes means that the seed has no random faults, and restores a backup that doesn't know some nodes.
	lateNodes bool
	// hasRecords gives the topic "orders" keys and headers, and the clients of type streams.
	hasRecords bool
	restores   bool
	restored   bool
	operating  bool
	over       bool // producers and consumers stop
	audited    bool // readers stop
}

func varyTopics(r *rand.Rand, s *testkit.Scenario, logs bool) { (&topicWorld{}).vary(r, s, logs) }

func (tw *topicWorld) vary(r *rand.Rand, s *testkit.Scenario, logs bool) {
	testkit.VaryCluster(r, s)
	s.Nodes, s.For = []int{3, 3, 3, 4, 4, 5}[r.IntN(6)], time.Duration(14+r.IntN(10))*time.Second
	s.Workload, s.Disk.File, s.Limits.MetadataReplicas = testkit.Workload{}, false, r.IntN(2)*s.Nodes
	if r.IntN(4) == 0 { // among all other faults, few moves end
		s.Chaos = testkit.Plan{Pause: 3 * time.Second, Cut: 4 * time.Second, Leave: 8 * time.Second, Stall: 2 * time.Second}
	}
	s.Chaos.Join, s.Chaos.Drain = 12*time.Second, 10*time.Second
	configure, replacement, racks := s.Configure, time.Duration(1+r.IntN(30))*time.Second, r.IntN(2)*3
	if r.IntN(3) == 0 {
		replacement = 90 * time.Second
	}
	if r.IntN(3) == 0 {
		s.Chaos.Link = 12 * time.Second
	}
	s.Configure = func(id int, cfg *node.Config) { // most turns would be ticks otherwise
		configure(id, cfg)
		cfg.Raft.ElectionTimeoutMin, cfg.Raft.Heartbeat = 600*time.Millisecond, 240*time.Millisecond
		cfg.Gossip.ProtocolPeriod, cfg.Partitioning.ReplacementDelay = max(cfg.Gossip.ProtocolPeriod, 500*time.Millisecond), replacement
		if racks > 0 {
			cfg.Rack = fmt.Sprint("r", id%racks)
		}
	}
	tw.nodes, tw.faultsEnd = s.Nodes, s.For
	tw.losesDisks = r.IntN(3) > 0
	tw.restores = r.IntN(3) == 0
	hasStreams := r.IntN(5) < 2 && logs || tw.hasRecords
	tw.useLogs(logs)
	tw.replacementDelay, tw.shortensLogs, tw.changesMinimum = replacement, r.IntN(2) == 0, r.IntN(2) == 0
	if tw.lateNodes = r.IntN(10) == 0 && !hasStreams; tw.lateNodes {
		s.Nodes, s.For, s.Chaos, s.Limits.MetadataReplicas = 3, time.Second, testkit.Plan{}, 0
		s.Setup, s.KindsOf = tw.setupLateNodes, func(int) []ringactor.Kind { return tw.kinds() }
		return
	}
	if tw.losesDisks {
		s.Chaos.Wipe = 8 * time.Second
	}
	if tw.losesDisks && r.IntN(5) == 0 {
		tw.cannotLead = 2
	}
	client := s.Nodes + 1 + r.IntN(3)
	s.Setup, s.KindsOf = tw.setup, func(id int) []ringactor.Kind {
		if id == client {
			return nil
		}
		return tw.kinds()
	}
	if b, ok := tw.broker.(*logBroker); ok {
		b.isOwn = r.IntN(5) == 0
		tw.lacksJournals = b.isOwn || r.IntN(5) == 0
	}
	if hasStreams {
		s.For, s.Chaos.Jump, s.Setup = 2*s.For, 0, tw.setupStreams
		tw.faultsEnd, tw.losesDisks, tw.restores, tw.cannotLead = s.For, true, false, 0
	}
}

func (tw *topicWorld) setup(w *testkit.World) {
	tw.start(w)
	for range 5 {
		w.Go("client", tw.client)
	}
	w.Go("operator", tw.operator)
	if tw.hasLogs() {
		w.Go("reader", tw.reader)
		w.Go("reader", tw.reader)
		w.Go("trimmer", tw.trimmer)
		tw.loseFrames()
	}
	tw.troubleDisks()
	w.On(testkit.Match{Kind: "wipe"}, func(e testkit.Event) {
		if w.Now() < tw.faultsEnd && tw.rand.IntN(3) > 0 && tw.canLoseDisk() {
			w.Count("both disks lost")
			tw.loseDisk(w.Node(e.Node))
		}
	})
	var restore inside.Restore
	if tw.restores {
		restore = inside.Of(w).BackupEvery(5 * time.Second)
	}
	unfinished := errors.New("it is still running")
	w.Go("audit", func(ctx context.Context) {
		for (w.Now() <= tw.faultsEnd || tw.operating) && testkit.Sleep(ctx, time.Second) == nil {
		}
		// An operation whose outcome is unknown has ended once a later one has come through each node.
		for _, n := range w.Nodes() {
			tw.retry(ctx, "topics: the metadata serves again", func(*node.Node) error {
				if !inside.OfNode(n).HasJoined() {
					return unfinished
				}
				return tw.create(ctx, n.Running(), "orders", "")
			})
		}
		if tw.restores {
			tw.restore(ctx, restore)
		}
		tw.over = true
		tw.retry(ctx, "topics: every move ends", tw.settled)
		tw.audit(ctx)
		// A node whose replica was given up gets no new one for five minutes.
		tw.retryFor(ctx, 7*time.Minute, "topics: replicas spread over the racks", tw.spreadOverRacks)
		tw.drills(ctx)
		tw.audit(ctx)
		if !tw.restored { // which leaves data that nobody knows
			tw.retry(ctx, "topics: dropped data is deleted", tw.tidy)
		}
		w.Sometimes("a move ends", tw.moved)
		for _, name := range []string{"topic deleted", "wipe app disk", "restore", "log shortened", "loss accepted", "broken replica replaced"} {
			w.Sometimes(name, w.Counts()[name] > 0)
		}
		for _, name := range []string{"frame lost", "cursor lost", "old events removed", "follower begins at the leader's start", "damage mended"} {
			w.Sometimes(name, w.Counts()[name] > 0 || !tw.hasLogs())
		}
		tw.audited, unfinished = true, nil
	})
	w.Eventually("topics: the audit ends", 40*time.Minute, func(testkit.View) error { return unfinished })
}

func (tw *topicWorld) setupLateNodes(w *testkit.World) {
	tw.start(w)
	unfinished := errors.New("it is still running")
	w.Go("drill", func(ctx context.Context) {
		_ = testkit.Sleep(ctx, 2*time.Second)
		tw.retry(ctx, "topics: a topic can be created", func(n *node.Node) error {
			if err := n.Topics().Create(ctx, "orders", topic.Config{Partitions: 1}); !errors.Is(err, partition.ErrAlreadyExists) {
				return err
			}
			return nil
		})
		tw.startDrill(ctx).lateNodes(1 + tw.rand.IntN(4))
		unfinished = nil
	})
	w.Eventually("topics: the drill ends", 20*time.Minute, func(testkit.View) error { return unfinished })
}

// drills runs five of the drills that the cluster is fit for, or two for the example broker.
func (tw *topicWorld) drills(ctx context.Context) {
	tw.cannotLead = 0
	tw.retry(ctx, "topics: a topic can be changed", func(n *node.Node) error {
		return n.Topics().Update(ctx, "orders", topic.Update{ReplicationFactor: 3, MinInSync: 2})
	})
	_ = testkit.Sleep(ctx, 2*time.Second)
	for range map[bool]int{true: 5, false: 2}[tw.hasLogs()] {
		d := tw.startDrill(ctx)
		choices := []func(){
			d.randomBlackout, d.reopen, d.reopenUnconfirmed, d.loseInSyncCopies, d.belowMinimum, d.lateReport, d.deleteWhileAway,
			d.randomTrouble, d.randomTrouble, d.stallUnderLoad, d.handOver, d.isolation, d.death, d.drain,
		}
		if tw.hasLogs() {
			choices = append(choices, d.behindTheStart, d.damage, d.tornEnds, d.lostAnswers)
		}
		spares := len(d.spares())
		if spares > 1 {
			choices = append(choices, d.cancelMove, d.cancelMove)
		}
		switch {
		case spares == 0:
		case tw.replacementDelay > time.Minute:
			choices = append(choices, func() { d.absence(35 * time.Second) }, func() { d.absence(35 * time.Second) }, d.shortLogReturnsFirst, d.shortLogReturnsFirst)
		case spares > 1 && tw.replacementDelay < 20*time.Second && d.coin():
			choices = append(choices, d.poison, d.poison)
		default:
			choices = append(choices, func() { d.fullDisk(d.shuffled(d.roles())[0], 4) }, func() { d.fullDisk(d.roles()[1], 4) }, d.hungDisk, d.hungDisk)
		}
		choices[tw.rand.IntN(len(choices))]()
	}
	if tw.hasLogs() && !tw.lacksJournals {
		switch d := tw.startDrill(ctx); d.rand.IntN(4) {
		case 0:
			d.journalBlackout(d.rand.IntN(60))
		case 1:
			d.breakJournal()
		default:
			d.loseJournal(d.coin())
		}
	}
	// A replica that is replaced takes its events along.
	if d := tw.startDrill(ctx); tw.hasLogs() && !tw.hasOwnStorage() && (len(d.spares()) == 0 || tw.replacementDelay > time.Minute) {
		d.sharedGap()
	}
}

// pick returns a node and a partition, or nil if the node is down or there is no topic.
func (tw *topicWorld) pick() (*node.Node, *metadata.Partition) {
	n, all := tw.w.Nodes()[tw.rand.IntN(len(tw.w.Nodes()))], slices.Collect(tw.w.View().Table().Partitions())
	if !inside.OfNode(n).HasJoined() || len(all) == 0 {
		return nil, nil
	}
	return n.Running(), all[tw.rand.IntN(len(all))]
}

func (tw *topicWorld) upTo(d time.Duration) time.Duration {
	return time.Duration(tw.rand.Int64N(int64(d)))
}

// client produces in bursts, so that writes meet the short moments in which an in-sync set changes.
func (tw *topicWorld) client(ctx context.Context) {
	for !tw.over && testkit.Sleep(ctx, tw.upTo(700*time.Millisecond)) == nil {
		n, p := tw.pick()
		if n == nil {
			continue
		}
		key := keyIn(tw.w.View().Table(), p)
		tw.consume(ctx, n, key, tw.end(key)-min(tw.end(key), 3))
		for i := tw.rand.IntN(6); i > 0 && tw.produce(ctx, n, key) == nil; i-- {
		}
	}
}

func (tw *topicWorld) create(ctx context.Context, n *node.Node, name, adopt string) error {
	cfg := topic.Config{Partitions: 2, ReplicationFactor: 3, Adopt: adopt, Settings: retentionOf(name)}
	if name == "orders" && tw.hasRecords {
		cfg.Settings = &topic.Settings{"log.records": "true"}
	}
	if name == "late" && !tw.losesDisks {
		cfg.ReplicationFactor, cfg.MinInSync = 1+tw.nodes%2, 1
	}
	if err := n.Topics().Create(ctx, name, cfg); !errors.Is(err, partition.ErrAlreadyExists) {
		return err
	}
	return nil
}

// operator does all that an operator may do, except for accepting a loss. Many of its requests are refused.
func (tw *topicWorld) operator(ctx context.Context) {
	tw.operating = true
	defer func() { tw.operating = false }()
	tw.retry(ctx, "topics: a topic can be created", func(n *node.Node) error { return tw.create(ctx, n, "orders", "") })
	for testkit.Sleep(ctx, tw.upTo(1500*time.Millisecond)) == nil && tw.w.Now() < tw.faultsEnd {
		n, p := tw.pick()
		if n == nil {
			continue
		}
		var nodes []uint64
		for _, i := range tw.rand.Perm(len(tw.w.Nodes())) {
			nodes = append(nodes, uint64(i+1))
		}
		switch topics, t := n.Topics(), tw.w.View().Table().Topic(p.Topic); tw.rand.IntN(11) {
		case 0:
			tw.create(ctx, n, "late", "")
		case 1, 2:
			if topics.Delete(ctx, "scratch") == nil {
				tw.w.Count("topic deleted")
			}
			tw.create(ctx, n, "scratch", "")
		case 3:
			topics.AddPartitions(ctx, t.Name, min(int(t.Partitions)+1, 4))
		case 4:
			topics.CancelMove(ctx, t.Name, p.Partition)
		case 5:
			topics.Elect(ctx, t.Name, p.Partition, topic.Election{Node: nodes[0]})
		case 6:
			if !tw.restores { // after which fewer copies than the backup knows look like a loss
				topics.Update(ctx, t.Name, topic.Update{ReplicationFactor: 1 + tw.rand.IntN(tw.nodes)})
			}
		case 7:
			if least := map[bool]int{false: 1, true: 2}[tw.losesDisks]; tw.changesMinimum && !tw.restores {
				topics.Update(ctx, t.Name, topic.Update{MinInSync: least + tw.rand.IntN(4-least)})
			}
		default:
			topics.Reassign(ctx, t.Name, p.Partition, nodes[:t.ReplicationFactor])
		}
	}
}

// troubleDisks makes the app's disks slow, stalls them, lets them fail and loses them.
func (tw *topicWorld) troubleDisks() {
	w := tw.w
	w.After(tw.upTo(4*time.Second), func() {
		if w.Now() >= tw.faultsEnd {
			return
		}
		tw.troubleDisks()
		n := w.Nodes()[tw.rand.IntN(len(w.Nodes()))]
		if tw.rand.IntN(3) == 0 && n.Up() && tw.canLoseDisk() {
			tw.loseData(n)
			tw.startAfter(n, tw.upTo(2*time.Second))
			return
		}
		slow := testkit.AppDiskModel{Latency: testkit.Dist{Min: 50 * time.Millisecond, Tail: 200 * time.Millisecond}}
		n.AppDisk().SetModel([]testkit.AppDiskModel{slow, slow, {Stalled: true}, {Err: 0.1}}[tw.rand.IntN(4)])
		w.After(tw.upTo(8*time.Second), func() { n.AppDisk().SetModel(testkit.AppDiskModel{}) })
	})
}

// loseData kills a node, and empties the app's disk, removes its journal or takes the last records from its logs.
func (tw *topicWorld) loseData(n *testkit.Node) {
	if d := tw.disk(n.NodeID()); d.Content(journalFile) != nil && tw.rand.IntN(3) == 0 {
		tw.w.Count("journal lost")
		n.Crash(testkit.LoseUnsynced)
		d.setJournal(nil)
		return
	}
	if !tw.shortensLogs {
		tw.loseDisk(n)
		return
	}
	tw.w.Count("log shortened")
	n.Crash(testkit.LoseUnsynced)
	for _, key := range tw.keys {
		tw.disk(n.NodeID()).shorten(key, 1+tw.rand.IntN(4))
	}
}

func (tw *topicWorld) startAfter(n *testkit.Node, d time.Duration) {
	tw.w.After(d, func() {
		if !n.Up() {
			n.Restart()
		}
	})
}

// canLoseDisk reports whether every partition has made up for the last lost disk.
func (tw *topicWorld) canLoseDisk() bool {
	for p := range tw.w.View().Table().Partitions() {
		if len(p.Isr) < 2 || len(p.Unconfirmed) > 0 || slices.ContainsFunc(p.Copies, tw.isLost) {
			return false
		}
	}
	return tw.losesDisks
}

// restore replaces the metadata by a backup while one node lags. Then it follows the manual: the nodes that the
// backup doesn't know start first, and the topics and partitions that it lacks are brought back.
func (tw *topicWorld) restore(ctx context.Context, install inside.Restore) {
	w := tw.w
	lagging, first := w.Node(1+tw.rand.IntN(tw.nodes)), w.Node(1+tw.rand.IntN(tw.nodes))
	testkit.Sleep(ctx, 2*time.Second)
	if tw.rand.IntN(2) == 0 {
		tw.retry(ctx, "topics: a topic can be changed", func(n *node.Node) error {
			return n.Topics().Update(ctx, "orders", topic.Update{MinInSync: 2})
		})
		tw.startDrill(ctx).diverge()
	}
	lagging.AppDisk().SetModel(testkit.AppDiskModel{Stalled: true})
	w.After(tw.upTo(9*time.Second), func() {
		var table metadata.State
		table, tw.restored = install(first.ID())
		tw.restores = false
		// The backup may bring back a topic whose events were rightly deleted since.
		maps.DeleteFunc(tw.logs, func(key topic.Key, _ *seenLog) bool { return slices.Contains(tw.deleted, key.TopicID) })
		lagging.AppDisk().SetModel(testkit.AppDiskModel{})
		for _, n := range w.Nodes() {
			if n == first || table.Node(n.NodeID()) == nil {
				tw.startAfter(n, 0)
			} else {
				tw.startAfter(n, tw.upTo(12*time.Second))
			}
		}
	})
	for tw.restores && testkit.Sleep(ctx, time.Second) == nil {
	}
	if !tw.restored {
		return
	}
	testkit.Sleep(ctx, 12*time.Second)
	tw.retry(ctx, "topics: a restored topic can be deleted", func(n *node.Node) error {
		if err := n.Topics().Delete(ctx, "scratch"); !errors.Is(err, partition.ErrNotFound) {
			return err
		}
		return nil
	})
	for _, key := range tw.keys {
		tw.retry(ctx, "topics: forgotten data comes back", func(n *node.Node) error {
			t := w.View().Table().Topic(key.Topic)
			if key.Topic == "scratch" || key.Partition < t.GetPartitions() {
				return nil
			}
			w.Count("partition adopted")
			return errors.Join(tw.create(ctx, n, key.Topic, key.TopicID), n.Topics().AddPartitions(ctx, key.Topic, max(2, int(key.Partition)+1)))
		})
	}
}
