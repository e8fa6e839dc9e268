//go:build long

package scenarios_test

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
	"github.com/hupe1980/rivven-cluster/testkit"
)

// brokenLink is a cluster of five nodes in which one node is going to lose its link to the leader of
// the metadata.
type brokenLink struct {
	*testkit.World
	leader, lone *testkit.Node
	others       []*testkit.Node // the remaining voters of the metadata
	cut          func()
}

// playBrokenLink runs a script for each role of the lone node, and for each direction of the cut.
func playBrokenLink(t *testing.T, kind ringactor.Kind, script func(*testing.T, brokenLink)) {
	t.Helper()
	for _, role := range []consensus.Role{consensus.RoleFollower, consensus.RoleLearner, consensus.RoleObserver} {
		for _, direction := range []string{"both", "from the leader", "to the leader"} {
			s := testkit.Scenario{Nodes: 5, Kinds: []ringactor.Kind{kind}, Limits: node.Limits{MetadataReplicas: 4}, For: time.Millisecond}
			s.Configure = func(id int, cfg *node.Config) {
				joinThree(id, cfg)
				cfg.Raft.TargetVoters, cfg.Raft.DeadVoterGrace = 3, time.Hour
			}
			t.Run(fmt.Sprintf("%v/%s", role, direction), func(t *testing.T) {
				s.Setup = func(w *testkit.World) {
					script(t, newBrokenLink(w, kind, role, direction))
					w.Net().ClearFaults()
					w.Eventually("all replicas agree", time.Minute, testkit.SameIndexes)
				}
				if err := testkit.Find(s, 1); err != nil {
					t.Fatal(err)
				}
			})
		}
	}
}

func newBrokenLink(w *testkit.World, kind ringactor.Kind, role consensus.Role, direction string) brokenLink {
	formed(w)
	w.RunFor(10 * time.Second)
	w.Await("the kind is placed", time.Minute, placed(kind, w.Nodes()...))
	l := brokenLink{World: w, leader: w.AwaitLeader(10 * time.Second)}
	until(w, "a node has the role", time.Minute, func() error {
		i := slices.IndexFunc(w.Nodes(), func(n *testkit.Node) bool { return roleOf(n) == role })
		if i < 0 {
			return fmt.Errorf("none is %v", role)
		}
		l.lone = w.Nodes()[i]
		return nil
	})
	l.others = w.NodesWithout(l.leader, l.lone)
	l.cut = func() {
		if direction != "to the leader" {
			w.Net().Cut(l.leader.ID(), l.lone.ID())
		}
		if direction != "from the leader" {
			w.Net().Cut(l.lone.ID(), l.leader.ID())
		}
	}
	return l
}

// cutAndWait cuts the link, and waits until its connections have ended.
func (l brokenLink) cutAndWait() {
	l.cut()
	l.RunFor(15 * time.Second)
}

// placeAtLone moves the first partition to the lone node and two nodes that it reaches.
func (l brokenLink) placeAtLone(kind ringactor.Kind) {
	ids := []int{l.lone.ID(), l.others[0].ID(), l.others[1].ID()}
	slices.Sort(ids)
	want(l.World, kind, ids...)
	l.Await("the replicas move", time.Minute, placed(kind, l.lone, l.others[0], l.others[1]))
}

// leadFromLone makes the lone node the leader of a partition.
func (l brokenLink) leadFromLone(kind string, index uint32) {
	until(l.World, "the lone node leads the partition", 20*time.Second, func() error {
		table := l.View().Table()
		group := table.Kind(kind).Group(table.KindPartition(kind, index)).Name()
		answer, _ := l.lone.Ask(actors.RaftName(group), &consensus.GetStatus{}, time.Second)
		if status, _ := answer.(*consensus.Status); status.GetRole() == consensus.RoleLeader {
			return nil
		}
		_, err := consensus.Reply[*consensus.LeadershipTransferred](
			l.lone.Ask(actors.RaftName(group), &consensus.TransferLeadership{ToReplica: l.lone.Replica()}, time.Second))
		return fmt.Errorf("it doesn't: %w", err)
	})
}

// allKeysAnswer adds 1 to some keys, through one node after the other.
func (l brokenLink) allKeysAnswer(kind ringactor.Kind, sum int64) {
	for key := range 10 {
		r := send(l.World, l.Nodes()[key%len(l.Nodes())], kind, strconv.Itoa(key), wrapperspb.Int64(1))
		answered(l.World, r)
		l.Require("each key answers", r.err == nil && r.sum == sum, "key %d is %d, want %d: %v", key, r.sum, sum, r.err)
	}
}

