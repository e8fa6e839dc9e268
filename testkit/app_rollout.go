package testkit

import (
	"context"
	"slices"
	"time"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/ringactor"
)

const (
	// stopGrace is how long a node may drain before it is killed, as in Kubernetes by default. See extraDrainOf.
	stopGrace = 30 * time.Second
	// rolloutPause lies between two nodes. It is long enough for an outage that has waited to begin.
	rolloutPause = 200 * time.Millisecond
	// redundancyWithin is how long a deployment waits for the replicas of a node that has started.
	redundancyWithin = 15 * time.Second
)

// extraDrainOf returns what kinds add to the default timeout of a drain, as [node.Drain] describes. The kit's own drains
// get as much more. It is 0 without a [ringactor.StopTimeout], so the saved plans of such apps replay as they ran.
func extraDrainOf(kinds []ringactor.Kind) (extra time.Duration) {
	for _, k := range kinds {
		extra = max(extra, 2*k.StopTimeout())
	}
	return extra
}

// awaitLongDrains lets the nodes stop whose actors may take long, because [World.Heal] would kill them.
func (w *World) awaitLongDrains() {
	isDraining := func(n *Node) bool { return n.Up() && n.leaving && n.extraDrain > 0 }
	if i := slices.IndexFunc(w.nodes, isDraining); i >= 0 {
		w.RunUntil(func() bool { return !slices.ContainsFunc(w.nodes, isDraining) }, stopGrace+w.nodes[i].extraDrain)
	}
}

// The rounds end with the next version, because a rollback may rightly park the runs of that version, and refuse the
// states that it has migrated.
var rolloutRounds = []struct {
	verb   string
	isNext bool
}{{"restarts with the next version", true}, {"is rolled back", false}, {"restarts with the next version again", true}}

// appRollout deploys [App.Next] as people do. It drains a node, starts it again, and waits like "rivven-node wait" before it
// goes on. Outages hold it up, so it may go on after the other faults.
type appRollout struct {
	app *appRun
	// steps has the nodes that are still to be replaced, beginning with the present one.
	steps []rolloutStep
	// isReplacing means that a node is between its drain and its readiness. No outage begins meanwhile.
	isReplacing bool
}

type rolloutStep struct {
	node   *Node
	verb   string
	isNext bool
}

// schedule begins the rollout when the first version has had a quarter of the scenario's time.
func (r *appRollout) schedule() {
	w := r.app.world
	random, quarter := w.SeededRand("app/deployments"), w.scenario.For/4
	for i, round := range rolloutRounds {
		pace := time.Duration((0.2 + 0.6*random.Float64()) * float64(quarter) / float64(len(w.nodes)))
		for place, n := range random.Perm(len(w.nodes)) {
			step := rolloutStep{w.nodes[n], round.verb, round.isNext}
			if w.scenario.noDrains {
				w.After(time.Duration(i+1)*quarter+time.Duration(place)*pace, func() { r.crashInto(step) })
			} else {
				r.steps = append(r.steps, step)
			}
		}
	}
	if len(r.steps) > 0 {
		w.After(quarter, r.proceed)
	}
}

// await runs the world until all nodes have had their turns.
func (r *appRollout) await() {
	w := r.app.world
	if len(r.steps) == 0 {
		return
	}
	extra := max(extraDrainOf(r.app.Kinds), extraDrainOf(r.app.Next))
	limit := time.Duration(len(r.steps)+1) * (stopGrace + 2*extra + recoversWithin) // a step may wait for a fault's drain
	isOver := w.RunUntil(func() bool { return len(r.steps) == 0 }, limit)
	w.Require("the deployment ends", isOver || w.Stopped(), "%d restarts are left after %v", len(r.steps), limit)
}

