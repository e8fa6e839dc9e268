//go:build long

package scenarios_test

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/actors/membership"
	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
	"github.com/hupe1980/rivven-cluster/testkit"
)

const grace = 4 * time.Second

func shortGrace(_ int, cfg *node.Config) { cfg.Partitioning.FailoverGrace = grace }

// topic makes one and waits until all of its partitions have leaders.
func topic(w *testkit.World, name string, partitions uint32) {
	until(w, "the topic is made", 20*time.Second, func() error {
		answer, err := w.Node(1).Ask(actors.NameRing, &partition.CreateTopic{Name: name, Partitions: partitions, ReplicationFactor: 3}, 3*time.Second)
		if _, err = partition.Reply[*partition.TopicCreated](answer, err); err == nil {
			return nil
		}
		for p := range partitions {
			if w.View().Table().Partition(name, p).GetLeader() == 0 {
				return fmt.Errorf("partition %d has no leader: %w", p, err)
			}
		}
		return nil
	})
}

// led returns the leader epochs of the partitions that a node leads.
func led(w *testkit.World, id uint64) map[string]uint64 {
	out := make(map[string]uint64)
	for p := range w.View().Table().Partitions() {
		if p.GetLeader() == id {
			out[fmt.Sprintf("%s/%d", p.GetTopic(), p.GetPartition())] = p.GetLeaderEpoch()
		}
	}
	return out
}

// moved wants every one of those partitions led by another node in a higher epoch.
func moved(from uint64, before map[string]uint64) func(testkit.View) error {
	return func(v testkit.View) error {
		for p := range v.Table().Partitions() {
			name := fmt.Sprintf("%s/%d", p.GetTopic(), p.GetPartition())
			epoch, was := before[name]
			if was && (p.GetLeader() == from || p.GetLeader() == 0 || p.GetLeaderEpoch() <= epoch) {
				return fmt.Errorf("%s is led by node %d in epoch %d", name, p.GetLeader(), p.GetLeaderEpoch())
			}
		}
		return nil
	}
}

func unmoved(before map[string]uint64, by uint64) func(testkit.View) error {
	return func(v testkit.View) error {
		for p := range v.Table().Partitions() {
			if _, was := before[fmt.Sprintf("%s/%d", p.GetTopic(), p.GetPartition())]; was && p.GetLeader() != by {
				return fmt.Errorf("%s/%d moved to node %d", p.GetTopic(), p.GetPartition(), p.GetLeader())
			}
		}
		return nil
	}
}

// The leader dies when a request has taken effect and is not answered yet. Sent again to its successor the request must neither fail for what it did itself
// nor be said to have had no effect.
func TestScenarioTopicRequestsDuringFailover(t *testing.T) {
	play(t, testkit.Scenario{}, func(w *testkit.World) {
		formed(w)
		topic(w, "first", 1) // all nodes are registered
		var victim *testkit.Node
		crash := func(testkit.Event) {
			if victim != nil {
				n := victim
				victim = nil
				n.Crash(testkit.LoseUnsynced)
				w.At(w.Now()+3*time.Second, n.Restart)
			}
		}
		w.On(testkit.Match{Actor: actors.NameRing, Message: (*consensus.Applied)(nil), Where: func(e testkit.Event) bool {
			switch e.Message.(*consensus.Applied).Entry.Command.(type) {
			case *metadata.CreateTopic, *metadata.DeleteTopic:
				return victim != nil && e.Node == victim.ID()
			}
			return false
		}}, crash)
		for i := range 4 {
			name := fmt.Sprintf("t%d", i)
			for _, request := range []proto.Message{&partition.CreateTopic{Name: name, Partitions: 2, ReplicationFactor: 2}, &partition.DeleteTopic{Name: name}} {
				w.Await("all replicas agree", 20*time.Second, testkit.SameIndexes)
				leader := w.AwaitLeader(10 * time.Second)
				via := w.NodesWithout(leader)[i%2]
				victim = leader
				answer, err := via.Ask(actors.NameRing, request, 15*time.Second)
				refusal, _ := answer.(*partition.Failed)
				w.Require("the leader died", victim == nil, "%v was never applied there", request)
				w.Require("the request is known to have taken effect", err == nil && refusal == nil, "%T %s: %v %v", request, name, refusal, err)
			}
		}
	})
}

