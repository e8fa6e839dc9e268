package testkit

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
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

// AddRewinds is like Extend, for the plans that were saved without rewinds.
func (s *Scenario) AddRewinds(add func()) {
	if !s.noRewinds {
		s.rewinds = true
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

// BackupEvery takes backups while there are faults. restore wipes all nodes, installs one of the backups on a
// node, and returns its metadata. It starts no node, and does nothing if there is no backup.
func (w *World) BackupEvery(mean time.Duration) (restore func(first *Node) (metadata.State, bool)) {
	b := &backups{world: w, rand: w.SeededRand("backups")}
	b.later(mean)
	return b.restoreAny
}

func (b *backups) restoreAny(first *Node) (metadata.State, bool) {
	w := b.world
	if len(b.taken) == 0 {
		return metadata.State{}, false
	}
	from := b.taken[b.rand.IntN(len(b.taken))]
	for _, n := range w.nodes {
		n.Wipe()
	}
	w.Record(Event{Kind: "restore", Node: first.ID()})
	err := first.restore(from)
	w.Require("restore: it succeeds", err == nil, "%v", err)
	for _, n := range w.nodes {
		w.chaos.drain(n, false)
	}
	return from.table, true
}

// Drain starts or ends the draining of a node's replicas.
func (n *Node) Drain(on bool) { n.world.chaos.drain(n, on) }

// HasJoined reports whether the node runs and belongs to a cluster.
func (n *Node) HasJoined() bool { return n.hasJoined() }

// GoWithin runs a task on a node that is up. Its context ends after a timeout in virtual time.
func (n *Node) GoWithin(timeout time.Duration, task func(context.Context)) {
	type scheduler interface {
		Go(name string, timeout time.Duration, work func(context.Context)) (cancel func())
	}
	actors.Of(n.System().Root).Env().(scheduler).Go("call", timeout, task)
}

// MayBeDistant reports whether the world may span regions. If so, a plan that is saved records that it does.
func (s *Scenario) MayBeDistant() bool {
	s.distant = !s.nearby
	return s.distant
}

// BackupNow begins a backup. restore is as for BackupEvery.
func (w *World) BackupNow() (restore func(first *Node) (metadata.State, bool)) {
	b := &backups{world: w, rand: w.SeededRand("backups")}
	var take func()
	take = func() {
		if len(b.taken) == 0 {
			b.take()
			w.After(time.Second, take)
		}
	}
	take()
	return b.restoreAny
}

// ExcuseMembership gives the failure detectors more time. Where most nodes die at once, the survivors take themselves
// for the sick ones, and probe slowly.
func (w *World) ExcuseMembership() {
	for _, n := range w.nodes {
		w.observed.detector.Disturbed(n.ID(), w.Now())
	}
}
