package harness

import (
	"iter"
	"slices"
	"time"

	"github.com/hupe1980/rivven-cluster/internal/featurelevel"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/replication/entry"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/replication/replica"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/serving/turn"
)

// Kind is the one partition of a kind in a [Local].
type Kind struct {
	turn.Partition
	// State is the state after all batches so far.
	State replica.State
	// Caller is the router from which all requests come.
	Caller turn.Caller

	local  *Local
	waking []string // unlocked keys whose waiting messages and reminders still need their turns
}

// KindOf returns the kind with a name, or nil. It lets the runtime's tests make batches of their own.
func KindOf(l *Local, name string) *Kind { return l.kinds[name] }

// Commit lets fill write one batch, and applies its entry.
func (k *Kind) Commit(fill func(*turn.Batch)) {
	k.run(&turn.Request{Job: func(b *turn.Batch, _ *turn.Request) { fill(b) }})
}

// run evaluates a request in a batch of its own, and applies the entry.
func (k *Kind) run(r *turn.Request) {
	b := k.newBatch()
	b.Run(r)
	k.apply(b)
}

// beginTerm restarts the background jobs of a kind, as a new leader would, and takes one step of each job that is due.
func (k *Kind) beginTerm() {
	k.Jobs.Reset()
	for task, wait := range k.Planned() {
		if wait <= 0 {
			k.Step(task)
		}
	}
}

// Planned iterates over the jobs that have a next step, with the time until that may begin.
func (k *Kind) Planned() iter.Seq2[*turn.Task, time.Duration] {
	return k.Jobs.Planned(&turn.Survey{Partition: &k.Partition, Tx: k.State.Tx(), Share: k.State.Share, Last: k.State.Last, ElapsedMs: k.local.nowMs}, k.local.uptime())
}

// Step takes the next step of a background job. As on a leader, a step that changes nothing writes no entry.
func (k *Kind) Step(task *turn.Task) {
	b := k.newBatch()
	b.Run(&turn.Request{Job: func(b *turn.Batch, r *turn.Request) {
		next, rest := task.Begin().Step(b, r)
		task.End(next, k.local.uptime()+rest.Pause)
	}})
	if b.Changes() {
		k.apply(b)
	}
}

func (k *Kind) newBatch() *turn.Batch {
	b := turn.NewBatch(&k.Partition, turn.Start{State: k.State, TimeMs: k.local.nowMs, Clock: &entry.Clock{ElapsedMs: k.local.nowMs, WallMs: k.local.nowMs}, Level: featurelevel.Latest})
	b.Entry.Id = k.State.Last + 1
	b.Events.DropOldEvents()
	return b
}

func (k *Kind) apply(b *turn.Batch) {
	for _, key := range b.Waiters.TakeTouched() {
		if !b.Gate().IsLocked(key) && b.Waiters.HasWaiters(key) {
			k.waking = append(k.waking, key)
		}
	}
	k.State, _ = b.After() // can't fail, because the entry was built on this state
	k.local.printLogged(k.Group.Kind, b)
	if b.Operator.PausesChanged {
		k.Jobs.NotePauses()
	}
	for _, a := range k.local.attempts {
		if a.kind == k && slices.Contains(b.Work.Released, a.activity.GetNumber()) {
			a.cancel(nil)
		}
	}
}