func (l brokenLink) beginSplit(kind string) {
	table := l.View().Table()
	k := table.Kind(kind)
	command := &metadata.BeginSplit{Kind: kind, Id: k.GetId(), Child: k.Child(table.KindPartition(kind, 0)), Reason: "test"}
	_, err := consensus.Reply[*consensus.Proposed](l.leader.Ask(metaActor, consensus.NewPropose(command), 5*time.Second))
	l.Require("the split begins", err == nil, "%v", err)
}

func isSplit(kind string) func(testkit.View) error {
	return func(v testkit.View) error {
		if child := v.Table().KindPartition(kind, 1); child == nil || child.GetFilling() {
			return fmt.Errorf("the child is %v", child)
		}
		return nil
	}
}

// The lone node gets a replica, leads the parent of a split, and then the child.
func TestScenarioSplitBehindABrokenLink(t *testing.T) {
	kind := adder(plus)
	playBrokenLink(t, kind, func(_ *testing.T, l brokenLink) {
		l.allKeysAnswer(kind, 1)
		move(l.World, kind, slices.Sorted(slices.Values([]int{l.others[0].ID(), l.others[1].ID(), l.others[2].ID()}))...)
		l.cutAndWait()
		l.placeAtLone(kind)
		l.leadFromLone(kind.Name, 0)
		l.beginSplit(kind.Name)
		l.Await("the split ends", time.Minute, isSplit(kind.Name))
		l.leadFromLone(kind.Name, 1)
		l.allKeysAnswer(kind, 2)
	})
}

// The lone node starts during the cut, and serves the partition that it has a replica of.
func TestScenarioStartBehindABrokenLink(t *testing.T) {
	kind := adder(plus)
	playBrokenLink(t, kind, func(_ *testing.T, l brokenLink) {
		l.placeAtLone(kind)
		l.cut()
		l.lone.Crash(testkit.KeepPageCache)
		l.PutEventually(0, l.leader, "missed", "yes", 5*time.Second)
		l.lone.Restart()
		l.leadFromLone(kind.Name, 0)
		l.allKeysAnswer(kind, 1)
	})
}

// Only the controller creates topics, and plans moves.
func TestScenarioRequestsBehindABrokenLink(t *testing.T) {
	playBrokenLink(t, adder(plus), func(_ *testing.T, l brokenLink) {
		l.cutAndWait()
		_, err := partition.Reply[*partition.TopicCreated](l.lone.Ask(actors.NameRing, &partition.CreateTopic{Name: "t", Partitions: 1}, 5*time.Second))
		l.Require("the topic is created", err == nil, "%v", err)
		_, err = partition.Reply[*partition.Plan](l.lone.Ask(actors.NameRing, &partition.GetPlan{}, 5*time.Second))
		l.Require("the plan is shown", err == nil, "%v", err)
	})
}

func TestScenarioLeaseBehindABrokenLink(t *testing.T) {
	playBrokenLink(t, adder(plus), func(t *testing.T, l brokenLink) {
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		s := coordinated{World: l.World, t: t, ctx: ctx}
		before := s.lease(l.lone, 30*time.Second)
		l.cutAndWait()
		during := s.lease(l.lone, 3*time.Second)
		l.RunFor(30 * time.Second)
		l.Require("the leases are kept alive", s.exists(before.ID()) && s.exists(during.ID()), "the first exists: %v", s.exists(before.ID()))
	})
}

// A leader of ordinary actors can't serve without a token. The others of its partition reach the
// metadata, so only the status of the leader itself shows that.
func TestScenarioLeaderThatDoesNotServeIsNotHealthy(t *testing.T) {
	playRooms(t, testkit.Scenario{}, nil, func(w *testkit.World, r *rooms, leader *testkit.Node) {
		next := w.NodesWithout(leader)[0]
		next.System().Root.Stop(next.System().NewLocalPID(actors.NameMetadata))
		brokenLink{World: w, lone: next}.leadFromLone(r.kind.Name, 0)
		answer, err := leader.Ask(actors.NameNode, &node.GetDiagnosis{}, time.Minute)
		diagnosis, _ := answer.(*client.Diagnosis)
		named := diagnosis != nil && slices.ContainsFunc(diagnosis.Findings, func(f client.Finding) bool {
			return f.Cause == client.CausePartitionDown && strings.Contains(f.Message, "has no fencing token")
		})
		w.Require("the status names the partition", named, "%+v, %v", answer, err)
		next.Restart()
	})
}
