//go:build long

package hostingtest

import (
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/raftactor"
	"github.com/hupe1980/rivven-cluster/raftactor/hosting"
	"github.com/hupe1980/rivven-cluster/testkit"
)

// The wanted replicas create a group once, survive restarts, and stop with their nodes.
func TestWantedReplicasFoundTheGroup(t *testing.T) {
	play(t, testkit.Scenario{Nodes: 4}, func(w *testkit.World, k *kinds) {
		k.want(group, 1, 2, 3)
		k.settled(group, 10*time.Second)
		must(w, 1, w.Node(1), group, "a", "1")
		if _, runs := hosted(w.Node(4), group); runs {
			w.Fail("only wanted replicas run", "node 4 has one")
		}
		for id := range 3 {
			w.Node(id + 1).Crash(testkit.LoseUnsynced)
		}
		for id := range 3 {
			w.Node(id + 1).Restart()
		}
		must(w, 1, w.Node(2), group, "a", "2")
		w.Node(3).Leave(20 * time.Second)
		w.RunUntil(func() bool { return !w.Node(3).Up() }, 30*time.Second)
		must(w, 1, w.Node(2), group, "a", "3")
	})
}

// gone waits until a node has no replica and no log of a group.
func gone(w *testkit.World, name string, limit time.Duration, nodes ...int) {
	w.Await("replicas that are no longer wanted are gone", limit, func(testkit.View) error {
		for _, id := range nodes {
			n := w.Node(id)
			_, runs := n.System().ProcessRegistry.GetLocal(actors.RaftName(name))
			if s := n.Disk().State(name); runs || s.Snapshot != nil || s.LastIndex > 0 {
				return fmt.Errorf("node %d: runs %v, log ends at %d", id, runs, s.LastIndex)
			}
		}
		return nil
	})
}

// Two of three voters are replaced at once, while clients write.
func TestReplicasMove(t *testing.T) {
	play(t, testkit.Scenario{Nodes: 5}, func(w *testkit.World, k *kinds) {
		k.want(group, 1, 2, 3)
		k.settled(group, 10*time.Second)
		must(w, 1, w.Node(1), group, "a", "1")
		stop := load(w, group, 10, 11, 12, 13)
		k.want(group, 1, 4, 5)
		k.settled(group, 20*time.Second)
		gone(w, group, 10*time.Second, 2, 3)
		must(w, 1, w.Node(4), group, "a", "2")
		k.want(group, 2, 3, 4) // replicas that were removed come back
		k.settled(group, 20*time.Second)
		gone(w, group, 10*time.Second, 1, 5)
		must(w, 1, w.Node(3), group, "a", "3")
		stop()
		w.RunFor(4 * time.Second)
		k.delete(group)
		w.Await("nothing is left of a deleted group", 10*time.Second, func(testkit.View) error {
			for _, n := range w.Nodes() {
				if slices.Contains(n.Disk().Groups(), group) {
					return fmt.Errorf("node %d stores it", n.ID())
				}
			}
			return nil
		})
	})
}

// Replicas that are no longer wanted vote until the new ones have taken over, also after a restart.
func TestUnwantedReplicasVoteUntilTheyAreReplaced(t *testing.T) {
	play(t, testkit.Scenario{Nodes: 5}, func(w *testkit.World, k *kinds) {
		k.want(group, 1, 2, 3)
		k.settled(group, 10*time.Second)
		w.Node(4).Crash(testkit.KeepPageCache)
		w.Node(5).Crash(testkit.KeepPageCache)
		k.want(group, 1, 4, 5)
		w.RunFor(5 * time.Second)
		for _, id := range []int{2, 3} {
			w.Node(id).Crash(testkit.LoseUnsynced)
			w.Node(id).Restart()
		}
		must(w, 1, w.Node(1), group, "a", "1")
		w.RunFor(3 * time.Second)
		g, _ := hosted(w.Node(2), group)
		w.Require("the status says what a replica waits for", !g.Wanted && g.Waits != "", "it says %+v", g)
		w.Node(4).Restart()
		w.Node(5).Restart()
		k.settled(group, 30*time.Second)
		gone(w, group, 10*time.Second, 2, 3)
		must(w, 1, w.Node(5), group, "a", "2")
	})
}

