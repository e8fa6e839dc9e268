package worlds_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
	"github.com/hupe1980/rivven-cluster/ringactor/topic"
	"github.com/hupe1980/rivven-cluster/testkit"
	"github.com/hupe1980/rivven-cluster/testkit/internal/inside"
)

// A drill puts one partition of a settled cluster through a rare combination of faults, and checks what was promised
// for it. Random faults would need thousands of seeds to get there. This file has what all drills share.
type drill struct {
	*brokerModel
	ctx context.Context
	key topic.Key
}

// startDrill waits until the cluster has settled, and picks a partition of the topic "orders".
func (m *brokerModel) startDrill(ctx context.Context) drill {
	m.retry(ctx, "topics: every move ends", m.settled)
	table := m.w.View().Table()
	t := table.Topic("orders")
	d := drill{m, ctx, keyIn(table, table.Partition(t.Name, m.rand.Uint32N(t.Partitions)))}
	m.minimum[d.key.TopicID] = t.MinIsr
	return d
}

func (d drill) p() *metadata.Partition {
	return d.w.View().Table().Partition(d.key.Topic, d.key.Partition)
}

func (d drill) node(id uint64) *testkit.Node { return d.w.Node(int(id)) }
func (d drill) sleep(t time.Duration)        { _ = testkit.Sleep(d.ctx, t) }
func (d drill) coin() bool                   { return d.rand.IntN(2) == 0 }

func (d drill) expect(promise string, ok bool) { d.w.Require(promise, ok, "%v", d.p()) }

// now changes the world, which a task may not do itself.
func (d drill) now(change func()) {
	d.w.After(0, change)
	d.sleep(time.Millisecond)
}

// within reports whether a condition comes true in time.
func (d drill) within(limit time.Duration, holds func() bool) bool {
	for until := d.w.Now() + limit; !holds(); d.sleep(100 * time.Millisecond) {
		if d.w.Now() >= until || d.ctx.Err() != nil {
			return false
		}
	}
	return true
}

func (d drill) shuffled(nodes []uint64) []uint64 {
	nodes = slices.Clone(nodes)
	d.rand.Shuffle(len(nodes), func(i, j int) { nodes[i], nodes[j] = nodes[j], nodes[i] })
	return nodes
}

// roles returns the leader and then its followers in a random order.
func (d drill) roles() []uint64 {
	p := d.p()
	return append([]uint64{p.Leader}, d.shuffled(nodesWhere(p.Replicas, func(id uint64) bool { return id != p.Leader }))...)
}

func (d drill) allNodes() (ids []uint64) {
	for _, n := range d.w.Nodes() {
		ids = append(ids, n.NodeID())
	}
	return ids
}

// spares returns the nodes that declare the topic, and have no replica of the partition.
func (d drill) spares() []uint64 {
	return nodesWhere(d.allNodes(), func(id uint64) bool {
		return d.w.View().Table().Node(id).Declares(d.key.Topic) && !slices.Contains(d.p().Replicas, id) && id != d.cannotLead
	})
}

// viaLeader returns the process of the leader's node, or nil. That node needs no other link to reach the leader's actor.
func (d drill) viaLeader() *node.Node {
	if id := d.p().GetLeader(); id != 0 && inside.OfNode(d.node(id)).HasJoined() {
		return d.node(id).Running()
	}
	return nil
}

// write reports whether some events were acknowledged, none of which took longer than limit.
func (d drill) write(events int, limit time.Duration) bool {
	for range events {
		var acknowledged, asking bool
		askedIn := uint64(0)
		if !d.within(limit, func() bool {
			// An attempt may wait for ten seconds, so each new leader gets its own.
			if n, epoch := d.viaLeader(), d.p().GetLeaderEpoch(); n != nil && !acknowledged && (!asking || epoch != askedIn) {
				asking, askedIn = true, epoch
				d.w.Go("write", func(ctx context.Context) {
					acknowledged = d.produce(ctx, n, d.key) == nil || acknowledged
					asking = asking && epoch != askedIn
				})
				d.sleep(20 * time.Millisecond)
			}
			return acknowledged
		}) {
			return false
		}
	}
	return true
}

func (d drill) mustWrite(events int) {
	d.expect("topics: every partition acknowledges again", d.write(events, time.Minute))
}

// operate repeats a request of an operator until it succeeds.
func (d drill) operate(what string, request func(*topic.Client) error) {
	d.retry(d.ctx, "topics: "+what, func(n *node.Node) error { return request(n.Topics()) })
}

