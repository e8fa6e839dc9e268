package worlds_test

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/ringactor/topic"
	"github.com/hupe1980/rivven-cluster/testkit"
	"github.com/hupe1980/rivven-cluster/testkit/internal/inside"
)

// Each of these tests is one rare fault of tracked topics, in a cluster of a fixed shape. TestTopics varies them.

func (b brokerCluster) drill(t *testing.T, cfg topic.Config, script func(drill)) {
	b.run(t, cfg, func(c *brokerCase, _ *testkit.World) {
		c.task(func(ctx context.Context) { script(c.startDrill(ctx)) })
	})
}

// fill brings the partition to a number of events, in records of up to a hundred.
func (d drill) fill(total uint64) {
	for d.end(d.key) < total {
		var events [][]byte
		for range min(100, total-d.end(d.key)) {
			events = append(events, []byte(d.nextEvent()))
		}
		offset, err := d.broker.produce(d.ctx, d.viaLeader(), d.key, events...)
		if d.w.Require("the events are stored", err == nil, "%v", err); err != nil {
			return
		}
		for i, event := range events {
			d.see(d.key, offset+uint64(i), string(event))
		}
	}
}

// pinBesideTheMetadata moves the partition of a cluster of five away from two of the three voters. The third leads it.
func (d drill) pinBesideTheMetadata() {
	d.pin(3, 4, 5)
	d.choose(3)
}

func (d drill) choose(leader uint64) {
	d.operate("a leader can be chosen", func(c *topic.Client) error {
		return c.Elect(d.ctx, d.key.Topic, d.key.Partition, topic.Election{Node: leader})
	})
	d.expect("the chosen leader leads", d.within(time.Minute, func() bool { return d.p().Leader == leader }))
	d.mustWrite(1)
}

func TestUncleanElectionWaitsForReplicasThatAreMerelyAway(t *testing.T) {
	brokerCluster{nodes: 5, replacementDelay: 5 * time.Minute}.drill(t, topic.Config{Partitions: 1}, func(d drill) {
		d.pinBesideTheMetadata()
		d.fill(1001)
		d.expect("all replicas are away while the metadata works", d.absence(40*time.Second))
	})
}

// Node 4 returns with an empty disk, so only node 5 has the events.
func TestUncleanElectionWaitsForASlowDiskButNotForABrokenOne(t *testing.T) {
	for _, model := range []testkit.AppDiskModel{{Latency: testkit.Dist{Min: 6 * time.Second}}, {Err: 1}} {
		cfg := topic.Config{Partitions: 1, ReplicationFactor: 2, UncleanElection: true}
		brokerCluster{nodes: 5, logs: true}.drill(t, cfg, func(d drill) {
			d.pin(4, 5)
			d.mustWrite(3)
			d.crash(4, 5)
			d.disk(4).replace(d.key, nil)
			d.disk(5).SetModel(model)
			if model.Err > 0 {
				d.goOnWith(4, d.key)
			}
			epoch := d.p().LeaderEpoch
			d.restart(0, 4, 5)
			goesOn := func() bool {
				p := d.p()
				return p.LeaderEpoch > epoch && (p.Leader != 0 || d.w.View().Table().HasToldEnd(p.CopyOn(5)))
			}
			d.expect("topics: a partition goes on after an accepted loss", d.within(6*time.Minute, goesOn))
			d.mend()
		})
	}
}

func TestAcceptedLossTakesTheCopyWithoutAnID(t *testing.T) {
	for survivor := range 3 {
		brokerCluster{}.drill(t, topic.Config{Partitions: 1}, func(d drill) {
			d.fill(1002)
			d.crash(d.allNodes()...)
			for i, id := range d.allNodes() {
				if d.disk(id).changeID(d.key); i != survivor {
					d.disk(id).replace(d.key, nil)
				}
			}
			d.acceptLoss(false)
		})
	}
}

func TestShortenedLogDoesNotLead(t *testing.T) {
	brokerCluster{}.drill(t, topic.Config{Partitions: 1}, func(d drill) {
		for round, id := range d.allNodes() {
			d.choose(id)
			d.fill(uint64(round+1) * 3000)
			d.blackout(id, 5, false)
		}
	})
}

