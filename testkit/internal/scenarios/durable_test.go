//go:build long

package scenarios_test

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/raftactor"
	"github.com/hupe1980/rivven-cluster/raftactor/snapshots"
	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/durable"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
	"github.com/hupe1980/rivven-cluster/testkit"
)

// adder is a durable kind with one partition. An Int64Value is added to the key's sum by a function, and the answer is the new sum.
func adder(add func(sum, n int64) int64) ringactor.Kind {
	return ringactor.Durable("adder", func(_ *ringactor.Turn, sum *wrapperspb.Int64Value, message proto.Message) (proto.Message, error) {
		n, ok := message.(*wrapperspb.Int64Value)
		if !ok {
			return nil, ringactor.Unhandled(message)
		}
		sum.Value = add(sum.Value, n.Value)
		return sum, nil
	}, ringactor.Partitions(1))
}

func plus(sum, n int64) int64 { return sum + n }

// reply is the answer to a request, or will be.
type reply struct {
	done bool
	sum  int64
	err  error
}

// send sends a message to a key of a kind, from an actor on a node.
func send(w *testkit.World, from *testkit.Node, kind ringactor.Kind, key string, message proto.Message) *reply {
	r := &reply{}
	_, err := from.Spawn(actor.PropsFromFunc(func(ctx actor.Context) {
		if _, started := ctx.Message().(*actor.Started); !started {
			return
		}
		actors.Ask(ctx, kind.PID(key), message, time.Minute, func(res any, err error) {
			sum, err := partition.Reply[*wrapperspb.Int64Value](res, err)
			*r = reply{done: true, sum: sum.GetValue(), err: err}
			ctx.Stop(ctx.Self())
		})
	}), "sender"+from.System().ProcessRegistry.NextId())
	w.Require("the sender starts", err == nil, "%v", err)
	return r
}

// answered waits for the answers to all requests.
func answered(w *testkit.World, replies ...*reply) {
	done := 0
	w.Await("all requests are answered", time.Minute, func(testkit.View) error {
		for done < len(replies) && replies[done].done {
			done++
		}
		if done < len(replies) {
			return fmt.Errorf("request %d of %d is not", done, len(replies))
		}
		return nil
	})
}

// addTo adds to the sum of a key and requires the new one.
func addTo(w *testkit.World, from *testkit.Node, kind ringactor.Kind, key string, n, want int64) {
	r := &reply{err: partition.ErrUnavailable}
	for end := w.Now() + time.Minute; errors.Is(r.err, partition.ErrUnavailable) && w.Now() < end && w.Failure() == nil; { // it had no effect
		w.RunFor(10 * time.Millisecond)
		r = send(w, from, kind, key, wrapperspb.Int64(n))
		answered(w, r)
	}
	w.Require("the sum is right", r.err == nil && r.sum == want, "%s is %d after %d was added, want %d: %v", key, r.sum, n, want, r.err)
}

// want makes the metadata want the replicas of the only partition of a kind on these nodes.
func want(w *testkit.World, kind ringactor.Kind, nodes ...int) {
	until(w, "other replicas are wanted", 20*time.Second, func() error {
		table := w.View().Table()
		p := table.KindPartition(kind.Name, 0)
		command := &metadata.MoveKindPartition{Kind: kind.Name, Id: table.Kind(kind.Name).GetId(), Version: p.GetVersion(), Reason: "test"}
		for _, id := range nodes {
			command.Replicas = append(command.Replicas, &metadata.KindReplica{NodeId: w.Node(id).NodeID(), Replica: w.Node(id).Replica()})
		}
		leader, _ := w.Leader()
		_, err := consensus.Reply[*consensus.Proposed](cmp.Or(leader, w.Node(1)).Ask(metaActor, consensus.NewPropose(command), time.Second))
		return err
	})
}

// move waits until only these nodes have a replica.
func move(w *testkit.World, kind ringactor.Kind, nodes ...int) {
	want(w, kind, nodes...)
	w.Await("the replicas move", time.Minute, testkit.Placed)
}

// All nodes start again with a handler that does something else. The results of the old one are replicated, so the replicas agree, and the sum continues from there.
func TestScenarioRestartWithAChangedHandler(t *testing.T) {
	factor := int64(1)
	kind := adder(func(sum, n int64) int64 { return sum + factor*n })
	play(t, testkit.Scenario{Kinds: []ringactor.Kind{kind}}, func(w *testkit.World) {
		factor = 1
		formed(w)
		for i := range int64(5) {
			addTo(w, w.Node(1), kind, "a", 1, i+1)
		}
		for _, n := range w.Nodes() {
			n.Crash(testkit.LoseUnsynced)
		}
		factor = 10
		for _, n := range w.Nodes() {
			n.Restart()
		}
		w.AwaitLeader(20 * time.Second)
		for i := range int64(5) {
			addTo(w, w.Node(1+int(i)%3), kind, "a", 1, 5+10*(i+1))
		}
	})
}

