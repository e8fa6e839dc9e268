package worlds_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/workflow"
	"github.com/hupe1980/rivven-cluster/testkit"
	"github.com/hupe1980/rivven-cluster/testkit/internal/inside"
	"github.com/hupe1980/rivven-cluster/testkit/internal/stage"
)

// The invariants of TestWorkflows. The first eight are the promises of docs/workflows/README.md.
const (
	flowsSignals   = "workflows: no accepted signal is lost"
	flowsOnce      = "workflows: a step keeps its identity"
	flowsNewWork   = "workflows: a new step does new work"
	flowsOvertake  = "workflows: no compensation overtakes what it undoes"
	flowsSettle    = "workflows: all runs end"
	flowsCause     = "workflows: a failure keeps its cause"
	flowsDueTimes  = "workflows: each due time is accounted for"
	flowsNotSilent = "workflows: a replay that differs is noted"

	flowsAsModel   = "workflows: a run ends as its model says"
	flowsUndone    = "workflows: every compensation runs"
	flowsNotParked = "workflows: no run is parked by its own version"
	flowsLastStep  = "workflows: a run ends after all its steps"
	flowsRetry     = "workflows: a retry forgets no step"
	flowsCommands  = "workflows: a command has its effect"
	flowsListed    = "workflows: every run is listed"

	flowsMessages = "workflows: a signal or an update takes effect once"
	flowsNoEffect = "workflows: queries and refused updates have no effect"
	flowsQueries  = "workflows: a query sees all that was acknowledged"
	flowsStopped  = "workflows: stopped work takes no effect"
	flowsPolicy   = "workflows: a child follows its policy"
	flowsOptions  = "workflows: runs and steps follow their options"
	flowsOverlap  = "workflows: the runs of a schedule don't overlap"
	flowsLogged   = "workflows: no line is logged twice"
	flowsIdentity = "workflows: a caller gets the result of its own run"
	flowsOpenWork = "workflows: open work follows the manual's table"
)

// TestWorkflows runs random programs as workflows, under the faults of TestSplits and through a deployment,
// while operators interfere. It judges them by what callers are told, and by what a payment service and the
// keys of a book see. After a restore or a repair, all runs must end again from wherever the backup has them.
func TestWorkflows(t *testing.T) {
	testkit.Run(t, workflowWorlds(0.75, 0.4))
}

// workflowWorlds extends a share of its worlds. Those have fewer programs with more features, and a sideApp.
// Unless that share is 0, most of the other worlds try the table of open work. In a share of the worlds
// without a repair, operators rewind the programs, and the sideApp is the one for rewinding.
func workflowWorlds(extended, rewinding float64) testkit.Scenario {
	return testkit.Scenario{Vary: func(r *rand.Rand, s *testkit.Scenario) { varyWorkflows(r, s, extended, rewinding) }, Parallel: true}
}

func varyWorkflows(r *rand.Rand, s *testkit.Scenario, extended, rewinding float64) {
	varySums(r, s)
	varyTiming(r, &s.Chaos)
	shorten(r, s)
	s.Workload = testkit.Workload{Backups: time.Duration(r.IntN(3)) * time.Second, Restore: true}
	s.Chaos.Split = time.Duration(r.IntN(3)) * s.For / 4
	f := &flows{
		upgrade: pick(r, firstRelease, firstRelease, patchedRelease, secondVersion, reorderedRelease),
		repairs: r.IntN(4) == 0, splits: s.Chaos.Split > 0, period: s.For,
		plans: map[int]*runPlan{}, payments: map[string]*paymentKey{},
	}
	switch {
	case f.repairs:
		prepareForRepair(s)
	case r.IntN(5) == 0:
		f.schedules, s.Chaos.Jump, s.Chaos.Join = true, 0, 0 // all clocks must agree on the due times
	case r.IntN(6) == 0:
		f.awaitsReport = true
	}
	if r.Float64() < extended {
		inside.OfScenario(s).Extend(func() {
			f.extended = true
			if !f.schedules {
				f.side = drawSideApp(r, s)
			}
		})
	} else if extended > 0 && !f.schedules && !f.repairs {
		inside.OfScenario(s).Extend(func() {
			s.AllowPanics = r.IntN(3) == 0 // it allows all panics, so most worlds do without
			f.side, s.Chaos.Jump = &errandModel{errandApp: newErrandApp(), mayPanic: s.AllowPanics}, 0
		})
	}
	if r.Float64() < rewinding && !f.repairs {
		inside.OfScenario(s).AddRewinds(func() {
			f.rewinds, f.side, s.AllowPanics = true, rewindingApp{&voyageModel{voyageApp: newVoyageApp()}, newSaleModel()}, false
		})
	}
	f.jumps = s.Chaos.Jump > 0
	f.defineBooks()
	f.app = f.define(firstRelease)
	s.KindsOf, s.Setup = f.kinds, f.start
}