func TestShortenedLogWaitsForTheOthers(t *testing.T) {
	brokerCluster{nodes: 5, replacementDelay: 5 * time.Minute, logs: true}.drill(t, topic.Config{Partitions: 1}, func(d drill) {
		d.pinBesideTheMetadata()
		d.shortLogReturnsFirst()
	})
}

func TestLongerLogOfAnOlderEpochDoesNotLead(t *testing.T) {
	brokerCluster{logs: true}.drill(t, topic.Config{Partitions: 1}, func(d drill) {
		d.mustWrite(2)
		old, others := d.p().Leader, d.roles()[1:]
		d.expect("the old leader has the longest log", d.diverge() && d.hasSurplus(old))
		d.crash(others...)
		for _, id := range others { // the longest log answers first
			d.disk(id).SetModel(testkit.AppDiskModel{Latency: testkit.Dist{Min: 100 * time.Millisecond}})
		}
		d.restart(0, d.allNodes()...)
		d.sleep(20 * time.Second)
		d.mend()
	})
}

func TestNodeThatWasAwayDropsADeletedTopic(t *testing.T) {
	brokerCluster{logs: true}.drill(t, topic.Config{Partitions: 1}, drill.deleteWhileAway)
}

func TestRestartedFollowerCountsOnlyOnceItHasAnswered(t *testing.T) {
	brokerCluster{logs: true}.drill(t, topic.Config{Partitions: 1}, func(d drill) {
		roles := d.roles()
		restarted := roles[1]
		d.expect("topics: a follower that lags stays out of the in-sync set", d.leaveBehind(roles[2]))
		d.mustWrite(2)
		d.crash(restarted)
		d.disk(restarted).shorten(d.key, 1)
		d.disk(restarted).mute = true
		d.restart(0, restarted)
		d.sleep(10 * time.Second)
		d.expect("topics: a write is on the minimum of replicas", !d.write(1, 5*time.Second))
		d.disk(restarted).mute = false
		d.mend()
	})
}

func TestLateReportDoesNotCountForARestartedFollower(t *testing.T) {
	brokerCluster{logs: true}.drill(t, topic.Config{Partitions: 1}, drill.lateReport)
}

func TestFollowerBehindTheStartBeginsThere(t *testing.T) {
	brokerCluster{logs: true}.drill(t, topic.Config{Partitions: 1}, drill.behindTheStart)
}

func TestLateNodesKeepTheirNewerCopies(t *testing.T) {
	brokerCluster{}.drill(t, topic.Config{Partitions: 1}, func(d drill) { d.lateNodes(20) })
}

func TestLeaderWithoutItsFollowersGivesWay(t *testing.T) {
	brokerCluster{nodes: 5, replacementDelay: 5 * time.Minute}.drill(t, topic.Config{Partitions: 1}, func(d drill) {
		d.pinBesideTheMetadata()
		roles := d.roles()
		d.cut(roles[0], roles[1])
		d.cut(roles[0], roles[2])
		d.expect("it writes again", d.write(1, 30*time.Second))
		d.sleep(10 * time.Second)
		d.expect("the description names the link", slices.Equal(d.describe().Unreachable, roles[:1]))
		d.endure(roles, 0, nil)
	})
}

func TestLeaderStaysIfNobodyCouldDoBetter(t *testing.T) {
	brokerCluster{}.drill(t, topic.Config{Partitions: 1}, func(d drill) {
		roles := d.roles()
		for _, id := range roles[1:] {
			d.disk(id).SetModel(testkit.AppDiskModel{Stalled: true})
		}
		d.write(1, 10*time.Second)
		p := d.describe()
		d.expect("it stays, and says that it can't write", p.Leader == roles[0] && p.State == topic.BelowMinimum && len(p.Lagging) == 1)
		d.endure(roles, p.Epoch, map[uint64]bool{roles[1]: true, roles[2]: true})
	})
}

