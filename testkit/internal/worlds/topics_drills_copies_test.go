package worlds_test

import (
	"errors"
	"slices"
	"time"

	"github.com/hupe1980/rivven-cluster/ringactor/topic"
	"github.com/hupe1980/rivven-cluster/testkit"
	"github.com/hupe1980/rivven-cluster/testkit/internal/inside"
)

// These drills are about which copy leads.

// blackout kills all nodes, and takes the last records from one replica. The others may return much later.
func (d drill) blackout(victim uint64, lostRecords int, othersAreLate bool) {
	others := nodesWhere(d.p().Replicas, func(id uint64) bool { return id != victim })
	d.crash(d.allNodes()...)
	d.disk(victim).shorten(d.key, lostRecords)
	if othersAreLate {
		d.restart(time.Second, nodesWhere(d.allNodes(), func(id uint64) bool { return !slices.Contains(others, id) })...)
		d.sleep(25 * time.Second)
	}
	d.restart(time.Duration(d.rand.IntN(3))*2*time.Second, d.allNodes()...)
	d.mend()
}

func (d drill) randomBlackout() {
	d.mustWrite(4)
	if d.coin() && !d.diverge() {
		d.mend()
		return
	}
	d.blackout(d.shuffled(d.p().Isr)[0], 1+d.rand.IntN(4), d.replacementDelay > time.Minute && d.coin())
}

// shortLogReturnsFirst brings back the replica that has lost records long before the others. If that replica votes in
// the metadata, the cluster is more likely to work meanwhile.
func (d drill) shortLogReturnsFirst() {
	d.mustWrite(2)
	d.blackout(slices.Min(d.p().Isr), 1, true)
}

// reopen restarts a follower with a shorter log that it can't complete, and then kills the leader.
func (d drill) reopen() {
	d.mustWrite(4)
	roles := d.roles()
	leader, victim, third := roles[0], roles[1], roles[2]
	if d.coin() && d.leaveBehind(third) { // the in-sync set is at its minimum, so the victim stays in it
		d.mustWrite(2)
	}
	d.crash(victim)
	d.disk(victim).shorten(d.key, 1+d.rand.IntN(3))
	d.disk(victim).mute = true
	d.restart(0, victim)
	d.within(20*time.Second, func() bool { return !d.isLost(d.p().CopyOn(victim)) })
	d.sleep(time.Duration(d.rand.IntN(2000)) * time.Millisecond)
	d.crash(leader)
	d.sleep(time.Duration(1+d.rand.IntN(7)) * time.Second)
	d.disk(victim).mute = false
	d.mend()
}

// reopenUnconfirmed restarts both followers, and kills the leader for good before it can confirm them.
func (d drill) reopenUnconfirmed() {
	d.mustWrite(1)
	roles := d.roles()
	d.crash(roles[1:]...)
	d.now(func() { d.w.Net().Isolate(int(roles[0])) })
	d.restart(0, roles[1:]...)
	d.within(20*time.Second, func() bool { return len(d.p().Unconfirmed) == 2 })
	d.crash(roles[0])
	d.now(d.w.Net().ClearFaults)
	d.expect("topics: a partition that can write does so within 30 s", d.write(1, 30*time.Second) || !d.reachesMetadata(roles[1]))
	d.mend()
}

// loseInSyncCopies destroys the files of all replicas that are in sync, while two others have older copies. The
// partition must wait, and then go on with the better of those once the loss is accepted.
func (d drill) loseInSyncCopies() {
	d.mustWrite(2)
	unclean := d.coin()
	d.setUnclean(unclean)
	if d.coin() && d.diverge() || d.leaveBehind(d.roles()[1]) {
		d.mustWrite(1 + d.rand.IntN(3))
	}
	inSync := d.shuffled(d.p().Isr)
	d.crash(d.p().Replicas...)
	for i, id := range inSync {
		if d.disk(id).shorten(d.key, d.rand.IntN(3)); i == 0 && d.coin() {
			d.disk(id).changeID(d.key)
		} else {
			d.disk(id).replace(d.key, nil)
		}
	}
	d.acceptLoss(unclean)
	d.setUnclean(false)
}

