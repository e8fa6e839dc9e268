package placement

import (
	"cmp"
	"slices"
)

// repair gives an existing partition a live leader and updates its in-sync set.
func (s *solver) repair(i int) {
	p := &s.parts[i]
	if !p.placed {
		return
	}
	if s.gone(p.Leader) {
		s.failover(p)
	} else if n, ok := s.find(p.Leader); ok && p.LeaderRestarted && s.nodes[n].Status == Alive {
		p.ISR = s.isrWithoutGone(p, p.Leader)
		s.recordMove(p, LeaderRestarted)
	} else if slices.ContainsFunc(p.ISR, s.gone) {
		if isr := s.isrWithoutGone(p, p.Leader); len(isr) < len(p.ISR) {
			p.ISR = isr
			s.recordMove(p, ReplicaDead)
		}
	}
	if !p.ImmediateSync || len(p.ISR) == len(p.Replicas) || s.gone(p.Leader) {
		return
	}
	if isr := s.isrWithAlive(p); len(isr) > len(p.ISR) {
		p.ISR = isr
		s.recordMove(p, ReplicaSynced)
	}
}

// failover elects a new leader. Where no replica is electable, the partition keeps its leader, so that it needs no election when the leader returns.
func (s *solver) failover(p *part) {
	reason, leader := LeaderDead, s.elect(p, p.ISR)
	if leader < 0 && p.UncleanElection {
		reason, leader = UncleanElection, s.elect(p, p.Replicas)
	}
	if leader < 0 {
		s.markStuck(p, "leader %d is dead, and no replica in the in-sync set %v is alive", p.Leader, p.ISR)
		return
	}
	s.setLeader(p, leader)
	if reason == UncleanElection {
		p.ISR = []uint64{p.Leader}
	} else {
		p.ISR = s.isrWithoutGone(p, p.Leader)
	}
	s.recordMove(p, reason)
}

// elect returns the live candidate with the lowest number of leaders for its weight, or -1. It prefers nodes below their ceiling of the topic. Draining nodes and nodes with weight 0 are only elected if there is no other candidate.
func (s *solver) elect(p *part, candidates []uint64) int {
	best := -1
	for _, id := range candidates {
		n, ok := s.find(id)
		if !ok || s.nodes[n].Status != Alive {
			continue
		}
		if best < 0 || s.preferLeader(p, n, best) {
			best = n
		}
	}
	return best
}

func (s *solver) preferLeader(p *part, a, b int) bool {
	na, nb := &s.nodes[a], &s.nodes[b]
	if p.favours(na.ID) != p.favours(nb.ID) {
		return p.favours(na.ID)
	}
	if na.eligible() != nb.eligible() {
		return na.eligible()
	}
	if c := trueFirst(s.room(p, a) > 0, s.room(p, b) > 0); c != 0 {
		return c < 0
	}
	if c := s.compareNext(a, b); c != 0 {
		return c < 0
	}
	if c := cmp.Compare(s.topicLeaders(p, a), s.topicLeaders(p, b)); c != 0 {
		return c < 0
	}
	return tieBreaker(p, na.ID) > tieBreaker(p, nb.ID)
}

// isrWithoutGone returns the in-sync set without nodes that are gone. It keeps the leader, and at least MinISR nodes.
func (s *solver) isrWithoutGone(p *part, leader uint64) []uint64 {
	size := len(p.ISR)
	kept := make([]uint64, 0, size)
	for _, id := range p.ISR {
		if id != leader && size > max(p.MinISR, 1) && s.gone(id) {
			size--
			continue
		}
		kept = append(kept, id)
	}
	return kept
}

// isrWithAlive returns the in-sync set with all live replicas, in the order of Replicas.
func (s *solver) isrWithAlive(p *part) []uint64 {
	grown := make([]uint64, 0, len(p.Replicas))
	for _, id := range p.Replicas {
		n, ok := s.find(id)
		if slices.Contains(p.ISR, id) || ok && s.nodes[n].Status == Alive {
			grown = append(grown, id)
		}
	}
	return grown
}
