//go:build long

package scenarios_test

import (
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/node/config"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
	"github.com/hupe1980/rivven-cluster/testkit"
	"github.com/hupe1980/rivven-cluster/testkit/internal/stage"
)

// byHand leaves the membership to the test.
func byHand(_ int, cfg *node.Config) { cfg.Raft.TargetVoters = config.AutopilotOff }

func removal(n *testkit.Node) *consensus.Change {
	return &consensus.Change{Kind: consensus.ChangeRemove, Peer: n.Peer()}
}

func promotion(n *testkit.Node) *consensus.Change {
	return &consensus.Change{Kind: consensus.ChangePromote, Peer: n.Peer()}
}

func addition(n *testkit.Node) *consensus.Change {
	return &consensus.Change{Kind: consensus.ChangeAddLearner, Peer: n.Peer()}
}

// joined starts one more node and waits until it is a learner that has caught up.
func joined(w *testkit.World, leader *testkit.Node) *testkit.Node {
	n := w.AddNode()
	n.Restart()
	until(w, "it is a learner", 10*time.Second, func() error {
		if !replicas(leader.Status().GetLearners())[n.Replica()] {
			return errors.New("not yet")
		}
		return nil
	})
	read(w, n, "formed", "yes")
	return n
}

// A learner is no part of any quorum: with it a minority of voters commits nothing and elects nobody, and it never leads itself.
func TestScenarioNonVoterNeitherCountedNorElected(t *testing.T) {
	play(t, testkit.Scenario{}, func(w *testkit.World) {
		leader := formed(w)
		learner := joined(w, leader)
		others := w.NodesWithout(leader)
		others[0].Crash(testkit.KeepPageCache)
		others[1].Crash(testkit.KeepPageCache)
		outcome := w.Client(1).PutNow(leader, "k", "lost")
		w.Require("a learner commits nothing", outcome != testkit.OK, "the write was acknowledged by one voter of three and a learner")
		leader.Crash(testkit.KeepPageCache)
		_, term := w.Leader()
		w.Consistently("a learner elects nobody", 4*time.Second, func(testkit.View) error {
			if n, now := w.Leader(); now != term {
				return fmt.Errorf("node %d leads term %d", n.ID(), now)
			}
			return nil
		})
		others[0].Restart()
		w.Consistently("a voter and a learner elect nobody", 4*time.Second, func(testkit.View) error {
			if n, now := w.Leader(); now != term {
				return fmt.Errorf("node %d leads term %d", n.ID(), now)
			}
			return nil
		})
		w.Require("it is a learner still", learner.Status().GetRole() == consensus.RoleLearner, "it is %v", learner.Status().GetRole())
		others[1].Restart()
		w.PutEventually(2, others[0], "k", "2", 10*time.Second)
	})
}

// A change of the members counts when it is committed, and no sooner: neither one of a new leader that has committed nothing in
// its term, nor one in the log of a leader that was replaced, while its successor makes another (Ongaro's bug of 2015).
func TestScenarioMembershipChangeBeforeFirstCommit(t *testing.T) {
	play(t, testkit.Scenario{}, func(w *testkit.World) {
		leader := formed(w)
		x := joined(w, leader)
		y := joined(w, leader)
		others := w.NodesWithout(leader)

		w.Net().Isolate(leader.ID())
		leader.Request(metaActor, &consensus.ChangeMembership{Changes: []*consensus.Change{promotion(x)}}, time.Second, func(answer any, err error) {
			_, err = consensus.Reply[*consensus.MembershipChanged](answer, err)
			w.Require("a leader without a quorum changes nothing", err != nil, "it says that it did")
		})
		stallOnVictory(w)
		next := w.AwaitLeader(10*time.Second, others[0].ID(), others[1].ID())
		_, err := consensus.Reply[*consensus.MembershipChanged](next.Ask(metaActor, &consensus.ChangeMembership{Changes: []*consensus.Change{promotion(y)}}, 500*time.Millisecond))
		w.Require("no change without a commit", err != nil, "it was acknowledged")
		for _, n := range w.Nodes() {
			in := replicas(n.Status().GetVoters())
			w.Require("no change is in force", len(in) == 3 && !in[x.Replica()] && !in[y.Replica()], "node %d counts %d voters", n.ID(), len(in))
		}
		for _, n := range others {
			n.Disk().Stall(false)
		}
		until(w, "the successor's change is made", 15*time.Second, func() error {
			_, err := next.Ask(metaActor, &consensus.ChangeMembership{Changes: []*consensus.Change{promotion(y)}}, time.Second)
			if in := replicas(next.Status().GetVoters()); !in[y.Replica()] {
				return fmt.Errorf("%d voters: %w", len(in), err)
			}
			return nil
		})
		w.Net().ClearFaults()
		read(w, leader, "formed", "yes")
		until(w, "all have the successor's members", 10*time.Second, func() error {
			for _, n := range w.Nodes() {
				if in := replicas(n.Status().GetVoters()); len(in) != 4 || in[x.Replica()] || !in[y.Replica()] {
					return fmt.Errorf("node %d counts %d voters", n.ID(), len(in))
				}
			}
			return nil
		})
	})
}