// A node that was cut off still knows a topic that was deleted meanwhile. It must not report that deletion as the result of a request that came later.
func TestScenarioDeletionOfDeletedTopic(t *testing.T) {
	play(t, testkit.Scenario{}, func(w *testkit.World) {
		formed(w)
		topic(w, "first", 1)
		w.Await("all replicas agree", 20*time.Second, testkit.SameIndexes)
		leader := w.AwaitLeader(10 * time.Second)
		via := w.NodesWithout(leader)[0]
		w.Net().Isolate(via.ID())
		_, err := partition.Reply[*partition.TopicDeleted](leader.Ask(actors.NameRing, &partition.DeleteTopic{Name: "first"}, 15*time.Second))
		w.Require("the topic is deleted", err == nil, "%v", err)
		var answer any
		via.Request(actors.NameRing, &partition.DeleteTopic{Name: "first"}, 15*time.Second, func(a any, _ error) { answer = a })
		w.RunFor(100 * time.Millisecond)
		leader.Crash(testkit.KeepPageCache) // the outcome of the first attempt is unknown
		w.Net().ClearFaults()
		w.Await("the second request is answered", 20*time.Second, func(testkit.View) error {
			if answer == nil {
				return errors.New("no answer")
			}
			return nil
		})
		_, again := answer.(*partition.TopicDeleted)
		w.Require("a topic is deleted once", !again, "node %d reports a second deletion", via.ID())
	})
}

// The largest topic there may be is made and deleted in commands that each take a replica little time: the leader keeps its quorum, and readers see
// all partitions or none.
func TestScenarioLargestTopic(t *testing.T) {
	play(t, testkit.Scenario{}, func(w *testkit.World) {
		formed(w)
		topic(w, "first", 1) // all nodes are registered
		leader, term := w.Leader()
		w.On(testkit.Match{Actor: actors.NameRing, Message: (*consensus.Applied)(nil), Node: leader.ID()}, func(e testkit.Event) {
			command := e.Message.(*consensus.Applied).Entry.Command
			size := proto.Size(command)
			w.Require("commands are small", size <= 256<<10, "%T has %d bytes", command, size)
			seen := 0
			for range w.View().Table().PartitionsOf("big") {
				seen++
			}
			w.Require("readers see all or nothing", seen == 0 || seen == metadata.MaxPartitions, "%d partitions", seen)
		})
		via := w.NodesWithout(leader)[0]
		for range 2 {
			created, err := partition.Reply[*partition.TopicCreated](via.Ask(actors.NameRing, &partition.CreateTopic{Name: "big", Partitions: metadata.MaxPartitions, ReplicationFactor: 3}, 15*time.Second))
			w.Require("the topic is made", err == nil, "%v", err)
			w.Await("all replicas agree", 5*time.Second, testkit.SameIndexes)
			w.RunFor(time.Millisecond) // until the manager has the replica's event
			described, err := partition.Reply[*partition.Topic](via.Ask(actors.NameRing, &partition.DescribeTopic{Name: "big"}, time.Second))
			w.Require("it is whole", err == nil && len(described.GetPartitions()) == metadata.MaxPartitions && string(described.GetId()) == string(created.GetTopic().GetId()),
				"%d partitions, %v", len(described.GetPartitions()), err)
			_, err = partition.Reply[*partition.TopicDeleted](via.Ask(actors.NameRing, &partition.DeleteTopic{Name: "big"}, 15*time.Second))
			w.Require("the topic is deleted", err == nil, "%v", err)
		}
		now, last := w.Leader()
		w.Require("the leader keeps its quorum", now == leader && last == term, "node %d leads term %d, before node %d led term %d", now.ID(), last, leader.ID(), term)
	})
}

// A node that leads partitions dies: they stay its own for the grace period, and then belong to others in higher epochs.
func TestScenarioPartitionLeaderDies(t *testing.T) {
	play(t, testkit.Scenario{Nodes: 5, Configure: shortGrace}, func(w *testkit.World) {
		formed(w)
		together(w, 10*time.Second)
		topic(w, "orders", 12)
		for _, victim := range []*testkit.Node{w.Node(5), w.Node(2)} {
			before := led(w, victim.NodeID())
			w.Require("it leads some", len(before) > 0, "none")
			victim.Crash(testkit.KeepPageCache)
			var noticed time.Duration
			w.On(testkit.Match{Kind: "declared dead", Node: victim.ID()}, func(testkit.Event) {
				if noticed == 0 {
					noticed = w.Now()
				}
			})
			w.RunUntil(func() bool { return noticed > 0 }, 20*time.Second)
			w.Require("its death is noticed", noticed > 0, "it is not")
			w.Consistently("nothing moves within the grace period", noticed+grace-time.Second-w.Now(), unmoved(before, victim.NodeID()))
			w.Await("all of it moves after that", 10*time.Second, moved(victim.NodeID(), before))
			victim.Restart()
			together(w, 20*time.Second)
			w.RunFor(5 * time.Second) // leaders are evened out
		}
	})
}

