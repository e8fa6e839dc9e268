package testkit

import (
	"fmt"
	"maps"
	"slices"

	"github.com/hupe1980/rivven-cluster/actors/membership"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
)

// Expectations for [World.Eventually]: the state that a cluster must return to after the faults.

// SameIndexes returns an error unless all replicas of each Raft group, on nodes that are up, have applied the same number of entries.
func SameIndexes(v View) error {
	for _, n := range v.Nodes() {
		s := v.w.observed.currentSubscription(n)
		if !n.Up() {
			continue
		}
		if s == nil {
			return fmt.Errorf("node %d runs no group", n.ID())
		}
		for _, group := range slices.Sorted(maps.Keys(s.applied)) {
			if last := v.w.observed.groupOf(n, group).Last(); n.runsGroup(group) && s.applied[group] < last {
				return fmt.Errorf("group %s: node %d applied %d of %d", group, n.ID(), s.applied[group], last)
			}
		}
		if s.applied[v.w.mainGroup()] == 0 {
			return fmt.Errorf("node %d applied nothing", n.ID())
		}
	}
	return nil
}

// AllSeeEachOther returns an error unless every node that is up sees exactly the nodes that are up as alive.
func AllSeeEachOther(v View) error {
	for _, n := range v.Nodes() {
		if !n.Up() {
			continue
		}
		for _, other := range v.Nodes() {
			state := v.Member(n, other.NodeID()).GetState()
			if alive := state == membership.StateAlive; alive != other.Up() {
				return fmt.Errorf("node %d sees node %d as %v", n.ID(), other.ID(), state)
			}
		}
	}
	return nil
}

// Progress returns an expectation that at least more operations of clients succeed after its first check.
func Progress(more int) func(View) error {
	began := make(map[*World]int)
	return func(v View) error {
		done := 0
		for _, c := range v.w.clients {
			done += c.ended[OK]
		}
		if _, known := began[v.w]; !known {
			began[v.w] = done
		}
		if got := done - began[v.w]; got < more {
			return fmt.Errorf("%d operations of %d since", got, more)
		}
		return nil
	}
}

// Placed returns an error unless each partition of each kind has as many replicas as it should, and exactly the wanted ones run.
func Placed(v View) error {
	table := v.Table()
	up := slices.DeleteFunc(v.Nodes(), func(n *Node) bool { return !n.Up() })
	for p := range table.KindPartitions() {
		kind := table.Kind(p.GetKind())
		group := kind.Group(p).Name()
		switch want := min(int(kind.GetReplicationFactor()), len(up)); {
		case p.GetSettledVersion() != p.GetVersion():
			return fmt.Errorf("group %s has reached version %d of its replicas, wanted is %d: %s", group, p.GetSettledVersion(), p.GetVersion(), p.GetReason())
		case p.GetFilling():
			return fmt.Errorf("group %s is being split off", group)
		case len(p.GetReplicas()) != want:
			return fmt.Errorf("group %s has %d replicas, want %d", group, len(p.GetReplicas()), want)
		}
		for _, n := range up {
			wanted := slices.ContainsFunc(p.GetReplicas(), func(r *metadata.KindReplica) bool { return r.GetReplica() == n.Replica() })
			if runs := n.runsGroup(group); runs != wanted {
				return fmt.Errorf("group %s: node %d runs a replica: %v, wanted: %v", group, n.ID(), runs, wanted)
			}
		}
	}
	return nil
}
