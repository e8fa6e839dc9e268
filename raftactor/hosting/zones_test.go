package hosting

import (
	"testing"

	"github.com/hupe1980/rivven-cluster/actors/consensus"
)

func TestNextLeaderInAPreferredZone(t *testing.T) {
	// Node 1 leads five replicas, and node 3 is the preferred leader.
	for name, c := range map[string]struct {
		zone, silent []uint64
		unfit, want  uint64
	}{
		"all are healthy":                 {zone: []uint64{2, 3, 4}, want: 3},
		"another zone is down":            {zone: []uint64{2, 3}, silent: []uint64{4, 5}, want: 3},
		"the preferred leader is down":    {zone: []uint64{2, 3}, silent: []uint64{3}, want: 2},
		"the zone is down":                {zone: []uint64{2, 3}, silent: []uint64{2, 3}},
		"its only node must not lead":     {zone: []uint64{2}, unfit: 2},
		"no healthy majority":             {zone: []uint64{3}, silent: []uint64{2, 4, 5}},
		"balance within the zone":         {zone: []uint64{1, 3}, want: 3},
		"balance waits for every replica": {zone: []uint64{1, 3}, silent: []uint64{5}},
	} {
		var s situation
		for id := uint64(1); id <= 5; id++ {
			peer := &consensus.Peer{NodeId: id, Replica: 10 * id}
			s.members = append(s.members, member{peer: peer, voter: true, self: id == 1, caughtUp: true})
			s.wanted = append(s.wanted, consensus.HostedReplica{Peer: peer, CanLead: id != c.unfit, Preferred: id == 3})
		}
		for _, id := range c.silent {
			s.members[id-1].silent = true
		}
		if got := s.nextLeader(c.zone).GetNodeId(); got != c.want {
			t.Errorf("%s: node %d, want %d", name, got, c.want)
		}
	}
}