// Nodes are upgraded one after the other to a program with a new message and a new kind. Old messages work all the time. The new message is refused without an effect while the leader
// doesn't know it.
func TestScenarioUpgradeWithANewMessage(t *testing.T) {
	old := adder(plus)
	double := ringactor.Durable(old.Name, func(_ *ringactor.Turn, sum *wrapperspb.Int64Value, message proto.Message) (proto.Message, error) {
		switch m := message.(type) {
		case *wrapperspb.Int64Value:
			sum.Value += m.Value
		case *wrapperspb.BoolValue:
			sum.Value *= 2
		}
		return sum, nil
	}, ringactor.Partitions(1))
	added := ringactor.Durable("new", func(_ *ringactor.Turn, sum *wrapperspb.Int64Value, _ proto.Message) (proto.Message, error) {
		sum.Value++
		return sum, nil
	}, ringactor.Partitions(1))
	upgraded := map[int]bool{}
	play(t, testkit.Scenario{KindsOf: func(id int) []ringactor.Kind {
		if upgraded[id] {
			return []ringactor.Kind{double, added}
		}
		return []ringactor.Kind{old}
	}}, func(w *testkit.World) {
		defer clear(upgraded) // for the next seed
		formed(w)
		sum := int64(0)
		try := func() {
			sum++
			addTo(w, w.Node(2), old, "a", 1, sum)
			r := send(w, w.Node(3), old, "a", wrapperspb.Bool(true))
			answered(w, r)
			if r.err == nil {
				sum *= 2
			}
			var refusal *partition.Error
			w.Require("a new message is handled or refused", r.err == nil && r.sum == sum || errors.As(r.err, &refusal) && refusal.Code == partition.CodeInvalid, "%+v", r)
			addTo(w, w.Node(1), old, "a", 0, sum)
		}
		try()
		w.Require("the old program refuses the new message", sum == 1, "the sum is %d", sum)
		for _, n := range w.Nodes() {
			upgraded[n.ID()] = true
			n.Restart()
			try()
		}
		before := sum
		try()
		w.Require("all nodes know the new message", sum == 2*(before+1), "the sum went from %d to %d", before, sum)
		r := send(w, w.Node(1), added, "b", wrapperspb.Int64(0))
		answered(w, r)
		w.Require("the new kind works", r.err == nil && r.sum == 1, "%+v", r)
	})
}

// A node loses its disk after it has voted for an entry. Together with a replica that missed the entry it must not form a majority: the entry was acknowledged.
func TestScenarioWipedReplicaOfAKeyDoesNotVote(t *testing.T) {
	kind := adder(plus)
	play(t, testkit.Scenario{Nodes: 6, Kinds: []ringactor.Kind{kind}}, func(w *testkit.World) {
		formed(w)
		w.Await("the kind is placed", 30*time.Second, placed(kind, w.Nodes()...))
		addTo(w, w.Node(1), kind, "a", 1, 1)
		leader := leaderOf(w, kind.Name, 0)
		var followers []*testkit.Node
		for _, r := range w.View().Table().KindPartition(kind.Name, 0).GetReplicas() {
			if n := w.NodeOf(r.GetReplica()); n != leader {
				followers = append(followers, n)
			}
		}
		voted, behind := followers[0], followers[1]
		caller := w.NodesWithout(leader, voted, behind)[0]
		behind.Crash(testkit.KeepPageCache)
		addTo(w, caller, kind, "a", 1, 2)
		leader.Crash(testkit.KeepPageCache)
		voted.Wipe()
		voted.Restart()
		behind.Restart()
		r := send(w, caller, kind, "a", wrapperspb.Int64(0))
		w.RunFor(20 * time.Second)
		w.Require("nobody answers without the acknowledged entry", r.done && r.err != nil, "%+v", r)
		leader.Restart()
		until(w, "the partition answers again", time.Minute, func() error {
			r = send(w, caller, kind, "a", wrapperspb.Int64(0))
			answered(w, r)
			return r.err
		})
		w.Require("the entry is there", r.sum == 2, "the sum is %d", r.sum)
		w.Await("the lost replica is replaced", time.Minute, testkit.Placed)
		addTo(w, caller, kind, "a", 1, 3)
	})
}

