//go:build long

package scenarios_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
	"github.com/hupe1980/rivven-cluster/testkit"
)

// missingKind has a kind whose keys call the kind "callee", which nodes can gain and lose.
type missingKind struct {
	w      *testkit.World
	caller ringactor.Kind
	callee []ringactor.Kind // what nodes get when they start
}

// neverAnswers accepts every call.
var neverAnswers = ringactor.Durable("callee", func(t *ringactor.Turn, _ *wrapperspb.Int64Value, _ proto.Message) (proto.Message, error) {
	t.Defer()
	return nil, nil
}, ringactor.Partitions(1))

func callCallee(t *ringactor.Turn, log *wrapperspb.StringValue, message proto.Message) (proto.Message, error) {
	switch m := message.(type) {
	case *wrapperspb.StringValue:
		if m.GetValue() == "timed" {
			t.CallWith("callee", "k", m, ringactor.Named("mine"), ringactor.Timeout(time.Hour))
		} else {
			t.Call("callee", "k", m)
		}
	case *ringactor.Failure:
		log.Value += fmt.Sprintf("%s(%s,%s)", m.Reason, t.Cause(), m.Message.(*wrapperspb.StringValue).GetValue())
	}
	return log, nil
}

func missingKindScenario(nodes int, callee []ringactor.Kind, script func(*testkit.World, *missingKind)) testkit.Scenario {
	m := &missingKind{caller: ringactor.Durable("caller", callCallee, ringactor.Partitions(1)), callee: callee}
	return testkit.Scenario{
		Nodes: nodes, For: time.Millisecond,
		KindsOf: func(int) []ringactor.Kind { return append([]ringactor.Kind{m.caller}, m.callee...) },
		Setup: func(w *testkit.World) {
			m.w = w
			formed(w)
			w.RunFor(time.Minute)
			script(w, m)
		},
	}
}

func playMissingKind(t *testing.T, nodes int, callee []ringactor.Kind, script func(*testkit.World, *missingKind)) {
	t.Helper()
	if err := testkit.Find(missingKindScenario(nodes, callee, script), 1); err != nil {
		t.Fatal(err)
	}
}

// ask returns the Failures that a key has got.
func (m *missingKind) ask(key string, message proto.Message) string {
	log, err := ringactor.Request[*wrapperspb.StringValue](context.Background(), m.w.Node(1), m.caller, key, message)
	m.w.Require("the caller answers", err == nil, "%v", err)
	return log.GetValue()
}

func (m *missingKind) call(key, text string) time.Duration {
	m.ask(key, wrapperspb.String(text))
	return m.w.Now()
}

func (m *missingKind) requireAt(at time.Duration, key, want string) {
	m.w.RunFor(at - m.w.Now())
	got := m.ask(key, wrapperspb.Bool(true))
	m.w.Require("a key gets its Failure on time", got == want, "key %s has %q, want %q", key, got, want)
}

// requireFailureAfter30s checks both sides of the edge.
func (m *missingKind) requireFailureAfter30s(since time.Duration, key string) {
	m.requireAt(since+29*time.Second, key, "")
	m.requireAt(since+31*time.Second, key, "no_such_kind(,hello)")
}

// withdraw restarts nodes without the callee.
func (m *missingKind) withdraw(nodes ...*testkit.Node) {
	m.callee = nil
	for _, n := range nodes {
		n.Restart()
		m.w.RunFor(5 * time.Second)
	}
	m.w.RunFor(time.Minute)
}

func (m *missingKind) deleteCallee() time.Duration {
	proposeThrough(m.w, m.w.Node(1), &metadata.DeleteKind{Name: "callee", Id: m.w.View().Table().Kind("callee").GetId()})
	return m.w.Now()
}

func (m *missingKind) split(partitions uint32) {
	proposeThrough(m.w, m.w.Node(1), &metadata.SetKindSplits{Name: "caller", Id: m.w.View().Table().Kind("caller").GetId(), MinPartitions: &partitions})
}

func (m *missingKind) changeLeader() {
	to := m.w.NodesWithout(leaderOf(m.w, "caller", 0))[0]
	_, err := consensus.Reply[*consensus.LeadershipTransferred](askPartition(m.w, "caller", 0, &consensus.TransferLeadership{ToReplica: to.Replica()}), nil)
	m.w.Require("the leadership moves", err == nil, "%v", err)
}