func TestLeaderOutOfTouchWithTheControllerGivesWay(t *testing.T) {
	brokerCluster{nodes: 6, metadataReplicas: 3, replacementDelay: 5 * time.Minute}.drill(t, topic.Config{Partitions: 1}, func(d drill) {
		d.pin(4, 5, 6)
		d.choose(4)
		d.strand(5)
		d.expect("topics: a partition that can write does so within 30 s", d.write(1, 30*time.Second))
		d.mend()
	})
}

func TestIdleLeaderKeepsItsReadersBesideAHungDisk(t *testing.T) {
	brokerCluster{nodes: 5, replacementDelay: 5 * time.Minute}.drill(t, topic.Config{Partitions: 1}, func(d drill) {
		d.pinBesideTheMetadata()
		d.operate("the choice can be ended", func(c *topic.Client) error { return c.Elect(d.ctx, d.key.Topic, d.key.Partition, topic.Election{}) })
		d.cut(3, 4)
		d.disk(5).SetModel(testkit.AppDiskModel{Stalled: true})
		d.sleep(25 * time.Second)
		d.write(1, 50*time.Second)
		_, err := d.consume(d.ctx, d.viaLeader(), d.key, 0)
		d.w.Require("reads go on", err == nil, "%v: %v", err, d.p())
		d.mend()
	})
}

func TestReplicasOnAFullDiskAreReplaced(t *testing.T) {
	brokerCluster{nodes: 4}.drill(t, topic.Config{Partitions: 8}, func(d drill) { d.fullDisk(2, 8) })
}

func TestReplicaOnAHungDiskIsReplaced(t *testing.T) {
	brokerCluster{nodes: 4}.drill(t, topic.Config{Partitions: 1}, drill.hungDisk)
}

// A replica of topiclog would give up on its disk by itself, which the example broker doesn't.
func TestHungFollowerLeavesTheInSyncSetUnderLoad(t *testing.T) {
	brokerCluster{}.drill(t, topic.Config{Partitions: 1}, drill.stallUnderLoad)
}

func TestHandoversDoNotPostponeARepair(t *testing.T) {
	brokerCluster{nodes: 4, logs: true}.drill(t, topic.Config{Partitions: 1}, func(d drill) {
		roles := d.roles()
		d.expect("a follower is left behind", d.leaveBehind(roles[2]))
		for i := range 4 {
			d.keepWriting(10 * time.Second)
			d.choose(roles[(i+1)%2])
		}
		d.expect("it is replaced", !slices.Contains(d.p().Target(), roles[2]))
		d.mend()
	})
}

func TestPlanListsTheBrokenReplicasThatWait(t *testing.T) {
	brokerCluster{nodes: 4}.drill(t, topic.Config{Partitions: 16}, func(d drill) {
		d.disk(2).full = func(string) bool { return true }
		d.keepWriting(15 * time.Second)
		for _, id := range []uint64{1, 3, 4} { // the first moves don't end, so that the others have to wait
			d.disk(id).SetModel(testkit.AppDiskModel{Stalled: true})
		}
		d.sleep(15 * time.Second)
		moves := d.plannedMoves()
		d.w.Require("the plan names the broken replicas", len(moves) > 0 && moves[0].Reason == "replica is broken" && !slices.Contains(moves[0].After, 2), "%v", moves)
		d.mend()
	})
}

func TestPartitionThatFailsEverywhereStays(t *testing.T) {
	brokerCluster{nodes: 7}.drill(t, topic.Config{Partitions: 1}, drill.poison)
}

func TestTopicsSpreadOverRacks(t *testing.T) {
	brokerCluster{nodes: 6, racks: 3}.drill(t, topic.Config{Partitions: 30}, func(d drill) {
		for p := range d.w.View().Table().Partitions() {
			racks := []uint64{(p.Replicas[0] - 1) / 2, (p.Replicas[1] - 1) / 2, (p.Replicas[2] - 1) / 2}
			d.w.Require("each rack has one replica", slices.Equal(slices.Sorted(slices.Values(racks)), []uint64{0, 1, 2}), "%v", p)
		}
	})
}

func TestIsolatedLeaderIsTold(t *testing.T) {
	brokerCluster{}.drill(t, topic.Config{Partitions: 1}, func(d drill) {
		for _, id := range d.allNodes() { // one of them also leads the metadata
			d.choose(id)
			d.sleep(30 * time.Second)
			d.isolation()
		}
	})
}

