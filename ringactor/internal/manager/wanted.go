package manager

import (
	"maps"
	"slices"
	"strings"

	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/internal/leaderrank"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/manager/topicelections"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
)

// wantedGroups derives from one state of the metadata which groups should exist, and with which replicas. It is immutable.
type wantedGroups struct {
	state  metadata.State
	index  uint64 // the log index of the state
	node   uint64
	level  uint32 // the feature level of all nodes
	opened *openedReplicas
	// kinds has the kinds that this node can lead, and those that follow their owners. It gives up the leaderships of the
	// others anyway, and it doesn't matter to whom.
	kinds map[string]kindLeaders
}

// kindLeaders says who should lead the partitions of a kind.
type kindLeaders struct {
	moving int // the number of partitions that haven't settled
	// byPartition is the result of preferredLeaders. It is nil while partitions move, because then the leader of a
	// partition doesn't depend on the others.
	byPartition map[uint32]uint64
	// owners takes its place for a kind that follows its owners, also while partitions move.
	owners []uint64
}

func newWantedGroups(state metadata.State, index, node uint64, opened *openedReplicas) wantedGroups {
	w := wantedGroups{state: state, index: index, node: node, opened: opened, kinds: map[string]kindLeaders{}}
	w.level = state.MinFeatureLevel()
	for k := range state.Kinds() {
		if canLead(state.Node(node), k.Name) || followsOwners(k, w.level) {
			moving := 0
			for p := range state.KindPartitionsOf(k.Name) {
				moving += countIfMoving(p)
			}
			w.kinds[k.Name] = w.leadersOf(k, moving)
		}
	}
	return w
}

func (w wantedGroups) leadersOf(k *metadata.Kind, moving int) kindLeaders {
	switch {
	case followsOwners(k, w.level):
		return kindLeaders{moving: moving, owners: evenOwners(w.state, k)}
	case moving > 0:
		return kindLeaders{moving: moving}
	}
	return kindLeaders{byPartition: preferredLeaders(w.state, k)}
}

func countIfMoving(p *metadata.KindPartition) int {
	if p.SettledVersion < p.Version {
		return 1
	}
	return 0
}

// preferredLeader returns the node that preferredLeaders or evenOwners chooses for a partition, or 0.
func (w wantedGroups) preferredLeader(k *metadata.Kind, p *metadata.KindPartition) uint64 {
	leaders := w.kinds[k.Name]
	if leaders.owners != nil {
		// A group that has its replicas waits for the others. Those that are new or are changing need to know now who is to
		// win their first election, or to succeed a leader that loses its replica.
		if leaders.moving > 0 && countIfMoving(p) == 0 {
			return 0
		}
		return leaders.owners[p.Partition]
	}
	if leaders.moving == 0 {
		return leaders.byPartition[p.Partition]
	}
	if k.Home == 0 && p.PreferredLeader == 0 || isSplitting(w.state, p) {
		return 0
	}
	zone := bindingZone(w.state, topicelections.LeaderZone(w.state, leaderrank.Kind(k.Name)), p)
	switch {
	case slices.Contains(nodeIDs(p.Replicas), k.Home) && mayLeadFrom(zone, w.state.Node(k.Home), k.Name):
		return k.Home
	case mayLeadFrom(zone, w.state.Node(p.PreferredLeader), k.Name):
		return p.PreferredLeader
	}
	return 0
}

// movedPartitions returns the partitions of kinds that differ between two states, in the order of kind and number, if
// they differ only in their replicas, versions or preferred leaders. Most commands are of that sort. It returns false
// after any other change, which may concern all groups.
func movedPartitions(before, now metadata.State) (moved []*metadata.KindPartition, sameGroups bool) {
	if now.SameKinds(before) {
		return nil, true
	}
	if !now.SameNodes(before) || !now.SameLeaderZones(before) || !now.SameKindRecords(before) {
		return nil, false
	}
	for old, p := range now.ChangedKindPartitions(before) {
		if old == nil || p == nil || old.GroupId != p.GroupId || old.LowestGroupId != p.LowestGroupId ||
			old.Modulus != p.Modulus || old.Filling != p.Filling || old.Stopped != p.Stopped {
			return nil, false
		}
		moved = append(moved, p)
	}
	return moved, true
}

// next returns the groups of a later state, given the result of movedPartitions. It also returns the partitions whose
// groups have changed: the moved ones, and those that get another leader when the first move of their kind begins or
// the last one ends.
func (w wantedGroups) next(state metadata.State, index uint64, moved []*metadata.KindPartition) (wantedGroups, []*metadata.KindPartition) {
	next, changed := w, slices.Clone(moved)
	next.state, next.index, next.kinds = state, index, maps.Clone(w.kinds)
	for len(moved) > 0 {
		k := state.Kind(moved[0].Kind)
		before, leads := w.kinds[k.Name]
		moving := before.moving
		for ; len(moved) > 0 && moved[0].Kind == k.Name; moved = moved[1:] {
			moving += countIfMoving(moved[0]) - countIfMoving(w.state.KindPartition(k.Name, moved[0].Partition))
		}
		if !leads {
			continue
		}
		next.kinds[k.Name] = next.leadersOf(k, moving)
		if before.moving > 0 && moving > 0 && before.owners == nil {
			continue
		}
		for p := range state.KindPartitionsOf(k.Name) {
			if p == w.state.KindPartition(k.Name, p.Partition) && w.preferredLeader(k, p) != next.preferredLeader(k, p) {
				changed = append(changed, p)
			}
		}
	}
	return next, changed
}

// onThisNode returns the groups with a wanted replica on this node, in the order of their names.
func (w wantedGroups) onThisNode() []consensus.HostedGroup {
	var groups []consensus.HostedGroup
	for p := range w.state.KindPartitions() {
		if isWantedOn(w.state.Node(w.node), p) {
			groups = append(groups, w.hostedGroup(w.state.Kind(p.Kind), p))
		}
	}
	slices.SortFunc(groups, func(a, b consensus.HostedGroup) int { return strings.Compare(a.Group, b.Group) })
	return groups
}

// patched returns the result of onThisNode, given that of an earlier state and the partitions that have changed since.
// It leaves the earlier list as it is, because another actor reads it.
func (w wantedGroups) patched(groups []consensus.HostedGroup, changed []*metadata.KindPartition) []consensus.HostedGroup {
	copied := false
	for _, p := range changed {
		k, wanted := w.state.Kind(p.Kind), isWantedOn(w.state.Node(w.node), p)
		i, listed := slices.BinarySearchFunc(groups, k.Group(p).Name(), func(g consensus.HostedGroup, name string) int { return strings.Compare(g.Group, name) })
		if !copied && (wanted || listed) {
			groups, copied = slices.Clone(groups), true
		}
		switch {
		case wanted && listed:
			groups[i] = w.hostedGroup(k, p)
		case wanted:
			groups = slices.Insert(groups, i, w.hostedGroup(k, p))
		case listed:
			groups = slices.Delete(groups, i, i+1)
		}
	}
	return groups
}
