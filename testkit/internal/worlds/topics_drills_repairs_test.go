package worlds_test

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/live"
	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/ringactor/topic"
	"github.com/hupe1980/rivven-cluster/testkit"
	"github.com/hupe1980/rivven-cluster/testkit/internal/inside"
)

// These drills are about partitions that can't write, and have to mend themselves.

// cut breaks the link between two nodes, in one direction or in both.
func (d drill) cut(a, b uint64) {
	d.now(func() {
		directions := 1 + d.rand.IntN(3)
		if directions&1 != 0 {
			d.w.Net().Cut(int(a), int(b))
		}
		if directions&2 != 0 {
			d.w.Net().Cut(int(b), int(a))
		}
	})
}

// randomTrouble cuts links between the replicas, and breaks their disks.
func (d drill) randomTrouble() {
	d.mustWrite(1)
	roles, epoch := d.roles(), d.p().LeaderEpoch
	broken := map[uint64]bool{}
	breakDisk := func(id uint64) {
		broken[id] = true
		d.disk(id).SetModel([]testkit.AppDiskModel{{Stalled: true}, {Err: 1}}[d.rand.IntN(2)])
	}
	switch d.rand.IntN(8) {
	case 0, 1:
		d.cut(roles[0], roles[1])
		d.cut(roles[0], roles[2])
	case 2:
		d.cut(roles[0], roles[1])
		breakDisk(roles[2])
	case 3:
		breakDisk(roles[1])
		breakDisk(roles[2])
	case 4:
		breakDisk(roles[0])
	case 5, 6:
		d.strand(slices.Max(roles[1:])) // a node that joined late is the least likely to relay to the metadata
	default:
		d.cut(roles[0], roles[1])
		d.cut(roles[d.rand.IntN(2)], roles[2])
	}
	d.sleep(time.Duration(d.rand.IntN(2)) * 20 * time.Second) // the first write may come late
	d.endure(roles, epoch, broken)
}

// strand cuts the leader off from all nodes but one follower, which keeps it alive in the membership.
func (d drill) strand(friend uint64) {
	leader := d.p().Leader
	for _, id := range d.allNodes() {
		if id != leader && id != friend {
			d.cut(leader, id)
		}
	}
}

// endure checks a partition whose links and disks stay broken. If the minimum of its replicas have working disks, and
// reach each other and the metadata, it writes within 30 s. Either way, its leadership comes to rest. epoch is the
// leader epoch from before the faults.
func (d drill) endure(roles []uint64, epoch uint64, broken map[uint64]bool) {
	wrote := d.write(1, 30*time.Second)
	able := nodesWhere(roles, func(id uint64) bool { return !broken[id] && id != d.cannotLead && d.reachesMetadata(id) })
	couldWrite := slices.ContainsFunc(able, func(a uint64) bool {
		return len(nodesWhere(able, func(b uint64) bool { return a == b || d.w.Net().Connected(int(a), int(b)) })) >= int(d.minimum[d.key.TopicID])
	})
	d.expect("topics: a partition that can write does so within 30 s", wrote || !couldWrite)
	d.w.Sometimes("a leader gives way", wrote && d.p().Leader != roles[0] && !broken[roles[0]])

	leader, elections := d.p().Leader, 0
	for until := d.w.Now() + 40*time.Second; d.w.Now() < until && d.ctx.Err() == nil; d.sleep(time.Second) {
		if wrote = d.write(1, time.Second); d.p().Leader != leader {
			leader, elections = d.p().Leader, elections+1
		}
	}
	d.expect("topics: leaderships come to rest", elections <= 3 || d.cannotLead != 0)
	if d.p().LeaderEpoch == epoch && !wrote && slices.Contains(able, leader) {
		_, err := d.consume(d.ctx, d.node(leader).Running(), d.key, d.end(d.key)-1)
		d.w.Require("topics: reads go on while nobody can write", err == nil, "%v: %v", err, d.p())
		d.expect("topics: a partition that can't write says so", d.describe().State == topic.BelowMinimum)
	}
	d.mend()
}

