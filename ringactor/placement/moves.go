package placement

import (
	"cmp"
	"slices"
)

// moves returns the changes as moves.
func (s *replicaSolver) moves(limit int) []ReplicaMove {
	var byUrgency [leastUrgent + 3][]ReplicaMove
	order := balanceOrder{s: s, topic: -1}
	inFlight, changed := 0, 0
	for i := range s.parts {
		if s.parts[i].changed {
			changed++
		}
	}
	byUrgency[0] = slices.Grow(byUrgency[0], changed) // for the whole result: copying a million moves takes longer than planning them
	for i := range s.sets {
		set := &s.sets[i]
		if set.InFlight {
			inFlight++
		}
		if (s.parts[i].changed || len(set.Wiped) > 0) && !set.Pinned {
			s.movesOf(int32(i), limit == Unlimited, func(m ReplicaMove) {
				urgency := m.Reason.replicaUrgency()
				if urgency == leastUrgent {
					urgency += order.rank(int32(i))
				}
				byUrgency[urgency] = append(byUrgency[urgency], m)
			})
		}
	}
	moves := byUrgency[0]
	for _, later := range byUrgency[1:] {
		moves = append(moves, later...)
	}
	if limit == Unlimited {
		return moves
	}
	room := max(0, limit-inFlight)
	return slices.DeleteFunc(moves, func(m ReplicaMove) bool {
		if m.Reason == Assign || s.isInFlight(&m) {
			return false
		}
		room--
		return room < 0
	})
}

func (s *replicaSolver) isInFlight(m *ReplicaMove) bool {
	i, ok := slices.BinarySearchFunc(s.sets, m, func(set ReplicaSet, m *ReplicaMove) int {
		return cmp.Or(cmp.Compare(set.Name, m.Name), cmp.Compare(set.Index, m.Index))
	})
	return ok && s.sets[i].InFlight
}

// replacement is a replica that moves. From or to is -1 if a replica is only added or removed.
type replacement struct {
	from, to int32
	reason   Reason
}

// movesOf adds the moves of one partition: one for all replicas that are lost, then one for each of the others. Without all, it adds the first one only.
func (s *replicaSolver) movesOf(i int32, all bool, add func(ReplicaMove)) {
	set := &s.sets[i]
	if s.parts[i].had == 0 {
		replicas := make([]uint64, s.parts[i].count)
		for k, n := range s.replicas(i) {
			replicas[k] = s.nodes[n].ID
		}
		slices.Sort(replicas)
		add(ReplicaMove{Name: set.Name, Index: set.Index, Reason: Assign, Replicas: replicas, Added: replicas})
		return
	}
	steps := s.replacements(i)
	replicas := slices.Clone(set.Replicas)
	for len(steps) > 0 {
		if set.InFlight && !steps[0].reason.isLoss() {
			break
		}
		together := 1
		for together < len(steps) && steps[together].reason.isUrgent() {
			together++
		}
		m := ReplicaMove{Name: set.Name, Index: set.Index, Reason: steps[0].reason}
		for _, step := range steps[:together] {
			if step.from >= 0 {
				m.Removed = append(m.Removed, s.nodes[step.from].ID)
			}
			if step.to >= 0 {
				m.Added = append(m.Added, s.nodes[step.to].ID)
			}
		}
		replicas = slices.DeleteFunc(replicas, func(id uint64) bool { return slices.Contains(m.Removed, id) })
		replicas = append(replicas, m.Added...)
		slices.Sort(replicas)
		m.Replicas = slices.Clone(replicas)
		add(m)
		steps = steps[together:]
		if !all {
			break
		}
	}
}

// replacements returns the differences between the original and the present replicas of a partition, the most urgent first. Replicas are replaced in their own rack or zone where possible, so that
// none has too many in between.
func (s *replicaSolver) replacements(i int32) []replacement {
	var steps []replacement
	originals, replicas := s.originals(i), s.replicas(i)
	for _, id := range s.sets[i].Wiped {
		if n, ok := s.index[id]; ok && slices.Contains(originals, n) && slices.Contains(replicas, n) {
			steps = append(steps, replacement{n, n, NewDirectory})
		}
	}
	var from, to []int32
	for _, n := range originals {
		if !slices.Contains(replicas, n) {
			from = append(from, n)
		}
	}
	for _, n := range replicas {
		if !slices.Contains(originals, n) {
			to = append(to, n)
		}
	}
	for _, domain := range [3][]int32{s.rack, s.zone, nil} {
		from = slices.DeleteFunc(from, func(f int32) bool {
			at := slices.IndexFunc(to, func(t int32) bool { return domain == nil || domain[t] == domain[f] })
			if at < 0 {
				return false
			}
			steps = append(steps, replacement{f, to[at], s.reason(i, f, to[at])})
			to = slices.Delete(to, at, at+1)
			return true
		})
	}
	for _, n := range to {
		steps = append(steps, replacement{-1, n, ReplicaMissing})
	}
	slices.SortStableFunc(steps, func(a, b replacement) int { return cmp.Compare(a.reason.replicaUrgency(), b.reason.replicaUrgency()) })
	return steps
}

// reason returns why a replica moves between two nodes.
func (s *replicaSolver) reason(i, from, to int32) Reason {
	n, c := &s.nodes[from], &s.classes[s.parts[i].class]
	switch {
	case n.Status == Lost:
		return NodeDown
	case n.Status == Left:
		return NodeLeft
	case slices.Contains(s.sets[i].Wiped, n.ID):
		return NewDirectory
	case n.Drain && n.Status == Dead && s.sets[i].InFlight: // that move may be waiting for this node
		return NodeDown
	case n.Drain:
		return NodeDrained
	case s.mustLeave(c, from):
		return KindRemoved
	case s.zone[from] != s.zone[to] && s.inZone(s.originals(i), s.zone[from]) > c.limit:
		return ZoneSpread
	case s.rack[from] != s.rack[to] && s.rackExcess(c, s.originals(i), from, from) > 0:
		return RackSpread
	case 2*s.before[to] < s.target[to]:
		return NodeJoined
	}
	return ReplicaBalance
}

// isLoss reports whether the data of a replica is lost.
func (r Reason) isLoss() bool { return r == NodeLeft || r == NodeDown || r == NewDirectory }

// isUrgent reports whether a partition has fewer replicas than it should have. All such changes of a partition are one move.
func (r Reason) isUrgent() bool { return r.isLoss() || r == ReplicaMissing }

// leastUrgent is the highest value of replicaUrgency.
const leastUrgent = 5

// replicaUrgency orders the moves of replicas.
func (r Reason) replicaUrgency() int {
	switch r {
	case Assign:
		return 0
	case NewDirectory, NodeDown, NodeLeft:
		return 1
	case ReplicaMissing:
		return 2
	case KindRemoved, NodeDrained:
		return 3
	case ZoneSpread, RackSpread:
		return 4
	}
	return leastUrgent
}