// acceptLoss starts the replicas of a partition that has no copy left which is known to be in sync.
func (d drill) acceptLoss(unclean bool) {
	replicas := d.p().Replicas
	best := slices.MaxFunc(replicas, func(a, b uint64) int {
		return comparePositions(d.disk(a).content(d.key).end, d.disk(b).content(d.key).end)
	})
	bestEnd := d.disk(best).content(d.key).end
	d.goOnWith(best, d.key)
	for _, id := range replicas { // the best copy takes longest to open
		latency := time.Millisecond
		if id == best && d.coin() {
			latency = time.Second
		}
		d.disk(id).SetModel(testkit.AppDiskModel{Latency: testkit.Dist{Min: latency}})
	}
	before := d.w.View().Table()
	isUnregistered := func(id uint64) bool {
		return d.w.View().Table().Node(id).GetGeneration() == before.Node(id).GetGeneration()
	}
	d.restart(0, d.allNodes()...)
	d.within(time.Minute, func() bool {
		return !slices.ContainsFunc(d.p().Copies, d.isLost) || !unclean && d.coin() && len(d.p().Isr) == 0
	})
	if !unclean {
		// The operator may be quicker than the replicas, but the cluster can't wait for a node whose return it doesn't know of.
		d.within(time.Minute, func() bool { return !slices.ContainsFunc(replicas, isUnregistered) })
		if d.coin() {
			d.sleep(20 * time.Second)
			choice := d.describe().BestCopy
			for waited := 0; choice == 0 && waited < 120; waited++ { // it names none while a slow disk still opens its copy
				d.sleep(time.Second)
				choice = d.describe().BestCopy
			}
			d.expect("topics: the description names the best copy", choice != 0 && d.disk(choice).content(d.key).end == bestEnd)
		}
		d.expect("topics: nothing is lost unless that is accepted", d.p().Leader == 0)
		d.operate("a loss can be accepted", func(c *topic.Client) error {
			return c.Elect(d.ctx, d.key.Topic, d.key.Partition, topic.Election{AcceptLoss: true})
		})
	}
	// With a second for each call of its disk, the best copy's node may need over a minute to replay the journal into all its logs.
	d.expect("topics: a partition goes on after an accepted loss", d.within(2*time.Minute, func() bool { return d.p().Leader != 0 }))
	d.w.Count("loss accepted")
	d.mend()
}

// absence kills all replicas of a topic with unclean elections for a while. They are merely away, so nothing may be lost.
// It reports whether the metadata noticed, which it can't if most of its voters were among them.
func (d drill) absence(duration time.Duration) (noticed bool) {
	d.setUnclean(true)
	d.crash(d.p().Replicas...)
	d.sleep(duration / 2)
	inside.Of(d.w).ExcuseMembership()
	d.sleep(duration / 2)
	noticed = d.p().Leader == 0
	d.restart(0, d.allNodes()...)
	d.mend()
	d.setUnclean(false)
	return noticed
}

// belowMinimum takes the files of one follower while the other is behind. Nothing may be acknowledged then.
func (d drill) belowMinimum() {
	roles := d.roles()
	if d.leaveBehind(roles[2]) {
		d.crash(roles[1])
		d.disk(roles[1]).replace(d.key, nil)
		d.disk(roles[1]).mute = true
		d.restart(0, roles[1])
		d.w.Sometimes("the in-sync set is below the minimum", d.within(20*time.Second, func() bool { return len(d.p().Isr) == 1 }))
		d.write(1, 3*time.Second) // the model checks it, if it succeeds
		d.disk(roles[1]).mute = false
	}
	d.mend()
}

