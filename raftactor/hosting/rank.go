package hosting

import (
	"slices"

	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/internal/leaderrank"
)

// nextLeader returns the other replica that should lead, or nil, and the criterion by which this one has lost.
//
// The weaker the reason, the healthier the group has to be, because a transfer risks its quorum. A leader outside of the
// preferred zone slows every request down, so it waits only for a healthy majority. Balance waits for all members.
func (s situation) nextLeader() (*consensus.Peer, leaderrank.Criterion) {
	to, lost := s.best(s.isHealthy)
	if lost.IsUrgent() {
		return to, lost
	}
	if to, lost := s.best(s.canTakeOver); lost.IsUrgent() { // proposals wait until it has caught up
		return to, lost
	}
	voters, healthy := 0, 0
	for _, m := range s.members {
		if m.voter {
			voters++
		}
		if m.self || s.isHealthy(m) {
			healthy++
		}
	}
	if 2*healthy <= voters || lost == leaderrank.Balance && healthy < len(s.members) {
		return nil, leaderrank.None
	}
	return to, lost
}

func (s situation) canTakeOver(m member) bool {
	return m.voter && m.caughtUp && !m.silent && !s.avoid[m.id()]
}

func (s situation) isHealthy(m member) bool { return s.canTakeOver(m) && !m.lagging }

// best ranks this replica and the eligible ones among those that are wanted and can lead.
func (s situation) best(eligible func(member) bool) (*consensus.Peer, leaderrank.Criterion) {
	var self member
	var candidates []uint64
	for _, m := range s.members {
		wanted, _ := s.want(m.id())
		if m.self {
			self = m
		}
		if m.self || wanted.CanLead && eligible(m) {
			candidates = append(candidates, m.id())
		}
	}
	best, lost := leaderrank.Best(candidates, self.id(), s.standingOf)
	if lost == leaderrank.None {
		return nil, lost
	}
	return s.choose(best, self), lost
}

// successor returns the best of the other wanted replicas, even if none of them can lead. It returns nil if none has caught up.
func (s situation) successor(self member) *consensus.Peer {
	var candidates []uint64
	for _, m := range s.members {
		if _, wanted := s.want(m.id()); wanted && !m.self && s.canTakeOver(m) {
			candidates = append(candidates, m.id())
		}
	}
	if len(candidates) == 0 {
		return nil
	}
	best, _ := leaderrank.Best(candidates, 0, s.standingOf)
	return s.choose(best, self)
}

func (s situation) standingOf(id uint64) leaderrank.Standing {
	m, _ := s.find(id)
	wanted, stays := s.want(id)
	standing := m.standing
	standing.Absent = standing.Absent || !stays || !wanted.CanLead && !standing.Draining
	standing.Preferred = wanted.Preferred
	return standing
}

// choose picks one of equally good replicas. It stays in the leader's zone if it can, and spreads the partitions of a kind.
func (s situation) choose(best []uint64, leader member) *consensus.Peer {
	near := slices.DeleteFunc(slices.Clone(best), func(id uint64) bool { return s.standingOf(id).Zone != leader.standing.Zone })
	if len(near) > 0 {
		best = near
	}
	m, _ := s.find(best[int(s.partition)%len(best)])
	return m.peer
}
