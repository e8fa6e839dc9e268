package raftactor

import (
	"slices"
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/actors/consensus"
)

func removalOf(nodes ...*node) *consensus.ChangeMembership {
	m := &consensus.ChangeMembership{}
	for _, n := range nodes {
		m.Changes = append(m.Changes, &consensus.Change{Kind: consensus.ChangeRemove, Peer: n.peer().Proto()})
	}
	return m
}

// All processes are killed at the moment of the answer. A majority of the new voters is enough to
// go on. Nodes are numbered from the leader, which is 0.
func TestAnsweredChangeSurvivesWithoutTheRemovedVoters(t *testing.T) {
	for name, c := range map[string]struct {
		voters    int
		removed   []int
		restarted []int
	}{
		"one voter stays":           {2, []int{1}, []int{0}},
		"joint, with the leader":    {5, []int{3, 4}, []int{0, 1}},
		"joint, without the leader": {5, []int{3, 4}, []int{1, 2}},
		"without the leader":        {4, []int{3}, []int{1, 2}},
		"the leader removes itself": {2, []int{0}, []int{1}},
	} {
		t.Run(name, func(t *testing.T) {
			w := cluster(t, 81, c.voters)
			w.leader().set("a", "1")
			nodes := append([]*node{w.leader()}, w.followers()...)
			var removed []*node
			for _, i := range c.removed {
				removed = append(removed, nodes[i])
			}
			if _, err := consensus.Reply[*consensus.MembershipChanged](nodes[0].await(removalOf(removed...)), nil); err != nil {
				t.Fatal(err)
			}
			for _, n := range nodes {
				n.crash()
			}
			for _, i := range c.restarted {
				nodes[i].start(nil)
			}
			if got := w.leader().get("a"); got != "1" {
				t.Fatalf("a = %q", got)
			}
		})
	}
}

func TestReportedConfigurationSurvivesARestart(t *testing.T) {
	for _, watched := range []int{0, 1} { // the leader, a follower
		w := cluster(t, 82, 3)
		w.leader().set("a", "1")
		nodes := slices.Concat([]*node{w.leader()}, w.followers())
		n := nodes[watched]
		nodes[0].ask(removalOf(nodes[2]))
		w.until("two voters", time.Second, func() bool { return len(n.status().GetVoters()) == 2 })
		n.crash()
		w.isolate(n)
		n.start(nil)
		w.run(time.Second)
		if voters := n.status().GetVoters(); len(voters) != 2 {
			t.Errorf("replica %d fell back to %v", watched, voters)
		}
	}
}
