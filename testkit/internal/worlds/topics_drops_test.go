package worlds_test

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/ringactor/topic"
	"github.com/hupe1980/rivven-cluster/testkit"
)

const dropsAreConfirmed = "topics: a copy is dropped only after those that stay have answered"

// withEachBroker runs a drill with package topiclog and with the example broker, in a cluster of five.
func withEachBroker(t *testing.T, cfg topic.Config, script func(drill)) {
	for _, logs := range []bool{true, false} {
		t.Run(fmt.Sprint("logs=", logs), func(t *testing.T) {
			brokerCluster{nodes: 5, replacementDelay: 5 * time.Minute, logs: logs}.drill(t, cfg, script)
		})
		if t.Failed() { // the hunt for a planted bug expects one failing plan
			return
		}
	}
}

func (d drill) setFactor(via uint64, factor int) {
	err := d.node(via).Running().Topics().Update(d.ctx, d.key.Topic, topic.Update{ReplicationFactor: factor, MinInSync: factor/2 + 1})
	d.w.Require("topics: a topic can be changed", err == nil, "%v", err)
}

// keepsACopy requires that one of some nodes still has the partition's events after a minute.
func (d drill) keepsACopy(nodes ...uint64) {
	d.sleep(time.Minute)
	d.expect(dropsAreConfirmed, slices.ContainsFunc(nodes, func(id uint64) bool { return d.holdsLast(id, d.key) }))
}

func TestLowerFactorAfterAnUnnoticedDeathKeepsAGoodCopy(t *testing.T) {
	withEachBroker(t, topic.Config{Partitions: 1}, func(d drill) {
		d.pin(3, 4, 5)
		d.choose(4)
		d.now(func() { d.w.Net().Isolate(4) }) // so that nobody sees its process exit
		d.crash(4)
		d.sleep(2 * time.Second)
		d.setFactor(1, 1)
		d.keepsACopy(3, 5)
		d.expect("topics: every move ends", len(d.p().Replicas) == 1)
		d.auditPartition(d.ctx, d.key)
		d.mend()
	})
}

func TestLowerFactorBesideABrokenDiskKeepsAGoodCopy(t *testing.T) {
	withEachBroker(t, topic.Config{Partitions: 1}, func(d drill) {
		for _, fault := range []testkit.AppDiskModel{{Stalled: true}, {Err: 1}} {
			d.setFactor(1, 3)
			d.sleep(time.Second)
			d.mend()
			d.sleep(10 * time.Second) // an idle replica doesn't notice the fault
			roles := d.roles()
			d.disk(roles[0]).SetModel(fault)
			d.setFactor(1, 1)
			d.keepsACopy(roles[1:]...)
			d.mend()
		}
	})
}

func TestMoveBesideAHungDiskKeepsTheOldCopy(t *testing.T) {
	withEachBroker(t, topic.Config{Partitions: 1}, func(d drill) {
		d.pinBesideTheMetadata()
		d.sleep(10 * time.Second)
		d.disk(4).SetModel(testkit.AppDiskModel{Stalled: true})
		d.operate("a partition can be moved", func(c *topic.Client) error { return c.Reassign(d.ctx, d.key.Topic, 0, []uint64{3, 4, 1}) })
		d.keepsACopy(5)
		d.mend()
	})
}

func TestCancelledMoveKeepsThreeCopiesInSync(t *testing.T) {
	withEachBroker(t, topic.Config{Partitions: 1}, func(d drill) {
		d.pinBesideTheMetadata()
		d.disk(2).mute = true
		d.operate("a partition can be moved", func(c *topic.Client) error { return c.Reassign(d.ctx, d.key.Topic, 0, []uint64{3, 1, 2}) })
		d.expect("node 1 catches up, and node 5 falls behind", d.within(time.Minute, func() bool { return len(d.p().Isr) == 4 }) && d.leaveBehind(5))
		d.operate("a move can be cancelled", func(c *topic.Client) error { return c.CancelMove(d.ctx, d.key.Topic, 0) })
		d.sleep(30 * time.Second)
		d.expect("topics: a move never reduces redundancy", len(d.p().Isr) == 3)
		d.disk(2).mute = false
		d.mend()
	})
}

func TestRestartWithABrokenDiskMendsLikeADeath(t *testing.T) {
	withEachBroker(t, topic.Config{Partitions: 1, ReplicationFactor: 2}, func(d drill) {
		d.pin(4, 5)
		d.mustWrite(3)
		d.crash(4, 5)
		d.disk(5).SetModel(testkit.AppDiskModel{Err: 1})
		d.restart(0, 4, 5)
		d.expect("topics: every partition acknowledges again", d.write(1, d.replacementDelay+32*time.Second))
		d.mend()
	})
}