func TestScenarioNoSuchKindComesAfter30s(t *testing.T) {
	t.Parallel()
	durable := []ringactor.Kind{neverAnswers}
	ordinary := []ringactor.Kind{ringactor.Actors("callee", actor.PropsFromFunc(func(actor.Context) {}), ringactor.Partitions(1))}
	plain := func(_ *testkit.World, m *missingKind) { m.requireFailureAfter30s(m.call("a", "hello"), "a") }
	for _, c := range []struct {
		name   string
		callee []ringactor.Kind
		script func(*testkit.World, *missingKind)
	}{
		{"it never existed", nil, plain},
		{"it has another type", ordinary, plain},
		{"the leader changes", nil, func(w *testkit.World, m *missingKind) {
			sent := m.call("a", "hello")
			for range 2 {
				w.RunFor(12 * time.Second)
				m.changeLeader()
			}
			m.requireFailureAfter30s(sent, "a")
		}},
		{"the caller splits", nil, func(w *testkit.World, m *missingKind) {
			sent, keys := w.Now(), []string{"a", "b", "c", "d", "e"}
			for _, key := range keys {
				m.call(key, "hello")
			}
			w.RunFor(10 * time.Second)
			m.split(2)
			m.requireAt(sent+29*time.Second, "a", "")
			w.Require("the kind has split", w.View().Table().KindPartition("caller", 1) != nil, "it has not")
			for _, key := range keys {
				m.requireAt(max(sent+31*time.Second, w.Now()), key, "no_such_kind(,hello)")
			}
		}},
		{"a stopped node had it", durable, func(w *testkit.World, m *missingKind) {
			w.Node(3).Leave(20 * time.Second)
			m.withdraw(w.Node(1), w.Node(2))
			m.deleteCallee()
			m.requireFailureAfter30s(m.call("a", "hello"), "a")
		}},
		{"a dead node had it", durable, func(w *testkit.World, m *missingKind) {
			w.Node(3).Crash(testkit.KeepPageCache)
			m.withdraw(w.Node(1), w.Node(2))
			m.deleteCallee()
			m.requireFailureAfter30s(m.call("a", "hello"), "a")
		}},
		{"it waits until a kind that no node runs is deleted", durable, func(w *testkit.World, m *missingKind) {
			m.withdraw(w.Nodes()...)
			m.requireAt(m.call("a", "hello")+2*time.Minute, "a", "")
			deleted := m.deleteCallee()
			w.RunFor(20 * time.Second)
			m.changeLeader()
			m.requireFailureAfter30s(deleted, "a")
		}},
	} {
		t.Run(c.name, func(t *testing.T) { playMissingKind(t, 3, c.callee, c.script) })
	}
}

func TestScenarioAcceptedCallFailsWhenItsKindIsDeleted(t *testing.T) {
	t.Parallel()
	for _, again := range []bool{false, true} {
		t.Run(fmt.Sprint("created again ", again), func(t *testing.T) {
			playMissingKind(t, 3, nil, func(w *testkit.World, m *missingKind) {
				m.call("early", "hello") // before the kind exists
				m.callee = []ringactor.Kind{neverAnswers}
				for _, n := range w.Nodes() {
					n.Restart()
					w.RunFor(3 * time.Second)
				}
				w.Await("the kind is placed", 30*time.Second, placed(neverAnswers, w.Nodes()...))
				m.call("timed", "timed")
				keys := []string{"a", "b", "c", "d"}
				for _, key := range slices.Concat(keys, keys) {
					m.call(key, "hello")
				}
				m.split(2)
				if w.RunFor(30 * time.Second); !again {
					m.withdraw(w.Nodes()...)
				}
				m.requireAt(w.Now(), "early", "")
				deleted := m.deleteCallee()
				for _, wait := range []time.Duration{6 * time.Second, time.Minute} {
					m.requireAt(deleted+wait, "early", "no_such_kind(,)")
					m.requireAt(w.Now(), "timed", "no_such_kind(mine,timed)")
					for _, key := range keys {
						m.requireAt(w.Now(), key, "no_such_kind(,)no_such_kind(,)")
					}
				}
				if again {
					m.requireAt(m.call("late", "hello")+time.Minute, "late", "")
				}
			})
		})
	}
}

// The other half of a split may already have reported such a call as failed, so the new kind must not get it.
func TestScenarioWaitingCallMissesTheNextKindOfItsName(t *testing.T) {
	t.Parallel()
	script := func(w *testkit.World, m *missingKind) {
		m.withdraw(w.Nodes()...)
		m.call("a", "hello")
		deleted := m.deleteCallee()
		m.callee = []ringactor.Kind{ringactor.Durable("callee", func(_ *ringactor.Turn, count *wrapperspb.Int64Value, _ proto.Message) (proto.Message, error) {
			w.Fail("a call to a deleted kind reaches no other", "the new kind has a turn")
			return count, nil
		}, ringactor.Partitions(1))}
		for _, n := range w.Nodes() {
			n.Restart()
			w.RunFor(3 * time.Second)
		}
		m.requireAt(deleted+25*time.Second, "a", "no_such_kind(,hello)")
		w.Await("the kind is placed", 30*time.Second, placed(m.callee[0], w.Nodes()...))
	}
	testkit.Run(t, testkit.Scenario{Vary: func(_ *rand.Rand, s *testkit.Scenario) {
		*s = missingKindScenario(3, []ringactor.Kind{neverAnswers}, script)
	}})
}
