package testkit

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"google.golang.org/protobuf/types/known/anypb"

	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/internal/testhooks/boundary"
	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/router"
)

const (
	// parkedRetry is the time within which a parked run is replayed again.
	parkedRetry = 70 * time.Second
	// recoversWithin is how long a cluster without faults may take until it serves.
	recoversWithin = 2 * time.Minute

	// kitCaller makes the kit's own requests, which the story leaves out.
	kitCaller = "the kit"
	// rollout is the kind of the one fault that stands for all deployments during the load. If shrinking removes it,
	// the next version comes only after the work is done, because Check may need it.
	rollout = "rollout"
)

// appRun is the run of an [App] in one world.
type appRun struct {
	App
	world        *World
	firstProcess *node.Node // takes the calls while no node is up, and fails them
	runsNext     map[*Node]bool
	rollout      appRollout
	arrivals     appArrivals
	running      []string // the tasks that have not returned
	ended        [3]int   // clients, by outcome
}

func newAppRun(w *World) *appRun {
	a := &appRun{App: w.scenario.newApp(w), world: w, runsNext: map[*Node]bool{}}
	a.rollout.app = a
	a.arrivals.app = a
	if len(a.Kinds) == 0 || a.Clients < 0 || a.Patience < 0 {
		w.failWorld("the App has %d kinds, %d clients and a patience of %v: want a kind, and nothing negative", len(a.Kinds), a.Clients, a.Patience)
	}
	a.Clients, a.Patience = cmp.Or(a.Clients, defaultClients), cmp.Or(a.Patience, defaultPatience)
	if faults := w.chaos.atBoundary; faults != nil {
		faults.Longest = a.Patience
	}
	return a
}

func (a *appRun) kindsOf(n *Node) []ringactor.Kind {
	if a.runsNext[n] {
		return a.Next
	}
	return a.Kinds
}

// start prepares the app, and schedules its clients and deployments.
func (a *appRun) start(faults []Fault) {
	w := a.world
	a.awaitCluster()
	a.firstProcess = w.nodes[0].running
	a.call("Prepare", a.Prepare)
	deploys := len(a.Next) > 0 && !w.scenario.deploysLast
	a.arrivals.schedule(faults, deploys)
	if deploys {
		w.chaos.injected = append(w.chaos.injected, Fault{Kind: rollout})
		a.rollout.schedule()
	}
}

// finish waits for the app's work after the faults, and checks the result.
func (a *appRun) finish() {
	w := a.world
	a.awaitCluster()
	a.awaitTasks(w.Now())
	if len(a.Next) > 0 {
		a.rollout.complete()
		a.call(kitCaller, a.replayRuns)
	}
	work := a.awaitWork()
	for _, s := range leftoverSorts {
		if left := leftoversOf(work, s.sort&^a.Allow); len(left) > 0 {
			w.Fail(s.invariant, "%s; if that is intended, add testkit.%s to App.Allow", firstOf(left), s.name)
		}
	}
	if i := slices.IndexFunc(work, func(x boundary.Work) bool { return x.Condition == boundary.Open && x.DueIn == 0 }); i >= 0 {
		w.story.addEvent("App.Patience is over, but work is still open, such as that of %s: %s", work[i].Actor, work[i].Text)
	}
	a.call("Check", a.Check)
}

// awaitCluster waits until all nodes can reach all kinds.
func (a *appRun) awaitCluster() {
	w := a.world
	w.checks.within("the cluster serves the app", recoversWithin, func() error {
		for _, n := range w.nodes {
			if n.Up() && !n.hasJoined() {
				return fmt.Errorf("node %d has not joined", n.ID())
			}
			for _, k := range a.kindsOf(n) {
				if !k.IsForTopics() && w.View().Table().Kind(k.Name) == nil {
					return fmt.Errorf("kind %q has not been created", k.Name)
				}
			}
		}
		return AllSeeEachOther(w.View())
	})
	a.look()
}

// look returns the unfinished work at the next moment at which all partitions can tell.
func (a *appRun) look() (work []boundary.Work) {
	w := a.world
	for end := w.Now() + recoversWithin; w.Failure() == nil && !w.Stopped(); w.RunFor(17 * time.Millisecond) { // out of step with the app's timers
		err := SameIndexes(w.View())
		if err == nil {
			work, err = w.unfinishedWork()
		}
		if err == nil {
			break
		}
		w.Require("the cluster serves the app", w.Now() < end, "not within %v: %v", recoversWithin, err)
	}
	return work
}