// A node with an empty disk has another replica, which replaces the lost one.
func TestWipedNodeGetsANewReplica(t *testing.T) {
	play(t, testkit.Scenario{Nodes: 3}, func(w *testkit.World, k *kinds) {
		k.want(group, 1, 2, 3)
		k.settled(group, 10*time.Second)
		must(w, 1, w.Node(1), group, "a", "1")
		lost := w.Node(3).Replica()
		w.Node(3).Wipe()
		w.Node(3).Restart()
		w.Await("it belongs to the cluster", 30*time.Second, func(testkit.View) error {
			if n := w.Node(3).Running(); n == nil || n.ClusterID() == "" {
				return errors.New("not yet")
			}
			return nil
		})
		k.want(group, 1, 2, 3)
		k.settled(group, 30*time.Second)
		for _, v := range status(w.Node(1), group).GetVoters() {
			w.Require("the lost replica is removed", v.GetReplica() != lost, "voter %v", v)
		}
		w.Node(1).Crash(testkit.LoseUnsynced)
		must(w, 1, w.Node(3), group, "a", "2")
	})
}

// A replica that was away while all others were replaced follows the new leader.
func TestReplicaThatWasAwayKnowsTheNewMembers(t *testing.T) {
	play(t, testkit.Scenario{Nodes: 5}, func(w *testkit.World, k *kinds) {
		k.want(group, 1, 2, 3)
		k.settled(group, 10*time.Second)
		must(w, 1, w.Node(1), group, "a", "1")
		w.Node(3).Crash(testkit.KeepPageCache)
		k.want(group, 3, 4, 5)
		k.settled(group, 30*time.Second)
		gone(w, group, 10*time.Second, 1, 2)
		w.Node(3).Restart()
		w.RunFor(5 * time.Second)
		w.Node(4).Crash(testkit.KeepPageCache)
		must(w, 1, w.Node(5), group, "a", "2")
	})
}

// A leader that has to go hands over first, so clients don't wait for an election.
func TestLeaderHandsOverBeforeItIsRemoved(t *testing.T) {
	play(t, testkit.Scenario{Nodes: 5}, func(w *testkit.World, k *kinds) {
		k.want(group, 1, 2, 3)
		k.settled(group, 10*time.Second)
		old := leader(w, group, 5*time.Second, 1, 2, 3)
		stays := 1 + old.ID()%3
		c, last, gap, ended := w.Client(7), w.Now(), time.Duration(0), false
		var next func(testkit.Outcome)
		next = func(o testkit.Outcome) {
			if o == testkit.OK {
				gap, last = max(gap, w.Now()-last), w.Now()
			}
			if !ended {
				w.After(time.Millisecond, func() { put(c, w.Node(stays), group, "a", fmt.Sprint(w.Now()), next) })
			}
		}
		next(testkit.OK)
		k.want(group, stays, 4, 5)
		k.settled(group, 20*time.Second)
		ended = true
		w.Require("no election timeout passes", gap < 150*time.Millisecond, "writes waited for %v", gap)
		gone(w, group, 10*time.Second, old.ID())
	})
}

// Leadership goes to a node that serves the group, and back to it after a failure.
func TestLeadershipMovesToANodeThatServes(t *testing.T) {
	play(t, testkit.Scenario{Nodes: 3}, func(w *testkit.World, k *kinds) {
		k.want(group, -1, 2, -3)
		k.settled(group, 10*time.Second)
		leader(w, group, 5*time.Second, 2)
		w.Node(2).Crash(testkit.LoseUnsynced)
		leader(w, group, 5*time.Second, 1, 3)
		w.Node(2).Restart()
		leader(w, group, 10*time.Second, 2)
		w.RunFor(5 * time.Second)
		w.Require("leadership stays there", status(w.Node(2), group).GetRole() == consensus.RoleLeader, "it moved on")
	})
}

