package topicelections

import (
	"slices"

	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
)

const (
	// maxSwept bounds the partitions that one plan passes over. The plan finishes the topic at which it reaches that limit.
	maxSwept = 256 << 10
	// chosenWeight is for how many partitions one counts that goes on the agenda, because that takes so much longer.
	chosenWeight = 8
)

// sweep is a walk over all partitions that puts some of them on the agenda. A new controller needs one, and so does a
// change of a node, because nothing lists the partitions of a node. In a large cluster it takes several plans.
type sweep struct {
	// It chooses all partitions, those of the topics with a preferred zone, or those that concern the given nodes.
	all, zoned, offline bool
	nodes               []uint64 // sorted
	// after is the name of the last topic that is done, or "" if the sweep has not begun.
	after string
}

// addSweep adds a sweep to the agenda. It joins a sweep that hasn't begun, so there are never more than two.
func (a *agenda) addSweep(s sweep) {
	last := len(a.sweeps) - 1
	if last < 0 || a.sweeps[last].after != "" {
		a.sweeps = append(a.sweeps, s)
		return
	}
	other := a.sweeps[last]
	nodes := slices.Concat(s.nodes, other.nodes)
	slices.Sort(nodes)
	a.sweeps[last] = sweep{all: s.all || other.all, zoned: s.zoned || other.zoned, offline: s.offline || other.offline, nodes: slices.Compact(nodes)}
}

// isSweeping reports whether a sweep has begun and not ended.
func (a *agenda) isSweeping() bool { return len(a.sweeps) > 0 && a.sweeps[0].after != "" }

// sweepOn does the next slice of the oldest sweep. A planner's first sweep also fills its tally.
func (pl *Planner) sweepOn() {
	if len(pl.agenda.sweeps) == 0 {
		return
	}
	s, work := &pl.agenda.sweeps[0], 0
	for t := range pl.State.Topics() {
		if t.Name <= s.after {
			continue
		}
		if work >= pl.sweepLimit {
			return
		}
		s.after = t.Name
		work += chosenWeight*pl.tally.include(t) + pl.sweepTopic(s, t)
	}
	pl.tally.complete = true
	pl.agenda.sweeps = slices.Delete(pl.agenda.sweeps, 0, 1)
}

// sweepTopic returns how much work the topic was.
func (pl *Planner) sweepTopic(s *sweep, t *metadata.Topic) (work int) {
	if pl.agenda.topics[t.Name] == nil {
		return 0
	}
	all := s.all || s.zoned && topicZone(pl.State, t) != ""
	if !all && !s.offline && len(s.nodes) == 0 {
		return 0
	}
	isChanged := func(node uint64) bool {
		_, found := slices.BinarySearch(s.nodes, node)
		return found
	}
	for p := range pl.State.PartitionsOf(t.Name) {
		if work++; all || s.offline && p.Leader == 0 || slices.ContainsFunc(p.Replicas, isChanged) {
			pl.put(p)
			work += chosenWeight - 1
		}
	}
	return work
}