func (d drill) restore(install inside.Restore) {
	d.now(func() {
		_, ok := install(1)
		d.expect("there is a backup", ok)
	})
	d.restart(0, d.allNodes()...)
	d.sleep(10 * time.Second)
	d.mend()
}

func TestRestoreKeepsTheChosenLeader(t *testing.T) {
	brokerCluster{}.drill(t, topic.Config{Partitions: 1}, func(d drill) {
		chosen := d.roles()[1]
		d.choose(chosen)
		var install inside.Restore
		d.now(func() { install = inside.Of(d.w).BackupNow() })
		d.sleep(3 * time.Second)
		d.restore(install)
		d.expect("the choice holds", d.within(time.Minute, func() bool { return d.p().Leader == chosen && d.p().PreferredLeader == chosen }))
	})
}

func TestRestoreTakesTheHighestCopy(t *testing.T) {
	brokerCluster{logs: true}.drill(t, topic.Config{Partitions: 1}, func(d drill) {
		var install inside.Restore
		d.now(func() { install = inside.Of(d.w).BackupNow() })
		d.sleep(3 * time.Second)
		d.choose(2)
		d.expect("node 1 lacks an event", d.leaveBehind(1))
		d.crash(1)
		d.disk(1).SetModel(testkit.AppDiskModel{})
		d.restore(install) // on node 1, which therefore answers first
	})
}

func TestRestoreKeepsTheEventsOfANewerTopic(t *testing.T) {
	brokerCluster{logs: true}.drill(t, topic.Config{Partitions: 1}, func(d drill) {
		const name = "newer"
		var install inside.Restore
		d.now(func() { install = inside.Of(d.w).BackupNow() })
		d.sleep(3 * time.Second)
		d.create(name, 1)
		d.within(time.Minute, func() bool { return d.w.View().Table().Partition(name, 0) != nil })
		newer := d
		newer.key = keyIn(d.w.View().Table(), d.w.View().Table().Partition(name, 0))
		newer.mustWrite(3)
		d.restore(install)
		d.operate("a topic can be adopted", func(c *topic.Client) error {
			return c.Create(d.ctx, name, topic.Config{Partitions: 1, Adopt: newer.key.TopicID})
		})
		newer.mend()
	})
}

func TestAdoptingAnUnknownIDServesNothing(t *testing.T) {
	brokerCluster{}.drill(t, topic.Config{Partitions: 1}, func(d drill) {
		d.operate("a topic can be adopted", func(c *topic.Client) error {
			return c.Create(d.ctx, "typo", topic.Config{Partitions: 2, Adopt: strings.Repeat("ab", 16), UncleanElection: true})
		})
		d.sleep(time.Minute)
		d.retry(d.ctx, "the topic can be described", func(n *node.Node) error {
			typo, err := n.Topics().Describe(d.ctx, "typo")
			if err == nil {
				d.w.Require("it says that no node has the id", typo.UnknownID && typo.Partitions[0].State == topic.Recovering, "%+v", typo)
				err = n.Topics().Delete(d.ctx, "typo")
			}
			if errors.Is(err, partition.ErrNotFound) {
				return nil
			}
			return err
		})
	})
}

func TestRestoreRevivesNoShorterRetention(t *testing.T) {
	brokerCluster{logs: true}.drill(t, topic.Config{Partitions: 1}, func(d drill) {
		keepFor := func(age string) {
			d.operate("a topic can be changed", func(c *topic.Client) error {
				return c.Update(d.ctx, "orders", topic.Update{Settings: &topic.SettingsChange{Set: map[string]string{"log.max_age": age}}})
			})
		}
		keepFor("30s")
		var install inside.Restore
		d.now(func() { install = inside.Of(d.w).BackupNow() })
		d.sleep(3 * time.Second)
		keepFor("30d")
		d.mustWrite(3)
		d.sleep(time.Minute)
		d.restore(install) // it reads all events
		settings := d.w.View().Table().Topic("orders").SettingsMap()
		d.w.Require("the backup's value is shown", len(settings) == 1 && settings["old.max_age"] == "30s", "%v", settings)
	})
}