func pick[T any](r *rand.Rand, values ...T) T { return values[r.IntN(len(values))] }

// flows is the world of TestWorkflows.
type flows struct {
	*testkit.World
	rand             *rand.Rand
	period           time.Duration // of the faults
	upgrade          flowRelease   // deployed halfway through them
	repairs, splits  bool
	schedules, jumps bool
	awaitsReport     bool // operators ignore failed compensations until the cluster's status shows one

	extended bool
	rewinds  bool
	side     sideApp // or nil
	sideEra  *sideEra

	app      *flowApp // for the nodes that start from now on
	books    *ringactor.Typed[entryBook]
	write    *ringactor.Method[entryBook, entry, []entry]
	payments map[string]*paymentKey // by idempotency key

	numbers int
	plans   map[int]*runPlan // by the number of the program
	runs    []*flowRun
	open    int // jobs of clients and operators

	// era is 1 after the restore or the repair. lost lists the kinds that the repair took back in time.
	era  int
	lost []string
}

func (f *flows) kinds(int) []ringactor.Kind {
	var placement []ringactor.KindOption
	if f.repairs {
		placement = append(placement, ringactor.Replicas(1))
	}
	options := append(f.activities(), placement...)
	kinds := []ringactor.Kind{f.books.With(placement...), f.app.main.With(options...), f.app.part.With(options...)}
	if f.side != nil {
		kinds = append(kinds, f.side.kinds(f.app.release != firstRelease, placement...)...)
	}
	return kinds
}

func (f *flows) upTo(d time.Duration) time.Duration { return time.Duration(f.rand.Int64N(int64(d))) }

func (f *flows) start(w *testkit.World) {
	f.World, f.rand = w, w.Rand("flows")
	count := 8
	if f.extended {
		count = 5
		w.Sometimes("workflows: a run logs", false)
		inside.Of(w).OnWarning(operationBegins, f.noticeLine)
	}
	if f.rewinds {
		w.Sometimes(rewindsRestored.counter(), false)
		w.Sometimes(rewindsProgram.counter(), false)
	}
	f.playSide(f.period)
	for i := range count {
		plan := f.drawPlan(nil, 0)
		f.later(time.Second+f.period*time.Duration(2*i)/time.Duration(3*count), func() { f.launch(f.runOf(plan, fmt.Sprint("run-", i))) })
	}
	if f.upgrade != firstRelease {
		w.After(f.period/2, f.deploy)
	}
	f.expectEnd(flowsSettle)
	w.On(testkit.Match{Kind: "restore"}, func(testkit.Event) {
		f.beginEra()
		f.expectEnd(flowsSettle + " after a restore")
	})
	if f.repairs {
		f.loseAndRepair()
	}
	if f.schedules {
		f.playSchedule()
	}
}

func (f *flows) playSide(period time.Duration) {
	if f.sideEra != nil {
		f.sideEra.isOver = true
	}
	f.sideEra = newSideEra(f.World, period, f.lost)
	if f.side != nil {
		f.side.play(f.sideEra)
	}
}

// expectEnd waits until all runs have ended and are checked, and then checks the lists of runs.
func (f *flows) expectEnd(invariant string) {
	listed := false
	f.Eventually(invariant, 5*time.Minute, func(v testkit.View) error {
		if f.open == 0 && !listed {
			listed = true
			f.repeat(f.checkLists, func() {})
		}
		return f.settled(v)
	})
}

func (f *flows) settled(v testkit.View) error {
	if f.open > 0 {
		return openRunsError{f}
	}
	return f.sideEra.settled(v)
}

// openRunsError builds its text only when it is printed, because a condition is asked after every turn.
type openRunsError struct{ f *flows }

func (e openRunsError) Error() string {
	text := fmt.Sprintf("%d jobs are open", e.f.open)
	for _, r := range e.f.runs {
		if r.attended {
			text += fmt.Sprintf("\n%v: %v", r, r.waitsFor)
		}
	}
	return text
}

