//go:build long

package scenarios_test

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
	"github.com/hupe1980/rivven-cluster/testkit"
)

// partitionRun is one life of a partition's actor.
type partitionRun struct {
	node    *testkit.Node
	system  *actor.ActorSystem
	token   uint64
	stopped bool
}

func (r *partitionRun) runs() bool {
	return r != nil && !r.stopped && r.node.Up() && r.node.System() == r.system
}

// partitionRuns follows the actors of a kind with one for each partition.
type partitionRuns struct {
	t      *testing.T
	world  *testkit.World
	kind   ringactor.Kind
	latest map[uint32]*partitionRun
	starts int
	// mayOverlap is true while the script has paused a node or cut it off.
	mayOverlap bool
	owners     map[int]*ringactor.Owners // what a subscriber on each node has last heard
}

func (s *partitionRuns) begin(system *actor.ActorSystem, id ringactor.Identity) *partitionRun {
	w, before := s.world, s.latest[id.Partition]
	run := &partitionRun{system: system, token: id.Token}
	for _, n := range w.Nodes() {
		if n.Up() && n.System() == system {
			run.node = n
		}
	}
	w.Require("per partition: an actor knows the kind's size", id.Partitions == s.kind.Partitions, "%+v", id)
	w.Require("per partition: tokens rise", before == nil || id.Token > before.token, "%+v after %+v", id, before)
	w.Require("per partition: planned moves don't overlap", s.mayOverlap || !before.runs(), "%+v starts beside %+v", id, before)
	s.latest[id.Partition] = run
	s.starts++
	return run
}

// run takes a second to end, so a move that doesn't wait for it overlaps.
func (s *partitionRuns) run(ctx context.Context, n ringactor.Node, id ringactor.Identity) error {
	run := s.begin(n.System(), id)
	<-ctx.Done()
	_ = testkit.Sleep(context.WithoutCancel(ctx), time.Second)
	run.stopped = true
	return nil
}

// props makes actors that answer with their partition, and whether they own the key that they are sent.
func (s *partitionRuns) props() *actor.Props {
	return actor.PropsFromProducer(func() actor.Actor {
		var run *partitionRun
		return actor.ReceiveFunc(func(ctx actor.Context) {
			switch m := ctx.Message().(type) {
			case *actor.Started:
				run = s.begin(ctx.ActorSystem(), ringactor.IdentityOf(ctx))
			case *actor.Stopped:
				run.stopped = true
			case *wrapperspb.StringValue:
				s.world.Require("per partition: an actor owns the keys that reach it", ringactor.IdentityOf(ctx).Owns(m.GetValue()), "%v", m)
				ctx.Respond(wrapperspb.UInt32(ringactor.IdentityOf(ctx).Partition))
			}
		})
	})
}

func (s *partitionRuns) allRun(testkit.View) error {
	for p := range s.kind.Partitions {
		if run := s.latest[p]; !run.runs() || run.node.Paused() {
			return fmt.Errorf("partition %d has no actor", p)
		}
	}
	return nil
}

// areEven returns an error unless the nodes' counts differ by at most one, and each node's subscriber knows who runs what.
func (s *partitionRuns) areEven() error {
	if err := s.allRun(s.world.View()); err != nil {
		return err
	}
	counts := map[int]int{}
	for _, n := range s.world.Nodes() {
		counts[n.ID()] = 0
		for p, run := range s.latest {
			if run.node == n {
				counts[n.ID()]++
			}
			if heard := s.owners[n.ID()]; heard == nil || heard.Of(ringactor.PartitionKey(p)) != (ringactor.Owner{NodeID: run.node.NodeID(), Address: run.node.Address(), Token: run.token}) {
				return fmt.Errorf("node %d doesn't know the owners yet", n.ID())
			}
		}
	}
	if all := slices.Collect(maps.Values(counts)); slices.Max(all)-slices.Min(all) > 1 {
		return fmt.Errorf("the nodes run %v", counts)
	}
	return nil
}