// isolation cuts the leader's node off from all others. Its actor and its descriptions must say so.
func (d drill) isolation() {
	d.mustWrite(1)
	leader := d.p().Leader
	n := d.node(leader).Running()
	clear(d.isolated)
	d.now(func() { d.w.Net().Isolate(int(leader)) })
	d.sleep(20 * time.Second)
	if !d.reachesMetadata(leader) { // it may be the only voter
		t, err := n.Topics().Stale().Describe(d.ctx, d.key.Topic)
		d.w.Require("topics: a description says that it may be stale", t.MayBeStale, "%+v, %v", t, err)
		if t.Partitions[d.key.Partition].Leader == leader {
			d.expect("topics: an isolated leader is told", d.isolated[leader])
			_, err = d.consume(d.ctx, n, d.key, d.end(d.key))
			d.w.Require("topics: an isolated leader sends its readers away", errors.Is(err, partition.ErrNoLeader), "%v", err)
		}
	}
	d.mend()
	d.retry(d.ctx, "topics: a description is current again", func(*node.Node) error {
		if t, err := n.Topics().Stale().Describe(d.ctx, d.key.Topic); err != nil || t.MayBeStale {
			return errors.Join(errors.New("it may still be stale"), err)
		}
		return nil
	})
}

// keepWriting writes to all partitions of the topic for a while.
func (d drill) keepWriting(duration time.Duration) {
	for until := d.w.Now() + duration; d.w.Now() < until && d.ctx.Err() == nil; d.sleep(3 * time.Second) {
		for p := range d.w.View().Table().PartitionsOf(d.key.Topic) {
			other := d
			other.key.Partition = p.Partition
			other.write(1, time.Second)
		}
	}
}

// fullDisk fills the disk of a node. Its replicas must be replaced, and a new topic must avoid it.
func (d drill) fullDisk(victim uint64, newPartitions int) {
	d.disk(victim).full = func(string) bool { return true }
	d.keepWriting(10 * time.Second)
	const name = "fresh"
	d.create(name, newPartitions)
	for p := range d.w.View().Table().PartitionsOf(name) {
		d.w.Require("topics: a new topic avoids a failing disk", !slices.Contains(p.Replicas, victim), "%v", p)
	}
	d.keepWriting(max(d.replacementDelay, 15*time.Second) + 20*time.Second)
	for p := range d.w.View().Table().PartitionsOf(d.key.Topic) {
		d.w.Require("topics: a broken replica is replaced", len(p.Isr) >= 3 && !slices.Contains(p.Target(), victim), "%v", p)
	}
	d.w.Count("broken replica replaced")
	d.delete(name)
	d.mend()
}

// stallUnderLoad stalls the disk of a follower, while producers keep sending without waiting for their answers.
func (d drill) stallUnderLoad() {
	d.mustWrite(1)
	sends, pause := true, time.Duration(200+d.rand.IntN(2000))*time.Millisecond
	d.w.Go("load", func(ctx context.Context) {
		for sends && testkit.Sleep(ctx, pause) == nil {
			if n := d.viaLeader(); n != nil {
				d.w.Go("write", func(ctx context.Context) { _ = d.produce(ctx, n, d.key) })
			}
		}
	})
	d.disk(d.roles()[1]).SetModel(testkit.AppDiskModel{Stalled: true})
	d.expect("topics: a partition that can write does so within 30 s", d.write(1, 30*time.Second))
	sends = false
	d.mend()
}

// hungDisk stalls the disk of a follower, whose actor neither fails nor advances. It must be replaced too.
func (d drill) hungDisk() {
	victim := d.roles()[1]
	if d.leaveBehind(victim) {
		d.keepWriting(max(d.replacementDelay, 15*time.Second) + 25*time.Second)
		d.expect("topics: a broken replica is replaced", len(d.p().Isr) >= 3 && !slices.Contains(d.p().Target(), victim))
	}
	d.mend()
}

// death kills the leader's process for good. Another replica takes over at once, and the lost one is replaced only after the delay.
func (d drill) death() {
	d.mustWrite(1)
	roles, spare := d.roles(), len(d.spares()) > 0
	d.pin(roles...)           // so that only a repair can move it
	d.sleep(12 * time.Second) // the connections that the last drill has cut are back
	roles = d.roles()
	victim := roles[0]
	controller, _ := d.w.Leader()
	d.now(func() { d.node(victim).Crash(testkit.KeepPageCache) })
	quick, survives := d.write(1, 4*time.Second), d.reachesMetadata(roles[1])
	d.expect("topics: a failover is quick", quick || !survives || controller == nil || controller.NodeID() == victim)
	if survives && spare && d.replacementDelay < time.Minute {
		isReplaced := func() bool { return !slices.Contains(d.p().Replicas, victim) && len(d.p().Isr) == 3 }
		d.expect("topics: a dead replica is replaced", d.within(d.replacementDelay+time.Minute, isReplaced) || !d.reachesMetadata(roles[1]))
	} else if d.replacementDelay > time.Minute {
		d.sleep(40 * time.Second)
		d.expect("topics: a replica isn't replaced before the delay", slices.Contains(d.p().Target(), victim))
	}
	d.mend()
}