// Two of three replicas are replaced at once, and one of the removed comes back, while requests are answered.
func TestScenarioReplicasOfAKeyAreReplacedAndComeBack(t *testing.T) {
	kind := adder(plus)
	play(t, testkit.Scenario{Nodes: 5, Kinds: []ringactor.Kind{kind}}, func(w *testkit.World) {
		formed(w)
		w.Await("the kind is placed", 30*time.Second, placed(kind, w.Nodes()...))
		move(w, kind, 1, 2, 3)
		var replies []*reply
		ended := false
		var next func()
		next = func() {
			if !ended {
				replies = append(replies, send(w, w.Node(1+len(replies)%5), kind, "a", wrapperspb.Int64(1)))
				w.After(20*time.Millisecond, next)
			}
		}
		next()
		move(w, kind, 1, 4, 5)
		move(w, kind, 2, 3, 4)
		move(w, kind, 1, 2, 5)
		ended = true
		answered(w, replies...)
		for i, r := range replies {
			w.Require("no request fails", r.err == nil, "request %d: %v", i, r.err)
		}
		addTo(w, w.Node(3), kind, "a", 0, int64(len(replies)))
	})
}

// A request expires while later ones of the same router are in flight. These are answered once the partition has a majority again, and the expired one took effect once or never.
func TestScenarioExpiredRequestBeforeLaterOnes(t *testing.T) {
	kind := adder(plus)
	play(t, testkit.Scenario{Nodes: 5, Kinds: []ringactor.Kind{kind}}, func(w *testkit.World) {
		formed(w)
		w.Await("the kind is placed", 30*time.Second, placed(kind, w.Nodes()...))
		addTo(w, w.Node(1), kind, "a", 1, 1)
		leader := leaderOf(w, kind.Name, 0)
		var followers []*testkit.Node
		for _, r := range w.View().Table().KindPartition(kind.Name, 0).GetReplicas() {
			if n := w.NodeOf(r.GetReplica()); n != leader {
				followers = append(followers, n)
			}
		}
		caller := w.NodesWithout(append(followers, leader)...)[0]
		for _, n := range followers {
			n.Crash(testkit.KeepPageCache)
		}
		expired := send(w, caller, kind, "a", wrapperspb.Int64(100))
		w.RunFor(7 * time.Second)
		var later []*reply
		for range 5 {
			later = append(later, send(w, caller, kind, "a", wrapperspb.Int64(1)))
		}
		w.Await("the first request expires", 10*time.Second, func(testkit.View) error {
			if !expired.done {
				return errors.New("not yet")
			}
			return nil
		})
		w.Require("its outcome is unknown", errors.Is(expired.err, partition.ErrUnknownOutcome), "%v", expired.err)
		for _, n := range followers {
			n.Restart()
		}
		answered(w, later...)
		slices.SortFunc(later, func(a, b *reply) int { return cmp.Compare(a.sum, b.sum) })
		base := later[0].sum - 1
		w.Require("it takes effect once or never", base == 1 || base == 101, "the sum was %d", base)
		for i, r := range later {
			w.Require("each later request counts once", r.err == nil && r.sum == base+int64(i)+1, "request %d: %+v", i, r)
		}
		w.RunFor(5 * time.Second)
		addTo(w, caller, kind, "a", 0, base+5)
	})
}

// A node starts again, and its router numbers its requests from 1 again. Requests of the earlier process that arrive late have no effect.
func TestScenarioRouterRestarts(t *testing.T) {
	kind := adder(plus)
	play(t, testkit.Scenario{Nodes: 4, Kinds: []ringactor.Kind{kind}}, func(w *testkit.World) {
		formed(w)
		w.Await("the kind is placed", 30*time.Second, placed(kind, w.Nodes()...))
		leader := leaderOf(w, kind.Name, 0)
		caller := w.NodesWithout(leader)[0]
		var late []*durable.Requests
		server := ""
		w.On(testkit.Match{Message: (*durable.Requests)(nil), Node: leader.ID()}, func(e testkit.Event) {
			if m := e.Message.(*durable.Requests); e.From == caller.ID() && len(m.GetRequests()) > 0 {
				late, server = append(late, proto.CloneOf(m)), e.Actor
			}
		})
		for i := range int64(3) {
			addTo(w, caller, kind, "a", 1, i+1)
		}
		repeated := slices.Clone(late)
		w.Require("requests reach the leader", len(repeated) > 0, "none of node %d at node %d", caller.ID(), leader.ID())
		repeat := func() {
			for _, m := range repeated {
				for _, r := range m.GetRequests() {
					r.Number += 100 // not answered before
				}
				m.Stream, m.Position, m.Term = m.GetStream()+1000, 1, status(leader, kind, w).GetTerm()
				leader.Deliver(caller, server, m)
			}
			w.RunFor(time.Second)
		}
		caller.Restart()
		addTo(w, caller, kind, "a", 1, 4)
		repeat()
		addTo(w, caller, kind, "a", 0, 4)

		// A new leader knows the sessions from the state.
		leader.Restart()
		addTo(w, w.NodesWithout(caller, leader)[0], kind, "a", 1, 5)
		leader = leaderOf(w, kind.Name, 0)
		repeat()
		addTo(w, caller, kind, "a", 0, 5)
	})
}