// lateNodes restores a backup that doesn't know the nodes with the newest copies, and starts those 25 s late. The old
// nodes still have stale copies, so one of them leads. No newer copy may be overwritten until an operator has chosen.
func (d drill) lateNodes(events int) {
	old := d.allNodes()
	d.mustWrite(2)
	var restore inside.Restore
	d.now(func() { restore = inside.Of(d.w).BackupNow() })
	d.sleep(5 * time.Second)
	var late []uint64
	for range 3 {
		d.now(func() { late = append(late, d.w.AddNode().NodeID()) })
		d.restart(0, late...)
	}
	for _, id := range old[:2] { // as if each was down while its replica moved away
		d.disk(id).keepsFiles = true
	}
	d.pin(late...)
	d.mustWrite(events)
	d.sleep(2 * time.Second)

	d.log(d.key).adrift = true
	d.now(func() {
		_, ok := restore(d.node(old[0]).ID())
		d.expect("topics: there is a backup", ok)
	})
	for _, id := range old {
		d.disk(id).keepsFiles = false
	}
	d.restart(0, old...)
	d.sleep(25 * time.Second)
	d.mustWrite(1)
	d.log(d.key).adrift = false
	intact := func() bool { return len(nodesWhere(late, func(id uint64) bool { return d.holdsLast(id, d.key) })) >= 2 }
	whole := nodesWhere(late, func(id uint64) bool { return d.holdsLast(id, d.key) })
	d.expect("topics: the late nodes have the events", intact())
	d.log(d.key).adrift = true

	// One move comes and goes before its node has opened anything, and the next one stays.
	d.disk(whole[0]).SetModel(testkit.AppDiskModel{Stalled: true})
	d.restart(0, late...)
	for _, id := range []uint64{whole[0], whole[1]} {
		d.operate("a partition can be moved", func(c *topic.Client) error {
			return c.Reassign(d.ctx, d.key.Topic, d.key.Partition, []uint64{old[0], old[1], id})
		})
		d.sleep(2 * time.Second)
	}
	d.disk(whole[0]).SetModel(testkit.AppDiskModel{})
	d.sleep(30 * time.Second)
	d.log(d.key).adrift = false
	kept := nodesWhere(whole, func(id uint64) bool { return d.holdsLast(id, d.key) })
	d.log(d.key).adrift = true
	d.expect("topics: an unknown copy is never overwritten unasked", slices.Equal(kept, whole))
	d.expect("topics: a held copy is reported", slices.ContainsFunc(d.describe().Copies, func(c topic.Copy) bool { return c.Held && c.Node == whole[1] }))

	d.operate("a held copy can be chosen", func(c *topic.Client) error {
		err := c.Elect(d.ctx, d.key.Topic, d.key.Partition, topic.Election{Node: whole[1], AcceptLoss: true})
		if err == nil && d.p().CopyOn(whole[1]).GetHeld() {
			err = errors.New("it is still held")
		}
		return err
	})
	d.log(d.key).adrift = false
	d.w.Count("held copy chosen")
	d.mend()
}

// lateReport delays the report that a follower has caught up, until that follower has restarted with a shorter log.
func (d drill) lateReport() {
	controller, _ := d.w.Leader()
	others := nodesWhere(d.roles(), func(id uint64) bool { return controller != nil && id != controller.NodeID() })
	if len(others) < 2 {
		return
	}
	leader, victim := others[0], others[1]
	d.operate("a leader can be chosen", func(c *topic.Client) error {
		return c.Elect(d.ctx, d.key.Topic, d.key.Partition, topic.Election{Node: leader})
	})
	if d.within(10*time.Second, func() bool { return d.p().Leader == leader }) && d.leaveBehind(victim) {
		var release func()
		d.now(func() { release = d.w.Net().Hold(int(leader), controller.ID()) })
		d.disk(victim).SetModel(testkit.AppDiskModel{})
		d.within(5*time.Second, func() bool { return d.holdsLast(victim, d.key) })
		d.sleep(300 * time.Millisecond)
		d.crash(victim)
		d.disk(victim).shorten(d.key, 2)
		d.disk(victim).mute = true
		d.restart(0, victim)
		d.within(5*time.Second, func() bool { return !d.isLost(d.p().CopyOn(victim)) })
		d.now(release)
		d.sleep(time.Second)
		d.disk(victim).mute = false
	}
	d.mend()
}

// deleteWhileAway deletes a topic while one of its nodes is down. That node may return before its disk does.
func (d drill) deleteWhileAway() {
	const name = "brief"
	d.create(name, 1)
	brief := d
	d.within(time.Minute, func() bool { return d.w.View().Table().Partition(name, 0) != nil })
	brief.key = keyIn(d.w.View().Table(), d.w.View().Table().Partition(name, 0))
	brief.mustWrite(1)
	victim := d.shuffled(brief.p().Isr)[0]
	d.crash(victim)
	if !d.within(20*time.Second, func() bool { return slices.ContainsFunc(d.allNodes(), d.reachesMetadata) }) {
		d.restart(0, victim)
	}
	d.delete(name)
	d.disk(victim).failedListings = d.rand.IntN(3)
	d.restart(0, victim)
	d.expect("topics: dropped data is deleted", d.within(time.Minute, func() bool { return len(d.disk(victim).namesOf(brief.key)) == 0 }))
	d.mend()
}