// A node that is back within the grace period keeps its partitions, in higher epochs, for its former life may still be writing.
func TestScenarioPartitionLeaderRestarts(t *testing.T) {
	play(t, testkit.Scenario{Configure: shortGrace}, func(w *testkit.World) {
		formed(w)
		together(w, 10*time.Second)
		topic(w, "orders", 9)
		n := w.Node(3)
		before := led(w, n.NodeID())
		w.Require("it leads some", len(before) > 0, "none")
		n.Restart()
		w.Await("it leads on in higher epochs", 20*time.Second, func(v testkit.View) error {
			now := led(w, n.NodeID())
			for name, epoch := range before {
				if now[name] <= epoch {
					return fmt.Errorf("%s: epoch %d, it was %d", name, now[name], epoch)
				}
			}
			return nil
		})
	})
}

// A death that is reported while the metadata has no leader must not be forgotten: the next leader acts on it.
func TestScenarioFailureReportedWithoutRaftLeader(t *testing.T) {
	play(t, testkit.Scenario{Nodes: 5, Configure: shortGrace}, func(w *testkit.World) {
		leader := formed(w)
		together(w, 10*time.Second)
		topic(w, "orders", 12)
		others := w.NodesWithout(leader)
		dead := others[0]
		before := led(w, dead.NodeID())
		w.Require("it leads some", len(before) > 0, "none")
		w.Net().Partition([]int{others[1].ID(), others[2].ID()}, []int{others[3].ID(), leader.ID()}, []int{dead.ID()})
		dead.Crash(testkit.KeepPageCache)
		w.Await("everybody knows of the death", 40*time.Second, seenAs(dead, membership.StateDead))
		w.RunFor(2 * grace)
		w.Require("nobody could act on it", unmoved(before, dead.NodeID())(w.View()) == nil, "partitions moved without a quorum")
		w.Net().ClearFaults()
		w.AwaitLeader(10*time.Second, leader.ID(), others[1].ID(), others[2].ID(), others[3].ID())
		w.Await("the next leader moves its partitions", 20*time.Second, moved(dead.NodeID(), before))
	})
}

// The controller itself dies, with partitions of its own: its successor counts the grace period from the death, not from its election.
func TestScenarioControllerDies(t *testing.T) {
	play(t, testkit.Scenario{Nodes: 5, Configure: shortGrace}, func(w *testkit.World) {
		controller := formed(w)
		together(w, 10*time.Second)
		topic(w, "orders", 12)
		before := led(w, controller.NodeID())
		w.Require("it leads some", len(before) > 0, "none")
		controller.Crash(testkit.KeepPageCache)
		w.Await("everybody knows of the death", 15*time.Second, seenAs(controller, membership.StateDead))
		next, _ := w.Leader()
		w.RunFor(grace / 2)
		next.Crash(testkit.KeepPageCache)
		w.AwaitLeader(10*time.Second, others(w, controller, next)...)
		w.Await("its successor's successor moves its partitions", grace/2+3*time.Second, moved(controller.NodeID(), before))
	})
}

func others(w *testkit.World, but ...*testkit.Node) []int {
	var out []int
	for _, n := range w.NodesWithout(but...) {
		out = append(out, n.ID())
	}
	return out
}

// A leader that was deposed while it stood still has old metadata: it must not say of a topic that it does not exist, or that it does.
func TestScenarioTopicsOfADeposedLeader(t *testing.T) {
	play(t, testkit.Scenario{}, func(w *testkit.World) {
		old := formed(w)
		others := w.NodesWithout(old)
		refusal := func(answer any, err error) error {
			if f, refused := answer.(*partition.Failed); refused {
				return f.AsError()
			}
			return err
		}
		change := func(n *testkit.Node, request any) {
			until(w, "the topic is changed", 20*time.Second, func() error { return refusal(n.Ask(actors.NameRing, request, 5*time.Second)) })
		}
		change(old, &partition.CreateTopic{Name: "old", Partitions: 1, ReplicationFactor: 1})
		old.Pause(3 * time.Second)
		next := w.AwaitLeader(5*time.Second, others[0].ID(), others[1].ID())
		change(next, &partition.CreateTopic{Name: "new", Partitions: 1, ReplicationFactor: 1})
		change(next, &partition.DeleteTopic{Name: "old"})
		answers := 0
		ask := func(request any, wrong error) {
			old.Request(actors.NameRing, request, 20*time.Second, func(answer any, err error) {
				answers++
				err = refusal(answer, err)
				w.Require("a deposed leader does not answer from old metadata", !errors.Is(err, wrong), "%T: %v", request, err)
			})
		}
		ask(&partition.DeleteTopic{Name: "new"}, partition.ErrNotFound)
		ask(&partition.CreateTopic{Name: "old", Partitions: 1, ReplicationFactor: 1}, partition.ErrAlreadyExists)
		w.RunUntil(func() bool { return answers == 2 }, 30*time.Second)
		w.Require("both are answered", answers == 2, "%d", answers)
	})
}
