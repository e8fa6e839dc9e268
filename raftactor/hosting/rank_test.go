package hosting

import (
	"slices"
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/internal/leaderrank"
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
		"its only node must not lead":     {zone: []uint64{2}, unfit: 2, want: 3},
		"no healthy majority":             {zone: []uint64{3}, silent: []uint64{2, 4, 5}},
		"balance within the zone":         {zone: []uint64{1, 3}, want: 3},
		"balance waits for every replica": {zone: []uint64{1, 3}, silent: []uint64{5}},
	} {
		var s situation
		for id := uint64(1); id <= 5; id++ {
			peer := &consensus.Peer{NodeId: id, Replica: 10 * id}
			s.members = append(s.members, member{peer: peer, voter: true, self: id == 1, caughtUp: true, standing: leaderrank.Standing{Outside: !slices.Contains(c.zone, id)}})
			s.wanted = append(s.wanted, consensus.HostedReplica{Peer: peer, CanLead: id != c.unfit, Preferred: id == 3})
		}
		for _, id := range c.silent {
			s.members[id-1].silent = true
		}
		if got, _ := s.nextLeader(); got.GetNodeId() != c.want {
			t.Errorf("%s: node %d, want %d", name, got.GetNodeId(), c.want)
		}
	}
}

func TestWhoTakesOverAtOnce(t *testing.T) {
	type standings = map[uint64]leaderrank.Standing
	slow := leaderrank.Standing{Slowness: leaderrank.Slowness{Delay: time.Second}}
	short, drains := leaderrank.Standing{Unable: true}, leaderrank.Standing{Draining: true}
	for _, c := range []struct {
		name, members, wanted string
		standings             standings
		partition             uint32
		want                  uint64
	}{
		{"a slow leader", "1* 2 3", "1^ 2 3", standings{1: slow}, 0, 2},
		{"its next partition", "1* 2 3", "1^ 2 3", standings{1: slow}, 1, 3},
		{"a node in its zone", "1* 2 3", "1^ 2 3", standings{2: {Zone: "b"}, 1: slow}, 0, 3},
		{"one that lags comes last", "1* 2< 3", "1^ 2 3", standings{1: slow}, 0, 3},
		{"but is better than none", "1* 2< 3-", "1^ 2 3", standings{1: slow}, 0, 2},
		{"the others drain or are down", "1* 2 3", "1^ 2! 3", standings{1: slow, 2: drains, 3: {Absent: true}}, 0, 0},
		{"the others are as slow", "1* 2 3", "1^ 2 3", standings{1: slow, 2: slow, 3: slow}, 0, 0},
		{"a slow node is better than a draining one", "1* 2 3-", "1! 2 3", standings{1: drains, 2: slow}, 0, 2},
		{"and than one without room", "1* 2 3", "1^ 2 3", standings{1: short, 2: short, 3: slow}, 0, 3},
		{"a draining node is better than one without room", "1* 2 3-", "1! 2 3", standings{1: drains, 2: short}, 0, 0},
	} {
		s := situation{members: parseMembers(c.members), wanted: parseWanted(c.wanted), partition: c.partition}
		for i, m := range s.members {
			s.members[i].standing = c.standings[m.id()]
		}
		if got := next(s).transfer.GetNodeId(); got != c.want {
			t.Errorf("%s: node %d, want %d", c.name, got, c.want)
		}
	}
}

func TestASlowLeaderKeepsWhatFailsOnTheOtherNode(t *testing.T) {
	failed, works := &ReplicaProbed{FailedAgoMs: 5000}, &ReplicaProbed{}
	if !wouldHandBack(failed, false, leaderrank.Speed) || wouldHandBack(works, false, leaderrank.Speed) || wouldHandBack(failed, false, leaderrank.Drain) {
		t.Error("want only a handover for speed to a failing node refused")
	}
}