// status returns the status of a node's replica of the only partition of a kind.
func status(n *testkit.Node, kind ringactor.Kind, w *testkit.World) *consensus.Status {
	group := partition.Group{Kind: kind.Name, KindID: w.View().Table().Kind(kind.Name).GetId()}
	st, err := consensus.Reply[*consensus.Status](n.Ask(actors.RaftName(group.Name()), &consensus.GetStatus{}, time.Second))
	w.Require("the replica answers", err == nil, "%v", err)
	return st
}

// The leader's process is paused while it evaluates a request. Another node leads, evaluates the request again and answers. What the old leader came to has no effect.
func TestScenarioLeaderPausedDuringEvaluation(t *testing.T) {
	evaluating := func() {}
	kind := adder(func(sum, n int64) int64 {
		evaluating()
		return sum + n
	})
	play(t, testkit.Scenario{Nodes: 4, Kinds: []ringactor.Kind{kind}}, func(w *testkit.World) {
		evaluating = func() {}
		formed(w)
		w.Await("the kind is placed", 30*time.Second, placed(kind, w.Nodes()...))
		for i := range int64(4) {
			leader := leaderOf(w, kind.Name, 0)
			runs := 0
			evaluating = func() {
				if runs++; runs == 1 {
					leader.Pause(4 * time.Second)
				}
			}
			addTo(w, w.NodesWithout(leader)[0], kind, "a", 1, 2*i+1)
			w.Require("another leader evaluates the request again", runs == 2 && leaderOf(w, kind.Name, 0) != leader, "the handler ran %d times", runs)
			w.RunFor(5 * time.Second)
			addTo(w, leader, kind, "a", 1, 2*i+2)
		}
	})
}

// Replicas receive a state of many keys as a snapshot, while requests change it. Nobody waits for long, and the state is the same everywhere.
func TestScenarioSnapshotOfManyKeysUnderLoad(t *testing.T) {
	kind := adder(plus)
	limits := node.Limits{Raft: func(c *raftactor.Config) { c.SnapshotThreshold, c.SnapshotTrailing = 20, 2 }}
	play(t, testkit.Scenario{Nodes: 4, Kinds: []ringactor.Kind{kind}, Limits: limits}, func(w *testkit.World) {
		formed(w)
		w.Await("the kind is placed", 30*time.Second, placed(kind, w.Nodes()...))
		const keys = 3000
		round := func(want int64) {
			replies := make([]*reply, 0, keys)
			for i := range keys {
				replies = append(replies, send(w, w.Node(1+i%4), kind, strconv.Itoa(i), wrapperspb.Int64(1)))
				if i%100 == 0 {
					w.RunFor(10 * time.Millisecond)
				}
			}
			answered(w, replies...)
			for i, r := range replies {
				w.Require("each request counts once", r.err == nil && r.sum == want, "key %d: %+v, want %d", i, r, want)
			}
		}
		round(1)
		table := w.View().Table().KindPartition(kind.Name, 0)
		has := func(n *testkit.Node) bool {
			return slices.ContainsFunc(table.GetReplicas(), func(r *metadata.KindReplica) bool { return r.GetReplica() == n.Replica() })
		}
		free := w.Nodes()[slices.IndexFunc(w.Nodes(), func(n *testkit.Node) bool { return !has(n) })]
		leader := leaderOf(w, kind.Name, 0)
		sent := false
		w.On(testkit.Match{Message: (*snapshots.Sent)(nil), Node: leader.ID()}, func(e testkit.Event) {
			m := e.Message.(*snapshots.Sent)
			sent = sent || m.Err == nil && strings.HasPrefix(m.Ref.Group, kind.Name)
		})
		ids := []int{leader.ID(), free.ID(), w.NodesWithout(leader, free)[0].ID()}
		slices.Sort(ids)
		want(w, kind, ids...)
		round(2)
		w.Await("the replicas move", time.Minute, testkit.Placed)
		w.Require("the new replica got a snapshot", sent, "node %d did not", free.ID())
		leader.Crash(testkit.LoseUnsynced)
		addTo(w, free, kind, "7", 0, 2)
		leader.Restart()
	})
}