// moves calls disturb, waits for an even spread, and returns how many actors have started meanwhile.
func (s *partitionRuns) moves(what string, disturb func()) int {
	before, began := s.starts, s.world.Now()
	disturb()
	for s.world.Failure() == nil && s.areEven() != nil { // too slow a check for every step
		s.world.Require("per partition: the spread is even within 30 s", s.world.Now() < began+30*time.Second, "%s: %v", what, s.areEven())
		s.world.RunFor(100 * time.Millisecond)
	}
	s.t.Logf("even %v %s, with %d starts", s.world.Now()-began, what, s.starts-before)
	return s.starts - before
}

// playPerPartition runs a script on five nodes with the default timeouts, once the actors are spread and their groups quiesced.
// The nodes have another kind too, whose replicas must not count towards the spread.
func playPerPartition(t *testing.T, partitions uint32, asFunction bool, script func(*testkit.World, *partitionRuns)) {
	t.Helper()
	s := &partitionRuns{}
	kind := ringactor.PerPartition("feed", partitions, s.props())
	if asFunction {
		kind = ringactor.PerPartitionFunc("feed", partitions, s.run)
	}
	other := ringactor.Actors("other", actor.PropsFromFunc(func(actor.Context) {}))
	scenario := testkit.Scenario{Nodes: 5, Kinds: []ringactor.Kind{kind, other}, Configure: func(_ int, cfg *node.Config) { cfg.Raft.Profile = "" }}
	scenario.OnStart = func(w *testkit.World, n *testkit.Node) {
		delete(s.owners, n.ID())
		_, err := n.Spawn(actor.PropsFromFunc(func(ctx actor.Context) {
			switch m := ctx.Message().(type) {
			case *actor.Started:
				_, err := ringactor.SubscribeOwners(ctx, kind)
				w.Require("an actor subscribes", err == nil, "%v", err)
			case *ringactor.Owners:
				s.owners[n.ID()] = m
			}
		}), "subscriber")
		w.Require("the subscriber starts", err == nil, "%v", err)
	}
	play(t, scenario, func(w *testkit.World) {
		*s = partitionRuns{t: t, world: w, kind: kind, latest: map[uint32]*partitionRun{}, owners: map[int]*ringactor.Owners{}}
		w.Await("all actors start without a message", 30*time.Second, s.allRun)
		s.moves("after the start", func() {})
		w.RunFor(15 * time.Second)
		script(w, s)
	})
}

func TestScenarioPerPartitionAfterKills(t *testing.T) {
	playPerPartition(t, 12, false, killOneNodeOften)
}

func TestScenarioPerPartitionAfterAJoin(t *testing.T) { playPerPartition(t, 12, false, joinANode) }

func TestScenarioPerPartitionInPauses(t *testing.T) { playPerPartition(t, 12, false, pauseEachNode) }

func TestScenarioLargePerPartitionKind(t *testing.T) {
	t.Run("kills", func(t *testing.T) { playPerPartition(t, 200, false, killOneNodeOften) })
	t.Run("join", func(t *testing.T) { playPerPartition(t, 200, false, joinANode) })
	t.Run("pauses", func(t *testing.T) { playPerPartition(t, 200, false, pauseEachNode) })
}

// The same node is killed again and again, so neither the backoff of transfers nor the guard against crashes may slow this down.
func killOneNodeOften(w *testkit.World, s *partitionRuns) {
	victim, share := w.Node(2), int(s.kind.Partitions+4)/5
	for range 3 {
		before := s.starts
		victim.Crash(testkit.KeepPageCache)
		w.Await("per partition: the actors are back within a second of a kill", time.Second, s.allRun)
		w.RunFor(20 * time.Second)
		s.t.Logf("%d starts after a kill", s.starts-before)
		moved := s.moves("after a return", victim.Restart)
		w.Require("per partition: few actors move", moved <= 2*share, "%d have moved for a share of %d", moved, share)
	}
}

func joinANode(w *testkit.World, s *partitionRuns) {
	s.moves("after a join", func() { w.AddNode().Restart() })
	before := s.starts
	w.RunFor(time.Minute)
	w.Require("per partition: an even spread stays", s.starts == before, "%d actors have started", s.starts-before)
}

