package testkit

import (
	"time"

	"github.com/anishathalye/porcupine"

	"github.com/hupe1980/rivven-cluster/actors/membership"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
)

// View gives invariants access to the state of the world and of its nodes, as subscribers know it. An invariant must not change the
// world: if it does, the seed fails.
type View struct{ w *World }

// View returns a view of the world as it is now and later.
func (w *World) View() View { return View{w} }

// Now is the virtual time since the world began.
func (v View) Now() time.Duration { return v.w.Now() }

// Nodes returns all nodes.
func (v View) Nodes() []*Node { return v.w.Nodes() }

// Applied is the index up to which the node's replica of a group has applied.
func (v View) Applied(n *Node, group string) uint64 {
	if s := v.w.observed.currentSubscription(n); s != nil {
		return s.applied[group]
	}
	return 0
}

// Member returns what a node knows about the member with an id, nil if it knows none.
func (v View) Member(by *Node, id uint64) *membership.Member {
	if s := v.w.observed.currentSubscription(by); s != nil {
		return s.members.Member(id)
	}
	return nil
}

// Table is the metadata after the last command that any replica applied.
func (v View) Table() metadata.State { return v.w.observed.table().State() }

// checks are the invariants and expectations of one run.
type checks struct {
	world      *World
	invariants []invariant
	eventually []eventual
	models     []porcupine.Model
	endsIdle   bool
	late       []*answer // that clients no longer wait for
}

type invariant struct {
	name  string
	holds func(View) error
}

// Invariant adds a check that runs after every step. An error fails the seed.
func (w *World) Invariant(name string, f func(View) error) {
	w.checks.invariants = append(w.checks.invariants, invariant{name, f})
}

func (ch *checks) checkInvariants() {
	w := ch.world
	for _, c := range ch.invariants {
		changes := w.Changes()
		err := c.holds(View{w})
		if w.Changes() != changes {
			w.failWorld("invariant %q changes the world: it may only look at it", c.name)
		}
		if err != nil {
			w.Fail(c.name, "%v", err)
			return
		}
	}
}

// Eventually adds an expectation. After the scenario's time, when the faults have ended, f must return nil within d of virtual time.
func (w *World) Eventually(name string, d time.Duration, f func(View) error) {
	w.checks.eventually = append(w.checks.eventually, eventual{name, d, f})
}

type eventual struct {
	name   string
	within time.Duration
	holds  func(View) error
}

func (ch *checks) await(e eventual) {
	w := ch.world
	if w.Failure() != nil {
		return
	}
	var last error
	held := w.RunUntil(func() bool {
		last = e.holds(View{w})
		return last == nil
	}, e.within)
	if !held && w.Failure() == nil && !w.Stopped() {
		w.Fail(e.name, "not within %v after the faults ended: %v", e.within, last)
	}
}

// Sometimes records whether something was true at least once. If it never was in the test's seeds, [Run] goes on with
// further seeds until it is. The test fails if 200 seeds, or half of the time that go test has left, aren't enough.
// A run of fewer than 20 seeds that -testkit.seed has chosen requires nothing.
func (w *World) Sometimes(name string, ok bool) {
	w.sometimes[name] = w.sometimes[name] || ok
}