func (d drill) create(name string, partitions int) {
	d.operate("a topic can be created", func(c *topic.Client) error {
		if err := c.Create(d.ctx, name, topic.Config{Partitions: partitions, ReplicationFactor: 3}); !errors.Is(err, partition.ErrAlreadyExists) {
			return err
		}
		return nil
	})
}

func (d drill) delete(name string) {
	d.operate("a topic can be deleted", func(c *topic.Client) error {
		if err := c.Delete(d.ctx, name); !errors.Is(err, partition.ErrNotFound) {
			return err
		}
		return nil
	})
}

// reachesMetadata reports whether a node can read the metadata.
func (d drill) reachesMetadata(id uint64) bool {
	if !inside.OfNode(d.node(id)).HasJoined() {
		return false
	}
	_, err := d.node(id).Running().Topics().Describe(d.ctx, d.key.Topic)
	return err == nil || errors.Is(err, partition.ErrNotFound)
}

// describe returns the partition as any running node sees it.
func (d drill) describe() (p topic.Partition) {
	d.operate("a topic can be described", func(c *topic.Client) error {
		t, err := c.Describe(d.ctx, d.key.Topic)
		if err == nil {
			p = t.Partitions[d.key.Partition]
		}
		return err
	})
	return p
}

func (d drill) crash(nodes ...uint64) {
	d.now(func() {
		for _, id := range nodes {
			if d.node(id).Up() {
				d.node(id).Crash(testkit.CrashKind(d.rand.IntN(3)))
			}
		}
	})
}

// restart starts those of the nodes that are down, each after a random delay.
func (d drill) restart(spread time.Duration, nodes ...uint64) {
	for _, id := range nodes {
		d.w.After(time.Duration(d.rand.Int64N(int64(spread)+1)), func() {
			if !d.node(id).Up() {
				d.node(id).Restart()
			}
		})
	}
	d.sleep(spread + time.Millisecond)
}

// mend ends all faults, and checks that the partition recovers with all its events.
func (d drill) mend() {
	d.now(func() {
		d.w.Net().ClearFaults()
		for _, id := range d.allNodes() {
			d.disk(id).SetModel(testkit.AppDiskModel{})
			d.disk(id).full = nil
		}
	})
	d.restart(0, d.allNodes()...)
	d.mustWrite(1)
	d.retry(d.ctx, "topics: every move ends", d.settled)
	d.auditPartition(d.ctx, d.key)
	for _, id := range d.allNodes() {
		d.disk(id).shortened = false
	}
}

// diverge kills the leader with records that nobody has copied, and has its successor acknowledge fewer. Its log is then
// the longest, but not the best. It reports false if the cluster can't go on without that node.
func (d drill) diverge() bool {
	leader, n := d.p().Leader, d.viaLeader()
	if n == nil {
		return false
	}
	d.now(func() { d.w.Net().Isolate(int(leader)) })
	for range 16 {
		d.w.Go("write", func(ctx context.Context) { _ = d.produce(ctx, n, d.key) })
	}
	d.sleep(100 * time.Millisecond)
	d.crash(leader)
	diverged := d.write(2, 20*time.Second)
	d.now(d.w.Net().ClearFaults) // any earlier, and the network would still deliver the records
	d.w.Sometimes("a longer log has a lower epoch", diverged && d.hasSurplus(leader))
	return diverged
}

// hasSurplus reports whether a node's log is longer than what was acknowledged.
func (d drill) hasSurplus(id uint64) bool { return d.disk(id).content(d.key).end.Offset > d.end(d.key) }

// leaveBehind keeps a follower from writing, until the partition has gone on without it.
func (d drill) leaveBehind(follower uint64) bool {
	d.disk(follower).SetModel(testkit.AppDiskModel{Stalled: true})
	return d.write(1, 15*time.Second) && !slices.Contains(d.p().Isr, follower)
}

// setUnclean changes whether the topic may lose writes to get a leader.
func (d drill) setUnclean(unclean bool) {
	d.operate("a topic can be changed", func(c *topic.Client) error {
		return c.Update(d.ctx, d.key.Topic, topic.Update{UncleanElection: &unclean})
	})
}

// pin moves the partition to some nodes, and waits until it is there.
func (d drill) pin(nodes ...uint64) {
	d.operate("a partition can be moved", func(c *topic.Client) error {
		if err := c.Reassign(d.ctx, d.key.Topic, d.key.Partition, nodes); err != nil {
			return err
		}
		if p := d.p(); p.Move != nil {
			return fmt.Errorf("it is still moving: %v", p)
		}
		return nil
	})
}