// A leader that removes itself counts no longer once that is committed, and what is left elects another; the removed one disturbs
// nobody, and can come back as a learner.
func TestScenarioRemovedLeaderAndReAdded(t *testing.T) {
	play(t, testkit.Scenario{Nodes: 5, Configure: byHand}, func(w *testkit.World) {
		removed := formed(w)
		others := w.NodesWithout(removed)
		change(w, removed, 10*time.Second, removal(removed))
		next := w.AwaitLeader(10*time.Second, others[0].ID(), others[1].ID(), others[2].ID(), others[3].ID())
		w.PutEventually(1, next, "k", "1", 5*time.Second)
		until(w, "it is gone", 5*time.Second, func() error {
			if st := next.Status(); len(st.GetVoters()) != 4 || replicas(st.GetVoters())[removed.Replica()] {
				return fmt.Errorf("voters are %v", st.GetVoters())
			}
			return nil
		})
		calm(w, 5*time.Second)
		removed.Restart()
		calm(w, 5*time.Second)
		w.Require("it does not lead", removed.Status().GetRole() != consensus.RoleLeader, "it does")

		change(w, next, 10*time.Second, addition(removed))
		until(w, "it catches up", 10*time.Second, func() error {
			if a, b := removed.Status().GetApplied(), next.Status().GetApplied(); a < b {
				return fmt.Errorf("applied %d of %d", a, b)
			}
			return nil
		})
		change(w, next, 10*time.Second, promotion(removed))
		lead(w, removed)
		w.PutEventually(1, removed, "k", "2", 5*time.Second)
	})
}

// The last voter loses power when only the other replica has stored that its own demotion or removal is committed, and a later entry.
func TestScenarioFormerVoterHasTheLongestLog(t *testing.T) {
	for _, kind := range []consensus.ChangeKind{consensus.ChangeDemote, consensus.ChangeRemove} {
		t.Run(kind.String(), func(t *testing.T) { outliveFormerVoter(t, kind) })
	}
}

func outliveFormerVoter(t *testing.T, kind consensus.ChangeKind) {
	play(t, testkit.Scenario{Configure: byHand}, func(w *testkit.World) {
		leader := formed(w)
		others := w.NodesWithout(leader)
		change(w, leader, 10*time.Second, &consensus.Change{Kind: consensus.ChangeDemote, Peer: others[1].Peer()})
		w.RunFor(time.Second)

		var release func()
		request := &consensus.ChangeMembership{Changes: []*consensus.Change{{Kind: kind, Peer: others[0].Peer()}}}
		onStep(w, func(to, _ *testkit.Node, m *raftpb.Message) {
			isChange := func(e *raftpb.Entry) bool { return e.GetType() != raftpb.EntryNormal }
			if release == nil && to == others[0] && slices.ContainsFunc(m.GetEntries(), isChange) {
				release = w.Net().Hold(to.ID(), leader.ID())
			}
		})
		leader.Request(metaActor, request, time.Second, func(any, error) {})
		w.Require("the change is sent", w.RunUntil(func() bool { return release != nil }, time.Second), "it isn't")
		w.RunFor(20 * time.Millisecond)
		leader.Disk().Stall(true)
		leader.Request(metaActor, consensus.NewPropose(&metadata.UseTransactions{}), time.Second, func(any, error) {})
		release()
		w.RunFor(200 * time.Millisecond)
		w.Require("the other replica knows of the change", len(others[0].Status().GetVoters()) == 1, "it has %v", others[0].Status())
		leader.Crash(testkit.LoseUnsynced)
		leader.Disk().Stall(false)
		leader.Restart()
		w.PutEventually(1, leader, "k", "1", 20*time.Second)
	})
}