// complete gives the next version to the nodes that lack it, once the app's work is done.
func (r *appRollout) complete() {
	a, w := r.app, r.app.world
	outdated := slices.DeleteFunc(w.Nodes(), func(n *Node) bool { return a.runsNext[n] })
	if len(outdated) == 0 {
		return
	}
	a.awaitWork()
	w.story.addEvent("all nodes now get the next version")
	for _, n := range outdated {
		if w.scenario.noDrains {
			r.crashInto(rolloutStep{node: n, isNext: true})
		} else if n.Up() {
			r.steps = append(r.steps, rolloutStep{node: n, isNext: true})
		}
	}
	r.proceed()
	r.await()
	a.awaitCluster()
}

// proceed replaces the next node, as soon as the cluster can do without it.
func (r *appRollout) proceed() {
	if len(r.steps) == 0 {
		return
	}
	w, step := r.app.world, r.steps[0]
	n := step.node
	isAway := func(other *Node) bool { return other.Up() && (other.leaving || other.Paused()) }
	canStop := func() bool {
		return w.chaos.absent == nil && !slices.ContainsFunc(w.nodes, isAway) && (len(w.nodes) < 3 || w.chaos.canSpare(n))
	}
	r.when(canStop, func() {
		r.isReplacing = true
		r.app.arrivals.onDrain(len(r.steps))
		r.install(step)
		life := n.host.Life()
		n.Leave(stopGrace + n.extraDrain)
		r.when(func() bool { return !n.Up() || !n.leaving || n.host.Life() != life }, func() {
			if !n.Up() || n.host.Life() == life { // otherwise a fault has restarted it meanwhile
				n.Restart()
			}
			r.when(func() bool { return n.isReady() && AllSeeEachOther(w.View()) == nil }, func() {
				r.awaitRedundancy(n, w.Now()+redundancyWithin)
			})
		})
	})
}

// awaitRedundancy ends a step when its node says that all replicas have caught up. A fault may keep it from that.
func (r *appRollout) awaitRedundancy(n *Node, until time.Duration) {
	w := r.app.world
	if w.scenario.noWaits || w.Now() >= until || !n.Up() {
		r.finishStep()
		return
	}
	n.Request(actors.NameNode, &node.GetRedundancy{}, until-w.Now(), func(answer any, _ error) {
		if redundancy, ok := answer.(*client.Redundancy); ok && redundancy.MissingOnRunningNodes == "" {
			r.finishStep()
			return
		}
		w.After(rolloutPause, func() { r.awaitRedundancy(n, until) })
	})
}

func (r *appRollout) finishStep() {
	r.isReplacing = false
	r.steps = r.steps[1:]
	r.app.world.After(rolloutPause, r.proceed)
}

// when calls then once a condition holds. If a fault of the test's own keeps it from that, it goes on after recoversWithin,
// plus the extra time of a drain.
func (r *appRollout) when(holds func() bool, then func()) {
	w := r.app.world
	until := w.Now() + recoversWithin + max(extraDrainOf(r.app.Kinds), extraDrainOf(r.app.Next))
	var poll func()
	poll = func() {
		if holds() || w.Now() >= until && w.chaos.absent == nil {
			then()
		} else {
			w.After(50*time.Millisecond, poll)
		}
	}
	poll()
}

// install decides the version with which a node starts next time.
func (r *appRollout) install(step rolloutStep) {
	w := r.app.world
	if step.verb != "" {
		w.story.addEvent("node %d %s", step.node.ID(), step.verb)
	}
	r.app.runsNext[step.node] = step.isNext
	w.Record(Event{Kind: "deploy", Node: step.node.ID()})
}

// crashInto is a step of a saved plan that has no drains.
func (r *appRollout) crashInto(step rolloutStep) {
	r.install(step)
	if step.node.Up() {
		step.node.Restart()
	}
}

func (n *Node) isReady() bool {
	ended, cancel := context.WithCancel(context.Background())
	cancel()
	return n.hasJoined() && n.running.WaitReady(ended) == nil
}