func pauseEachNode(w *testkit.World, s *partitionRuns) {
	before := s.starts
	for _, n := range w.Nodes() {
		n.Pause(time.Second)
		w.RunFor(7 * time.Second)
	}
	w.Require("per partition: a pause of a second moves nothing", s.starts == before, "%d actors have started", s.starts-before)
	s.mayOverlap = true
	w.Node(3).Pause(10 * time.Second)
	w.Await("per partition: the actors leave a frozen node", 6*time.Second, s.allRun)
	w.RunUntil(func() bool { return !w.Node(3).Paused() }, 10*time.Second)
	s.moves("after a thaw", func() {})
}

func TestScenarioPerPartitionNeverOverlapsInPlannedMoves(t *testing.T) {
	playPerPartition(t, 12, true, func(w *testkit.World, s *partitionRuns) {
		for _, n := range w.Nodes() {
			n.Leave(20 * time.Second)
			w.RunUntil(func() bool { return !n.Up() }, 20*time.Second)
			n.Restart()
			w.RunFor(3 * time.Second)
		}
		s.moves("after a rolling restart", func() {})
		s.moves("after a join", func() { w.AddNode().Restart() })

		first, group := s.latest[0], w.View().Table().Kind(s.kind.Name).Group(w.View().Table().KindPartition(s.kind.Name, 0)).Name()
		_, err := consensus.Reply[*consensus.LeadershipTransferred](first.node.Ask(actors.RaftName(group), &consensus.TransferLeadership{}, 5*time.Second))
		w.RunFor(2 * time.Second)
		w.Require("an operator moves an actor", err == nil && s.latest[0].node != first.node, "%v, %+v", err, s.latest[0])

		drained := s.latest[1].node
		proposeThrough(w, drained, &metadata.UpdateNode{NodeId: drained.NodeID(), Generation: w.View().Table().Node(drained.NodeID()).GetGeneration(), Drain: new(true)})
		w.RunFor(10 * time.Second)
		for p, run := range s.latest {
			w.Require("a node that drains runs no actor", run.runs() && run.node != drained, "partition %d has %+v", p, run)
		}
	})
}

func TestScenarioPerPartitionGoesOnAfterAFailedMove(t *testing.T) {
	playPerPartition(t, 12, false, func(w *testkit.World, s *partitionRuns) {
		first, p := s.latest[0], w.View().Table().KindPartition(s.kind.Name, 0)
		to := p.Replicas[slices.IndexFunc(p.Replicas, func(r *metadata.KindReplica) bool { return r.NodeId != first.node.NodeID() })]
		w.NodeOf(to.Replica).Crash(testkit.LoseUnsynced)
		group := actors.RaftName(w.View().Table().Kind(s.kind.Name).Group(p).Name())
		_, err := consensus.Reply[*consensus.LeadershipTransferred](first.node.Ask(group, &consensus.TransferLeadership{ToReplica: to.Replica}, 20*time.Second))
		w.Require("the move fails", err != nil && first.stopped, "%v, %+v", err, first)
		w.Await("per partition: the actor starts again after a failed move", 2*time.Second, s.allRun)
	})
}

func TestScenarioPerPartitionIsReachedByKeyAndNumber(t *testing.T) {
	playPerPartition(t, 12, false, func(w *testkit.World, s *partitionRuns) {
		ask := func(n *testkit.Node, key string) (uint32, error) {
			answer, err := ringactor.Request[*wrapperspb.UInt32Value](context.Background(), n, s.kind, key, wrapperspb.String(key))
			return answer.GetValue(), err
		}
		for p := range s.kind.Partitions {
			n, key := w.Node(1+int(p)%5), strings.Repeat("k", 1+int(p))
			got, err := ask(n, ringactor.PartitionKey(p))
			w.Require("a number reaches its partition", got == p && err == nil, "%d for %d: %v", got, p, err)
			got, err = ask(n, key)
			w.Require("a key reaches its owner", err == nil && s.owners[n.ID()].Of(key).Token == s.latest[got].token, "%d for %q: %v", got, key, err)
		}
		_, err := ask(w.Node(1), ringactor.PartitionKey(12))
		w.Require("there is no further partition", errors.Is(err, ringactor.ErrInvalid), "%v", err)
	})
}