// checkLists compares the scan of all runs with the index of their attribute.
func (f *flows) checkLists(ctx context.Context, n *node.Node) error {
	var completed []string
	for run, err := range f.app.main.Runs(ctx, n) {
		if err != nil {
			return err
		}
		if run.Phase == workflow.Completed {
			completed = append(completed, run.ID)
		}
	}
	for run, err := range f.app.main.List(ctx, n, workflow.Filter{Phase: workflow.Completed, Attributes: map[string]string{"left": "0"}}) {
		if err != nil {
			return err
		}
		completed = slices.DeleteFunc(completed, func(id string) bool { return id == run.ID })
	}
	if len(completed) > 0 && f.rewinds {
		return fmt.Errorf("the list lacks %q", completed) // a delayed rewind may have opened them between the two reads
	}
	f.Require(flowsListed, len(completed) == 0, "the list lacks %q", completed)
	return nil
}

func (f *flows) deploy() {
	f.app = f.define(f.upgrade)
	for i, n := range f.Nodes() {
		f.After(f.period/2*time.Duration(i)/time.Duration(len(f.Nodes())), func() {
			if n.Up() {
				n.Restart()
			}
		})
	}
}

// beginEra is called when the cluster, or a part of it, goes back to a backup. The clients then start their
// runs and send their signals again.
func (f *flows) beginEra() {
	f.era++
	f.playSide(time.Second)
	for _, r := range f.runs {
		r.runEra = newRunEra()
		f.attend(r)
	}
}

// prepareForRepair leaves only the faults that a partition with a single replica survives.
func prepareForRepair(s *testkit.Scenario) {
	s.Nodes, s.Workload, s.Limits.MetadataReplicas = 3, testkit.Workload{}, 0
	s.Chaos = testkit.Plan{Crash: 2 * s.Chaos.Crash, Pause: 2 * s.Chaos.Pause, Cut: 2 * s.Chaos.Cut, Split: s.Chaos.Split}
	configure := s.Configure
	s.Configure = func(id int, cfg *node.Config) {
		configure(id, cfg)
		cfg.Raft.TargetVoters, cfg.Raft.DeadVoterGrace = 3, time.Hour
	}
}

// loseAndRepair takes a backup while runs are open, and later repairs the partitions of one node from it.
func (f *flows) loseAndRepair() {
	f.RunFor(2*time.Second + f.upTo(f.period/2))
	f.RunUntil(func() bool {
		return slices.ContainsFunc(f.runs, func(r *flowRun) bool { return r.parent != nil && r.attended })
	}, f.period/2)
	file := inside.Of(f.World).TakeBackup()
	f.RunFor(max(f.period-f.Now(), f.upTo(2*time.Second)))
	f.Heal()
	f.Await("kinds: the replicas are the wanted ones", 2*time.Minute, testkit.Placed)
	f.Await("all replicas agree", time.Minute, testkit.SameIndexes)
	if f.Failure() != nil {
		return
	}
	victim := stage.HolderOf(f.World, pick(f.rand, f.app.main.Name, f.app.main.Name, f.app.part.Name, f.books.Name))
	for p := range f.View().Table().KindPartitions() {
		if p.GetReplicas()[0].GetNodeId() == victim.NodeID() {
			f.lost = append(f.lost, p.GetKind())
		}
	}
	f.beginEra()
	stage.RepairFromBackup(f.World, victim, file)
}

// later and repeat start jobs that the world waits for.
func (f *flows) later(d time.Duration, job func()) {
	f.open++
	f.After(d, func() {
		job()
		f.open--
	})
}

func (f *flows) repeat(call func(context.Context, *node.Node) error, then func()) {
	f.open++
	repeatOnAnyNode(f.World, f.rand, call, func() {
		then()
		f.open--
	})
}

// repeatOnAnyNode calls a function on random nodes until it succeeds. A node that crashes takes the call with it.
func repeatOnAnyNode(w *testkit.World, r *rand.Rand, call func(context.Context, *node.Node) error, then func()) {
	done := false
	var again func()
	again = func() {
		if done {
			return
		}
		w.Nodes()[r.IntN(len(w.Nodes()))].Go("client", func(ctx context.Context, n *node.Node) error {
			if call(ctx, n) == nil && !done {
				done = true
				then()
			}
			return nil
		})
		w.After(time.Second, again)
	}
	again()
}