// A node that was down when a group was deleted removes its data later.
func TestDeletedGroupIsRemovedFromANodeThatWasDown(t *testing.T) {
	play(t, testkit.Scenario{Nodes: 4}, func(w *testkit.World, k *kinds) {
		k.want(group, 1, 2, 3)
		k.settled(group, 10*time.Second)
		k.want(group, 1, 2, 4)
		k.settled(group, 20*time.Second)
		gone(w, group, 10*time.Second, 3)
		w.Node(2).Crash(testkit.KeepPageCache)
		k.delete(group)
		w.RunFor(time.Second)
		w.Node(2).Restart()
		w.Await("nothing is left", 20*time.Second, func(testkit.View) error {
			for _, n := range w.Nodes() {
				if slices.Contains(n.Disk().Groups(), group) {
					return fmt.Errorf("node %d stores the group", n.ID())
				}
			}
			return nil
		})
	})
}

// The actor starts its replicas again after a failure, from the last list.
func TestReplicasRunAgainAfterAFailure(t *testing.T) {
	play(t, testkit.Scenario{Nodes: 3, AllowPanics: true}, func(w *testkit.World, k *kinds) {
		k.want(group, 1, 2, 3)
		k.settled(group, 10*time.Second)
		for _, n := range w.Nodes() {
			list, failed := k.list(n), false
			locate := list.Locate
			list.Locate = func(name string) (consensus.HostedGroup, bool) {
				if !failed {
					failed = true
					panic("told to fail")
				}
				return locate(name)
			}
			n.System().Root.Send(n.System().NewLocalPID("manager"), &send{list})
		}
		w.RunFor(time.Second)
		must(w, 1, w.Node(1), group, "a", "1")
		k.want(group, 1)
		k.settled(group, 10*time.Second)
		gone(w, group, 10*time.Second, 2, 3)
	})
}

// An acknowledgement of a replica's earlier life arrives after the replica was added again with an empty log. The leader believes it, and must not give the replica a vote
// before it has the log.
func TestReplicaWithoutItsLogGetsNoVote(t *testing.T) {
	play(t, testkit.Scenario{Nodes: 3}, func(w *testkit.World, k *kinds) {
		var late *raftactor.Step
		w.On(testkit.Match{Message: (*raftactor.Step)(nil), Node: 1, Actor: actors.RaftName(group)}, func(e testkit.Event) {
			s := e.Message.(*raftactor.Step)
			if e.From == 3 && slices.ContainsFunc(s.GetMessages(), func(m *raftpb.Message) bool { return m.GetType() == raftpb.MsgAppResp && !m.GetReject() }) {
				late = proto.CloneOf(s)
			}
		})
		k.want(group, 1, -2, -3)
		k.settled(group, 10*time.Second)
		leader(w, group, 5*time.Second, 1)
		must(w, 1, w.Node(2), group, "a", "1")
		w.RunFor(time.Second)
		k.want(group, 1, -2)
		k.settled(group, 10*time.Second)
		gone(w, group, 10*time.Second, 3)

		last := late
		k.want(group, 1, -2, -3)
		for w.Failure() == nil && len(status(w.Node(1), group).GetLearners()) == 0 {
			w.RunFor(100 * time.Microsecond)
		}
		w.Node(1).Deliver(w.Node(3), actors.RaftName(group), last)
		w.RunFor(100 * time.Microsecond)
		for _, m := range status(w.Node(1), group).GetProgress() {
			w.Require("the leader believes it", !m.GetLearner() || m.GetMatch() > 0, "%v", m)
		}
		k.settled(group, 30*time.Second)
		w.Node(2).Crash(testkit.LoseUnsynced)
		must(w, 1, w.Node(3), group, "a", "2")
	})
}

func TestPreferredReplicaLeadsUnlessItsNodeStops(t *testing.T) {
	play(t, testkit.Scenario{Nodes: 3}, func(w *testkit.World, k *kinds) {
		k.want(group, 1, 2, 3)
		k.settled(group, 10*time.Second)
		prefer := func(node int) {
			g := k.groups[group]
			g.wanted = slices.Clone(g.wanted)
			for i := range g.wanted {
				g.wanted[i].Preferred = i+1 == node
			}
			k.announce()
		}
		for _, node := range []int{1, 2, 1, 2} {
			prefer(node)
			leader(w, group, 15*time.Second, node)
		}
		w.Node(3).System().Root.Send(w.Node(3).PID(actors.NameGroups), &hosting.NodeStopping{})
		prefer(3)
		w.RunFor(time.Minute)
		leader(w, group, time.Second, 2)
	})
}
