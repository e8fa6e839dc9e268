package testkit

import (
	"fmt"
	"testing"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/ringactor"
)

// OnMetadata calls f for each command of the metadata when the first replica applies it.
func (w *World) OnMetadata(f func(*consensus.Applied)) { w.observed.onMetadata = f }

// OnWarning calls f for each warning with a message that a node logs. It replaces an earlier f.
func (w *World) OnWarning(message string, f func(fields map[string]any)) { w.log.takers[message] = f }

// Extend calls add, unless a plan is replayed that was saved without it. Vary calls it after all its other draws.
func (s *Scenario) Extend(add func()) {
	if !s.basic {
		s.extended = true
		add()
	}
}

// AskKey sends a message to a key through a node that is up. end is called once, also if the node crashes.
func (n *Node) AskKey(key *actor.PID, message *ringactor.Call, end func(answer any, err error)) {
	process, _ := n.System().ProcessRegistry.Get(key)
	n.askProcess(process, key, message, 2*message.Timeout, end)
}

// Failures runs the first seeds of a scenario in parallel, and returns the reports of those that fail.
func Failures(t *testing.T, s Scenario, seeds int) (reports []string) {
	s.Parallel = true
	run := func(i int) result { return runSeed(t, uint64(i+1), s, runOptions{}) }
	for r := range inOrder(t, s.workers(), seeds, func() bool { return true }, run) {
		if r.failure != nil {
			reports = append(reports, fmt.Sprintf("seed %d: %s", r.seed, r.report))
		}
	}
	return reports
}

// Explain returns what Run prints for a seed that fails.
func Explain(t *testing.T, s Scenario, seed uint64) string {
	r := runSeed(t, seed, s, runOptions{})
	if r.failure == nil {
		t.Fatalf("seed %d passes", seed)
	}
	return explain(t, s, r)
}