// spawn starts a function of the app as a task, and calls ended with its result.
func (a *appRun) spawn(name string, c Caller, f func(context.Context, *Caller) error, ended func(error)) {
	w := a.world
	c.Rand = w.SeededRand("app/" + name)
	c.app = a
	a.running = append(a.running, name)
	w.Go(name, func(ctx context.Context) {
		defer w.inTurn(name, func() { a.running = slices.DeleteFunc(a.running, func(other string) bool { return other == name }) })
		err := f(boundary.WithCaller(ctx, name), &c)
		w.inTurn(name, func() { ended(err) })
	})
}

// call runs a function of the app, which may be nil, until it returns.
func (a *appRun) call(name string, f func(context.Context, *Caller) error) {
	w := a.world
	if f != nil && w.Failure() == nil {
		a.spawn(name, Caller{}, f, func(err error) { w.Require(name+" fails", err == nil, "%v", err) })
		a.awaitTasks(w.Now())
	}
}

// deadline returns when a wait that began at a time runs out of patience.
func (a *appRun) deadline(began time.Duration) time.Duration {
	return max(began, a.world.chaos.atBoundary.FeltAt()) + a.Patience
}

func (a *appRun) awaitTasks(began time.Duration) {
	w := a.world
	for len(a.running) > 0 && w.Failure() == nil && !w.Stopped() {
		w.Require("all callers return", w.Now() < a.deadline(began), "%s still runs after %v without faults, which is App.Patience", firstOf(a.running), a.Patience)
		w.RunUntil(func() bool { return len(a.running) == 0 }, time.Second)
	}
}

func (a *appRun) onClientEnded(name string, err error) {
	a.world.noteClient(err == nil, err)
	switch {
	case err == nil:
		a.ended[OK]++
	case errors.Is(err, ringactor.ErrUnknownOutcome):
		a.ended[Unknown]++
	case errors.Is(err, ringactor.ErrUnavailable), errors.Is(err, ringactor.ErrNoLeader), errors.Is(err, ringactor.ErrBusy):
		a.ended[Failed]++
	default:
		a.world.Fail("Client fails", "%s: %v", name, err)
	}
}

// replayRuns asks each run for its status. Without that, one that waits for long wouldn't notice that the new
// function doesn't fit its journal.
func (a *appRun) replayRuns(ctx context.Context, c *Caller) error {
	for _, run := range a.world.story.actors() {
		name := a.statusMessageOf(run.Kind)
		if name == "" {
			continue
		}
		message, err := consensus.Unpack(&anypb.Any{TypeUrl: "type.googleapis.com/" + name, Value: []byte("{}")})
		if err != nil {
			return err
		}
		_, _ = router.Request(ctx, c.System(), run.Kind, run.Key, message) // a run that was never started has no status
	}
	return nil
}

// statusMessageOf returns "" unless a kind is a workflow.
func (a *appRun) statusMessageOf(kind string) (name string) {
	w, table := a.world, a.world.View().Table()
	if p := table.KindPartition(kind, 0); p != nil {
		for _, n := range w.nodes {
			name = cmp.Or(name, w.servers[n][table.Kind(kind).Group(p).Name()].StatusMessage)
		}
	}
	return name
}

// awaitWork runs the world until no work can finish within the app's patience, and returns what is left.
func (a *appRun) awaitWork() (work []boundary.Work) {
	w := a.world
	began, busyAt, before := w.Now(), w.Now(), ""
	for ; w.Failure() == nil && !w.Stopped(); w.RunFor(time.Second) {
		// Consumers and durable actors give each other work, so the cursors must stand still around a look that finds none.
		work = a.look()
		unread, cursors := a.consumersWork()
		work = append(work, unread...)
		left := a.deadline(began) - w.Now()
		isBusy := left > 0 && slices.ContainsFunc(work, func(x boundary.Work) bool {
			return x.Condition != boundary.Parked && x.Condition != boundary.DeadLetter && x.DueIn <= left
		})
		isBusy, before = isBusy || left > 0 && cursors != before, cursors
		if isBusy || w.chaos.atBoundary.HasStragglers() {
			busyAt = w.Now()
		} else if len(leftoversOf(work, ParkedRuns)) == 0 || w.Now() > busyAt+parkedRetry {
			break
		}
	}
	return work
}
