package hosting

import (
	"slices"

	"github.com/hupe1980/rivven-cluster/actors/consensus"
)

// nextLeader returns the other replica that should lead a group that has settled, or nil. zone lists the nodes
// that can lead in the group's preferred zone, and is empty if there is no preference.
//
// A leader outside of that zone slows every request down. So it doesn't wait until all members are healthy, as it
// would for the sake of balance. A healthy majority is enough, and any healthy replica in the zone will do.
func (s situation) nextLeader(zone []uint64) *consensus.Peer {
	inZone := func(m member) bool { return slices.Contains(zone, m.peer.GetNodeId()) }
	if len(zone) == 0 || slices.ContainsFunc(s.members, func(m member) bool { return m.self && inZone(m) }) {
		return s.preferred()
	}
	var best *consensus.Peer
	healthy := 0
	for _, m := range s.members {
		if m.silent || !m.caughtUp || m.lagging || s.avoid[m.id()] {
			continue
		}
		healthy++
		if wanted, _ := s.want(m.id()); inZone(m) && wanted.CanLead && (best == nil || wanted.Preferred) {
			best = m.peer
		}
	}
	if 2*healthy <= len(s.members) {
		return nil
	}
	return best
}
