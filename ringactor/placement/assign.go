package placement

import (
	"cmp"
	"slices"
)

// assignNew assigns replicas to new partitions, and spreads their leaders. The other partitions keep their replicas: [PlanReplicas] moves them.
func (s *solver) assignNew() error {
	if !slices.ContainsFunc(s.parts, func(p part) bool { return !p.placed }) {
		return nil
	}
	sets, assigned := s.replicaSets()
	if len(assigned) == 0 {
		return nil
	}
	moves, err := PlanReplicas(sets, s.nodes, 0)
	if err != nil {
		return err
	}
	for k, i := range assigned {
		s.place(&s.parts[i], moves[k].Replicas)
	}
	s.finishAssigning(assigned)
	return nil
}

// replicaSets returns the partitions that have replicas or can get them, and the indexes in parts of the latter. It marks the others as stuck.
func (s *solver) replicaSets() (sets []ReplicaSet, assigned []int) {
	eligible := 0
	for i := range s.nodes {
		if s.nodes[i].eligible() {
			eligible++
		}
	}
	sets, assigned = make([]ReplicaSet, 0, len(s.parts)), make([]int, 0, len(s.parts))
	for i := range s.parts {
		p := &s.parts[i]
		set := ReplicaSet{Name: p.Topic, Index: p.Index, Factor: max(1, len(p.Replicas)), Replicas: p.Replicas}
		if !p.placed {
			if p.ReplicationFactor > eligible {
				s.markStuck(p, "replication factor %d needs that many nodes that are alive and not draining, there are %d", p.ReplicationFactor, eligible)
				continue
			}
			set.Factor = p.ReplicationFactor
			assigned = append(assigned, i)
		}
		sets = append(sets, set)
	}
	return sets, assigned
}

// finishAssigning spreads the leaders of the partitions that were just placed, and records their moves.
func (s *solver) finishAssigning(assigned []int) {
	s.spreadLeaders(func(p *part) bool { return !p.placed })
	s.moves = slices.Grow(s.moves, len(assigned))
	for _, i := range assigned {
		sortLeaderFirst(&s.parts[i])
		s.recordMove(&s.parts[i], Assign)
	}
}

func (s *solver) place(p *part, replicas []uint64) {
	p.Replicas, p.ISR = slices.Clone(replicas), slices.Clone(replicas)
	s.setLeader(p, s.elect(p, p.ISR))
}

func sortLeaderFirst(p *part) {
	for _, list := range [2][]uint64{p.Replicas, p.ISR} {
		slices.SortFunc(list, func(a, b uint64) int {
			if (a == p.Leader) != (b == p.Leader) {
				if a == p.Leader {
					return -1
				}
				return 1
			}
			return cmp.Compare(a, b)
		})
	}
}
