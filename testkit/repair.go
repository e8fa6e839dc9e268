package testkit

import (
	"slices"
	"time"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
)

// changeFactor gives a kind another replication factor. Arg selects both.
func (c *chaos) changeFactor(f Fault) {
	kinds := slices.Collect(c.world.observed.table().State().Kinds())
	if len(kinds) == 0 {
		return
	}
	factors := []uint32{1, 2, 2, 3, 5}
	kind := kinds[f.Arg/len(factors)%len(kinds)]
	command := &metadata.UpdateKind{Name: kind.GetName(), Id: kind.GetId(), ReplicationFactor: factors[f.Arg%len(factors)]}
	c.request(c.world.Node(f.Node), f, consensus.NewPropose(command))
}

// lose wipes two nodes, or one, although partitions lose their quorum by that, and lets an operator
// repair them. It waits for a moment at which another replica of each partition has all that was
// applied, so the repair must lose nothing.
func (c *chaos) lose(f Fault) {
	w := c.world
	leader, _ := w.Leader()
	// A node without peers that has lost its disk can't know of its cluster unless a member
	// reaches it in time (docs/operate/nodes.md).
	if leader == nil || c.faultsOver || w.scenario.Nodes == 1 {
		return
	}
	leader.Request(meta, &consensus.GetStatus{}, time.Second, func(answer any, _ error) {
		status, _ := answer.(*consensus.Status)
		for lost := []*Node{w.Node(f.Node), w.Node(f.Other)}; len(lost) > 0; lost = lost[1:] {
			if c.faultsOver || c.repairing || c.damaged != nil || !c.metadataCanSpare(status, lost...) || !c.haveSurvivors(lost) {
				continue
			}
			for _, n := range lost {
				n.Wipe()
				c.reviveAfter(n, f.During)
			}
			c.repairing, c.hasLost = true, true
			c.repair(lost)
			return
		}
		w.After(300*time.Millisecond, func() { c.lose(f) })
	})
}

// haveSurvivors reports whether each partition has a complete replica on none of these nodes.
func (c *chaos) haveSurvivors(lost []*Node) bool {
	w := c.world
	table := w.observed.table().State()
	for p := range table.KindPartitions() {
		name := table.Kind(p.GetKind()).Group(p).Name()
		group := w.observed.group(name)
		if w.bank != nil && w.bank.Applied(name) > group.Last() {
			return false // the event of an applied entry is on its way
		}
		if !slices.ContainsFunc(p.GetReplicas(), func(r *metadata.KindReplica) bool {
			holder := w.NodeOf(r.GetReplica())
			if holder == nil || slices.Contains(lost, holder) {
				return false
			}
			// A group that has applied no command is complete wherever it exists.
			return group.Complete(holder.disk) || group.Last() == 0 && p.GetReason() != "repaired" && (p.GetGroupId() == 0 || p.GetFilling()) && p.GetSettledVersion() == p.GetVersion()
		}) {
			return false
		}
	}
	return table.KindCount() > 0
}

// repair asks some node for a repair, again and again until all partitions have settled. A node
// counts as lost until it has started again.
func (c *chaos) repair(lost []*Node) {
	w := c.world
	request := &node.Repair{}
	for _, n := range lost {
		if !n.Up() && n.disk.ClusterID() == "" {
			request.Lost = append(request.Lost, n.NodeID())
		}
	}
	w.anyNode(c.drainRand).Request(actors.NameNode, request, 15*time.Second, func(answer any, _ error) {
		result, ok := answer.(*node.Repaired)
		if ok && result.Repaired > 0 {
			w.Count("partitions repaired")
		}
		partitions := slices.Collect(w.observed.table().State().KindPartitions())
		moving := slices.ContainsFunc(partitions, func(p *metadata.KindPartition) bool { return p.GetSettledVersion() < p.GetVersion() })
		if c.repairing = !ok || result.Err != nil || moving; c.repairing {
			w.After(time.Second, func() { c.repair(lost) })
		}
	})
}
