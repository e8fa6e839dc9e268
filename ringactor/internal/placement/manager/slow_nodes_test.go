package manager

import (
	"slices"
	"testing"

	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/actors/membership"
	"github.com/hupe1980/rivven-cluster/internal/status/vitals"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
)

// Node 1 is slow and preferred, and node 2 drains. So everything depends on node 3.
func TestSlowNodeLeadsOnlyIfNoOtherCan(t *testing.T) {
	slow := map[string]string{vitals.TagSlow: "disk"}
	for name, test := range map[string]struct {
		third *membership.Member
		want  uint64
	}{
		"healthy": {&membership.Member{NodeId: 3, State: membership.StateAlive}, 3},
		"dead":    {&membership.Member{NodeId: 3, State: membership.StateDead}, 1},
		"slow":    {&membership.Member{NodeId: 3, State: membership.StateAlive, Tags: slow}, 1},
	} {
		view := membership.View{1: {NodeId: 1, State: membership.StateAlive, Tags: slow}, 2: {NodeId: 2, State: membership.StateAlive}, 3: test.third}
		replicas := []consensus.HostedReplica{
			{Peer: &consensus.Peer{NodeId: 1}, CanLead: true, Preferred: true}, {Peer: &consensus.Peer{NodeId: 2}}, {Peer: &consensus.Peer{NodeId: 3}, CanLead: true},
		}
		slowNodesOf(view).relieve(metadata.State{}, 0, replicas)
		misplaced := slices.ContainsFunc(replicas, func(r consensus.HostedReplica) bool { return r.Preferred != (r.Peer.NodeId == test.want) })
		if misplaced || replicas[0].CanLead != (test.want == 1) {
			t.Errorf("node 3 is %s: %+v, want node %d to lead", name, replicas, test.want)
		}
	}
}