// drain empties the leader's node, as far as other nodes have room.
func (d drill) drain() {
	victim, spare := d.p().Leader, len(d.spares()) > 0
	d.now(func() { inside.OfNode(d.node(victim)).Drain(true) })
	d.expect("topics: a drain ends", d.within(time.Minute, func() bool {
		return d.p().Leader != victim && (!spare || !slices.Contains(d.p().Replicas, victim))
	}))
	d.now(func() { inside.OfNode(d.node(victim)).Drain(false) })
	d.mend()
}

// cancelMove takes a move back when one of its new replicas is in sync, and the other never will be.
func (d drill) cancelMove() {
	spares, roles := d.spares(), d.roles()
	d.disk(spares[0]).mute = true
	d.operate("a partition can be moved", func(c *topic.Client) error {
		return c.Reassign(d.ctx, d.key.Topic, d.key.Partition, []uint64{roles[0], spares[0], spares[1]})
	})
	d.within(20*time.Second, func() bool { return slices.Contains(d.p().Isr, spares[1]) })
	d.mustWrite(1)
	d.operate("a move can be cancelled", func(c *topic.Client) error {
		if d.p().Move.GetReason() != "reassigned" {
			return nil
		}
		return c.CancelMove(d.ctx, d.key.Topic, d.key.Partition)
	})
	d.disk(spares[0]).mute = false
	d.mend()
}

// poison makes the partition fail on every node but the leader's. It must not wander, nor lose its old copies.
func (d drill) poison() {
	roles := d.roles()
	d.operate("a leader can be chosen", func(c *topic.Client) error {
		return c.Elect(d.ctx, d.key.Topic, d.key.Partition, topic.Election{Node: roles[0]})
	})
	for _, id := range d.allNodes() {
		d.disk(id).full = func(name string) bool { return id != roles[0] && isFileOf(d.key, name) }
	}
	target, moves := d.p().Target(), 0
	for until := d.w.Now() + 6*max(d.replacementDelay, 15*time.Second); d.w.Now() < until && d.ctx.Err() == nil; d.sleep(3 * time.Second) {
		if d.write(1, time.Second); !slices.Equal(d.p().Target(), target) {
			target, moves = d.p().Target(), moves+1
		}
		d.expect("topics: an old copy stays until its successor is in sync", len(nodesWhere(roles, func(id uint64) bool { return slices.Contains(d.p().Replicas, id) })) == len(roles))
	}
	d.expect("topics: a partition that fails everywhere doesn't wander", moves <= 3)
	d.mend()
}

// handOver moves the leadership while slow writes are open. Each leader must get the time to finish them.
func (d drill) handOver() {
	for _, id := range d.p().Replicas {
		d.disk(id).SetModel(testkit.AppDiskModel{Latency: testkit.Dist{Min: 40 * time.Millisecond}})
	}
	writes := true
	for range 2 {
		d.w.Go("write", func(context.Context) {
			for writes && d.write(1, 10*time.Second) {
			}
		})
	}
	d.sleep(3 * time.Second) // the faults before have passed
	d.calm = true
	for _, next := range d.roles()[1:] {
		d.operate("a leader can be chosen", func(c *topic.Client) error {
			if slices.Contains(d.p().Failing, next) || !slices.Contains(d.p().Replicas, next) {
				return nil
			}
			return c.Elect(d.ctx, d.key.Topic, d.key.Partition, topic.Election{Node: next})
		})
		d.expect("topics: the chosen leader leads", d.within(10*time.Second, func() bool { return d.p().Leader == next || d.p().PreferredLeader != next }))
		d.sleep(time.Second)
	}
	writes, d.calm = false, false
	d.mend()
}

// plannedMoves returns the moves that "partitions plan" would list.
func (d drill) plannedMoves() []*partition.ReplicaMove {
	var plan *partition.Plan
	d.retry(d.ctx, "topics: there is a plan", func(n *node.Node) (err error) {
		plan, err = partition.Reply[*partition.Plan](live.Ask(d.ctx, n.System(), n.System().NewLocalPID(actors.NameRing), &partition.GetPlan{}))
		return err
	})
	return plan.GetMoves()
}