// A leader that dies while the group is in a joint configuration leaves it to its successor to end that: neither half alone may
// decide meanwhile, and nobody has to help.
func TestScenarioLeaderCrashInJointConfiguration(t *testing.T) {
	for at, name := range []string{"when the joint entry is sent", "when it is acknowledged", "when the end is sent"} {
		t.Run(name, func(t *testing.T) { crashInJoint(t, at) })
	}
}

func crashInJoint(t *testing.T, at int) {
	play(t, testkit.Scenario{Nodes: 5, Configure: byHand}, func(w *testkit.World) {
		leader := formed(w)
		others := w.NodesWithout(leader)
		a, b := others[0], others[1]
		entered, died := uint64(0), false
		die := func() {
			died = true
			leader.Crash(testkit.LoseUnsynced)
		}
		onStep(w, func(to, from *testkit.Node, m *raftpb.Message) {
			if died {
				return
			}
			for _, e := range m.GetEntries() {
				if from != leader || m.GetType() != raftpb.MsgApp || e.GetType() != raftpb.EntryConfChangeV2 {
					continue
				}
				if entered == 0 {
					entered = e.GetIndex()
				}
				if at == 0 && to == others[3] || at == 2 && e.GetIndex() > entered {
					die()
					return
				}
			}
			if at == 1 && to == leader && m.GetType() == raftpb.MsgAppResp && !m.GetReject() && entered != 0 && m.GetIndex() >= entered {
				die()
			}
		})
		leader.Request(metaActor, &consensus.ChangeMembership{Changes: []*consensus.Change{removal(a), stage.Demotion(b)}}, time.Second, func(any, error) {})
		w.RunUntil(func() bool { return died }, 5*time.Second)
		w.Require("the leader died in it", died, "it did not")
		next := w.AwaitLeader(10*time.Second, others[2].ID(), others[3].ID(), a.ID(), b.ID())
		w.PutEventually(1, others[2], "k", "1", 10*time.Second)
		until(w, "the joint configuration ends", 10*time.Second, func() error {
			next, _ = w.Leader()
			st := next.Status()
			voters, learners := replicas(st.GetVoters()), replicas(st.GetLearners())
			made := len(voters) == 3 && !voters[a.Replica()] && !voters[b.Replica()] && learners[b.Replica()]
			undone := len(voters) == 5 && len(learners) == 0 && at == 0
			if !made && !undone {
				return fmt.Errorf("%d voters and %d learners", len(voters), len(learners))
			}
			return nil
		})
		leader.Restart()
		read(w, leader, "k", "1")
		if !replicas(others[2].Status().GetVoters())[a.Replica()] {
			change(w, others[2], 10*time.Second, addition(a)) // the checks at the end want everybody
		}
	})
}

// A change that leaves no majority of voters that run would take effect and could never be taken back. It is refused, also right after a crash
// that the leader can't have noticed, in a group in use and in a quiesced one.
func TestScenarioChangeWithoutQuorumIsRefused(t *testing.T) {
	for _, idle := range []time.Duration{0, 3 * time.Second} {
		for _, down := range []time.Duration{5 * time.Millisecond, 150 * time.Millisecond, 2 * time.Second} {
			t.Run(fmt.Sprintf("idle %v, down %v", idle, down), func(t *testing.T) {
				play(t, testkit.Scenario{Configure: byHand}, func(w *testkit.World) {
					leader := formed(w)
					others := w.NodesWithout(leader)
					demote := func() error {
						_, err := consensus.Reply[*consensus.MembershipChanged](leader.Ask(metaActor, &consensus.ChangeMembership{Changes: []*consensus.Change{stage.Demotion(others[1])}}, 5*time.Second))
						return err
					}
					w.RunFor(idle)
					others[0].Crash(testkit.KeepPageCache)
					w.RunFor(down)
					err := demote()
					w.Require("the change is refused", errors.Is(err, consensus.ErrBusy), "%v", err)
					w.PutEventually(1, leader, "k", "1", 5*time.Second)
					others[0].Restart()
					until(w, "it is taken once all run", 10*time.Second, demote)
				})
			})
		}
	}
}
