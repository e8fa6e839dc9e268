package manager

import (
	"slices"

	"github.com/hupe1980/rivven-cluster/internal/featurelevel"
	"github.com/hupe1980/rivven-cluster/internal/leaderrank"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/manager/topicelections"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
	"github.com/hupe1980/rivven-cluster/ringactor/placement"
)

// A move costs an ordinary actor its state. So the placement of such a kind starts from the owners that the metadata
// records, and changes only as many as an even spread needs.
//
// That alone would move some partitions again and again in a rolling restart, because a node that returns would get any
// of them. So whenever a kind is evenly spread, the controller notes each owner as the partition's PreferredLeader, here
// called its usual owner. A node that returns then gets back the partitions that it had.

// followsOwners reports whether a kind is placed in that way. All nodes must agree, or they would hand its partitions back
// and forth.
func followsOwners(k *metadata.Kind, level uint32) bool {
	return k.GetType() == metadata.KindPerPartition || k.GetType().IsOrdinary() && level >= featurelevel.OwnerPlacement
}

// evenOwners returns the node that should lead each partition of a kind that follows its owners, or 0.
func evenOwners(state metadata.State, k *metadata.Kind) []uint64 {
	zone := topicelections.LeaderZone(state, leaderrank.Kind(k.Name))
	weight := func(node uint64) uint32 { return state.Node(node).GetWeight() }
	candidates := make([][]uint64, k.Partitions)
	owners, usual := make([]uint64, k.Partitions), make([]uint64, k.Partitions)
	for p := range state.KindPartitionsOf(k.Name) {
		candidates[p.Partition] = appendCandidates(nil, state, zone, p)
		owners[p.Partition] = p.Owner
		usual[p.Partition] = p.PreferredLeader
	}
	if slices.Contains(owners, 0) {
		for index, first := range firstOwners(k.Name, candidates, weight) {
			if owners[index] == 0 {
				owners[index] = first
			}
		}
	}
	return evenLeaders(candidates, withReturns(candidates, owners, usual, weight), weight)
}

// firstOwners returns who should win the first elections of a kind. It doesn't depend on which of them are over, and it
// begins with another node for each kind, so that one node doesn't run all singletons.
func firstOwners(kind string, candidates [][]uint64, weight func(node uint64) uint32) []uint64 {
	rotation, leaders := placement.NewRotation(kind), make([]uint64, len(candidates))
	for index := range leaders {
		leaders[index] = rotation.Next(candidates[index])
	}
	return evenLeaders(candidates, leaders, weight)
}

// withReturns gives partitions back to their usual owners, as far as that leaves the spread at least as even. The only
// partition of a node stays, so a singleton doesn't move a second time after a failover.
//
//	partition   usual   owner   result
//	0           1       2       1
//	1           1       3       1
//	2           2       2       2
//	3           3       3       3
func withReturns(candidates [][]uint64, owners, usual []uint64, weight func(node uint64) uint32) []uint64 {
	result, counts := slices.Clone(owners), map[uint64]uint32{}
	var away []int
	for index, owner := range owners {
		counts[owner]++
		if owner != usual[index] && slices.Contains(candidates[index], usual[index]) {
			away = append(away, index)
		}
	}
	returns := func(index int) bool {
		from, to := result[index], usual[index]
		isEven := counts[from] > 1 && (counts[to]+1)*max(weight(from), 1) <= counts[from]*max(weight(to), 1)
		if !isEven && slices.Contains(candidates[index], from) {
			return false
		}
		result[index] = to
		counts[from]--
		counts[to]++
		return true
	}
	for left := 0; left != len(away); { // one return may make room for another
		left = len(away)
		away = slices.DeleteFunc(away, returns)
	}
	return result
}

// noteUsualOwners adds the commands that make the owners of evenly spread kinds the usual ones.
func (k *kindPlanner) noteUsualOwners(t *commandBatch) {
	state := t.state
	if k.notedState != nil && state.SameKinds(*k.notedState) || state.MinFeatureLevel() < featurelevel.OwnerPlacement {
		return
	}
	for kind := range state.Kinds() {
		if !kind.Type.IsOrdinary() || kind.Partitions == 1 {
			continue
		}
		for _, p := range withNewUsualOwner(state, kind) {
			command := &metadata.PreferLeader{Kind: kind.Name, Id: kind.Id, Partition: p.Partition, NodeId: p.Owner}
			if !k.m.controller.try(t, command) {
				return
			}
		}
	}
	k.notedState = &state
}

// withNewUsualOwner returns the partitions whose owner isn't their usual one, or none if any partition has yet to move.
func withNewUsualOwner(state metadata.State, k *metadata.Kind) (changed []*metadata.KindPartition) {
	for p := range state.KindPartitionsOf(k.Name) {
		if p.Owner == 0 || p.SettledVersion < p.Version {
			return nil
		}
		if p.Owner != p.PreferredLeader {
			changed = append(changed, p)
		}
	}
	if len(changed) == 0 {
		return nil
	}
	for index, leader := range evenOwners(state, k) {
		if state.KindPartition(k.Name, uint32(index)).GetOwner() != leader {
			return nil
		}
	}
	return changed
}
