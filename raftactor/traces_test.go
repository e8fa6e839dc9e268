package raftactor

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/raftactor/internal/traces"
)

// spans is a Tracer that keeps what it is told.
type spans struct{ all []span }

type span struct {
	parent     actors.TraceContext
	name       string
	start, end time.Time
}

func (s *spans) FromContext(context.Context) actors.TraceContext { return "" }
func (s *spans) Record(parent actors.TraceContext, name string, start, end time.Time, _ ...string) {
	s.all = append(s.all, span{parent, name, start, end})
}

func traceNumber(i int) actors.TraceContext {
	return actors.TraceContext(fmt.Sprintf("00-%032x-%016x-01", i, i))
}

func (n *node) askTraced(trace actors.TraceContext, m any) *answer {
	a := &answer{}
	n.clients++
	pid, _ := n.sys.ProcessRegistry.Add(a, fmt.Sprintf("client%d", n.clients))
	e := actor.WrapEnvelope(actors.WithTrace(trace, m))
	e.Sender = pid
	n.sys.Root.Send(n.group, e)
	return a
}

// A request that reaches a follower has a span for each step on each of the replicas, whatever else is written at the same time.
func TestTracedProposalHasSpansOnAllReplicas(t *testing.T) {
	w := cluster(t, 1, 3)
	leader := w.leader()
	follower := w.nodes[leader.id%3]
	var answers []*answer
	for i := range 10 {
		answers = append(answers, follower.askTraced(traceNumber(i+1), consensus.NewPropose(text("set k%d v", i))), leader.ask(consensus.NewPropose(text("set other%d v", i))))
	}
	w.until("spans on every node", 5*time.Second, func() bool {
		return !slices.ContainsFunc(answers, func(a *answer) bool { return a.got == nil }) &&
			!slices.ContainsFunc(w.nodes, func(n *node) bool { return len(n.spans.all) < 30 })
	})
	for _, n := range w.nodes {
		for i := range 10 {
			var own []span
			for _, s := range n.spans.all {
				if s.parent == traceNumber(i+1) {
					own = append(own, s)
				}
			}
			if len(own) != 3 || own[0].name != "raft append" || own[1].name != "raft commit" || own[2].name != "raft apply" {
				t.Fatalf("node %d, request %d: spans %v, want append, commit and apply", n.id, i, own)
			}
			if !own[0].end.After(own[0].start) || !own[1].start.Equal(own[0].end) || !own[2].start.Equal(own[1].end) {
				t.Errorf("node %d, request %d: a write takes time, and each step begins where the one before ends: %v", n.id, i, own)
			}
		}
		if len(n.spans.all) != 30 {
			t.Errorf("node %d has %d spans, want 30: requests without a trace have none", n.id, len(n.spans.all))
		}
	}
}

// The number of requests that a replica follows is bounded.
func TestTracedEntriesAreBounded(t *testing.T) {
	w := cluster(t, 1, 3)
	leader := w.leader()
	for i := range 3 * traces.Max {
		leader.askTraced(traceNumber(i+1), consensus.NewPropose(text("set k v%d", i)))
	}
	w.run(time.Second)
	for _, n := range w.nodes {
		if got := len(n.spans.all); got < 3*traces.Max || got%3 != 0 {
			t.Errorf("node %d has %d spans, want at least those of the first %d requests", n.id, got, traces.Max)
		}
	}
}