// protoactor logs a dead letter with its content, and the messages between nodes contain the keys and the states.
func TestScenarioOutageLogsNoDeadLetters(t *testing.T) {
	kind := adder(plus)
	kind.Partitions = 6
	play(t, testkit.Scenario{Kinds: []ringactor.Kind{kind}}, func(w *testkit.World) {
		formed(w)
		addTo(w, w.Node(1), kind, "a", 1, 1)
		var logged []string
		for _, n := range w.Nodes() {
			n.System().EventStream.Subscribe(func(e any) {
				if letter, ok := e.(*actor.DeadLetterEvent); ok {
					if _, ignored := letter.Message.(actor.IgnoreDeadLetterLogging); !ignored {
						logged = append(logged, fmt.Sprintf("%T to %s", letter.Message, letter.PID.GetId()))
					}
				}
			})
		}
		w.Node(3).Crash(testkit.LoseUnsynced)
		for i := range 30 {
			addTo(w, w.Node(1+i%2), kind, strconv.Itoa(i), 1, 1)
			w.RunFor(time.Second)
		}
		for i := range 500 { // the node stops with requests in all its actors
			w.After(time.Duration(i)*time.Millisecond, func() { send(w, w.Node(1), kind, strconv.Itoa(i), wrapperspb.Int64(1)) })
		}
		w.RunFor(20 * time.Millisecond)
		w.Require("no dead letter is logged", len(logged) == 0, "%d are: %v", len(logged), slices.Compact(slices.Sorted(slices.Values(logged))))
		w.Node(2).Leave(10 * time.Second)
		w.RunFor(11 * time.Second)
		w.Require("the node has stopped", !w.Node(2).Up(), "it runs")
		withoutData := []string{
			"*actor.Terminated", "*actor.Stop", "*actor.continuation", "*consensus.Failed", "*logstore.Written", "*logstore.storeCompletion", "*raftactor.appendsDue", "*ticker.fire",
			"*joining.pollTick",
		}
		logged = slices.DeleteFunc(logged, func(letter string) bool { return slices.Contains(withoutData, strings.Fields(letter)[0]) })
		w.Require("the stop logs no data", len(logged) == 0, "%d are: %v", len(logged), slices.Compact(slices.Sorted(slices.Values(logged))))
	})
}

// The leader of a partition runs its handlers, so each node should lead its share, also after a restart.
func TestScenarioLeadersOfAKindAreBalanced(t *testing.T) {
	kind := adder(plus)
	kind.Partitions = 9
	play(t, testkit.Scenario{Kinds: []ringactor.Kind{kind}}, func(w *testkit.World) {
		formed(w)
		sum := int64(0)
		// after adds to a key for a while. It returns how many partitions each node leads then, and the sum of their terms.
		after := func(d time.Duration) (leads [3]int, terms uint64) {
			for end := w.Now() + d; w.Now() < end && w.Failure() == nil; w.RunFor(200 * time.Millisecond) {
				sum++
				addTo(w, w.Node(1), kind, "a", 1, sum)
			}
			for p := range kind.Partitions {
				group := partition.Group{Kind: kind.Name, KindID: w.View().Table().Kind(kind.Name).GetId(), Partition: p}
				st, err := consensus.Reply[*consensus.Status](w.Node(1).Ask(actors.RaftName(group.Name()), &consensus.GetStatus{}, time.Second))
				if err == nil && st.GetLeader() != nil {
					leads[st.GetLeader().GetNodeId()-1]++
					terms += st.GetTerm()
				}
			}
			return leads, terms
		}
		leads, _ := after(20 * time.Second)
		w.Require("a new kind is balanced", leads == [3]int{3, 3, 3}, "the nodes lead %v", leads)
		w.Node(3).Crash(testkit.LoseUnsynced)
		_, before := after(10 * time.Second)
		_, terms := after(time.Minute)
		w.Require("no leader changes while the node is down", terms == before, "the terms grew by %d", terms-before)
		w.Node(3).Restart()
		leads, _ = after(70 * time.Second)
		w.Require("the node gets its partitions back", leads == [3]int{3, 3, 3}, "the nodes lead %v", leads)
	})
}
