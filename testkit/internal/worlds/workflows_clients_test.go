package worlds_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/workflow"
)

// This file has the clients of TestWorkflows. Each run has one that starts it, sends its signals, and visits it
// every second until it has ended for good. Visits overlap, because a fault can hold one up.

// flowRun is what the world outside of the cluster knows about a run.
type flowRun struct {
	*runPlan
	*runEra
	id      string
	keys    map[entry][]*paymentKey
	offered int // signals that it may have accepted

	replays   int
	attended  bool
	disturbed bool           // an operator has begun the action of its plan
	waitsFor  error          // why the last visit wasn't the final one
	ending    operatorAction // doCancel or doKill, once an operator wants the run to end
}

// runEra is the knowledge that a restore or a repair makes void.
type runEra struct {
	started   bool
	startLost bool     // the backup lacks the run
	awaited   bool     // a visit is waiting for the result
	givenUp   bool     // an operator has given up its failed compensations
	accepted  int      // signals
	effects   []entry  // in the order in which the services first saw them
	stopped   []entry  // charges for which AwaitStop has returned
	logged    []string // the numbers of operations
	retries   int
	rewinds   int
	declined  map[int]int64 // by operation, the Lifetime in which the run failed because it was declined
}

func newRunEra() *runEra { return &runEra{declined: map[int]int64{}} }

func (r *flowRun) String() string {
	text, _ := json.Marshal(r.program)
	return fmt.Sprintf("run %s of %s, after %q", r.id, text, r.suffered)
}

func (f *flows) runNamed(id string) *flowRun {
	for _, r := range f.runs {
		if r.id == id {
			return r
		}
	}
	return nil
}

func (f *flows) runOf(plan *runPlan, id string) *flowRun {
	if r := f.runNamed(id); r != nil {
		return r
	}
	r := &flowRun{runPlan: plan, runEra: newRunEra(), id: id, keys: map[entry][]*paymentKey{}}
	again := slices.ContainsFunc(f.runs, func(other *flowRun) bool { return other.runPlan == plan })
	f.Require(flowsOnce, !again || f.era > 0, "a step starts a second child: %v", r)
	f.runs = append(f.runs, r)
	return r
}

func (f *flows) flowOf(r *flowRun) *workflow.Workflow[program, runResult] {
	if r.isPart {
		return f.app.part
	}
	return f.app.main
}

// noticeReplay is how the clients learn the ids of children, and that an ended run has been opened again.
func (f *flows) noticeReplay(number int, id string) {
	if number == 0 {
		return
	}
	r := f.runOf(f.plans[number], id)
	r.replays++
	if r.replays == 1 {
		f.later(f.upTo(pick(f.rand, 300*time.Millisecond, time.Second, 3*time.Second)), func() { f.interfere(r) })
	}
	f.attend(r)
}

// launch starts a run. If it has calls with a timeout, their receiver is mostly paused at first.
func (f *flows) launch(r *flowRun) {
	r.root = r
	if slices.ContainsFunc(r.Operations, func(op operation) bool { return op.is(opCall) && op.Timeout > 0 }) && f.rand.IntN(4) > 0 {
		f.repeat(func(ctx context.Context, n *node.Node) error {
			return f.pause(ctx, n, r, f.books.Name, sideBook(r.id))
		}, func() { f.attend(r) })
		return
	}
	f.attend(r)
}

var errRunChanged = errors.New("the run has changed during the visit")

func (f *flows) attend(r *flowRun) {
	if r.attended {
		return
	}
	r.attended = true
	visitOnce := func(ctx context.Context, n *node.Node) error {
		v := &visit{f: f, r: r, era: r.runEra, n: n, handle: f.flowOf(r).Run(n, r.id)}
		r.waitsFor = v.run(ctx)
		if r.waitsFor == nil && (v.isOutdated() || v.replays != r.replays) {
			r.waitsFor = errRunChanged
		}
		return r.waitsFor
	}
	f.later(time.Millisecond, func() { f.repeat(visitOnce, func() { r.attended = false }) })
}

// visit is one look at a run through one node.
type visit struct {
	f      *flows
	r      *flowRun
	era    *runEra
	n      *node.Node
	handle workflow.Handle[runResult]

	status            workflow.Status
	replays, accepted int // before the status was read
}

func (v *visit) isOutdated() bool { return v.era != v.r.runEra }

func (v *visit) require(invariant string, ok bool, format string, args ...any) {
	if !ok && !v.isOutdated() {
		v.f.Fail(invariant, "%s\n%v\nstatus %+v\nera %d, repaired %q", fmt.Sprintf(format, args...), v.r, v.status, v.f.era, v.f.lost)
	}
}

// run returns nil if nothing is left to do for the run.
func (v *visit) run(ctx context.Context) error {
	for _, step := range []func(context.Context) error{v.resumeKeys, v.start, v.sendSignals, v.readStatus, v.rewind, v.awaitEnd, v.conclude} {
		err := step(ctx)
		if errors.Is(err, ringactor.ErrNotFound) && v.r.parent != nil {
			return nil // its start isn't committed, or not in the backup
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (v *visit) start(ctx context.Context) error {
	if v.era.started || v.r.parent != nil {
		return nil
	}
	if v.f.era > 0 {
		_, err := v.handle.Status(ctx)
		if errors.Is(err, ringactor.ErrNotFound) {
			v.era.startLost = true
		} else if err != nil {
			return err
		}
	}
	_, err := v.f.app.main.Using(v.r.terms()...).Start(ctx, v.n, v.r.id, v.r.program)
	v.require(flowsAsModel, !errors.Is(err, workflow.ErrConflict), "Start: %v", err)
	v.era.started = v.era.started || err == nil
	return err
}

// sendSignals sends each signal once the one before is accepted, which is mostly before the run waits for it.
func (v *visit) sendSignals(ctx context.Context) error {
	for v.era.accepted < len(v.r.signals) && !v.isOutdated() {
		i := v.era.accepted
		v.r.offered = max(v.r.offered, i+1)
		err := flowSignals[v.r.signals[i]].Send(ctx, v.handle, i, ringactor.WithRequestID(fmt.Sprint("signal/", i)))
		if ringactor.RefusalReason(err) == "ended" {
			break
		}
		if err != nil {
			return err
		}
		v.era.accepted = max(v.era.accepted, i+1)
	}
	return nil
}

func (v *visit) readStatus(ctx context.Context) (err error) {
	v.replays, v.accepted = v.r.replays, v.era.accepted
	v.status, err = v.handle.Status(ctx)
	return err
}

func (v *visit) isOpen() bool {
	return v.status.Phase == workflow.Running || v.status.Phase == workflow.Parked
}

// awaitEnd helps an open run along, and returns nil once it has ended.
func (v *visit) awaitEnd(ctx context.Context) error {
	if !v.isOpen() {
		return nil
	}
	if err := v.helpOpenRun(ctx); err != nil {
		return err
	}
	if !v.era.awaited {
		v.era.awaited = true
		_, _ = v.handle.Result(ctx) // the audit asks again
		v.era.awaited = false
		if err := v.readStatus(ctx); err != nil {
			return err
		}
	}
	if v.isOpen() {
		return fmt.Errorf("it is open: %+v", v.status)
	}
	return nil
}

// conclude checks a run that has ended, and deals with its failure.
func (v *visit) conclude(ctx context.Context) error {
	a, err := v.audit(ctx)
	if failure, ok := errors.AsType[*ringactor.Error](err); ok && failure.Reason == "paused" && v.mayRetry() && v.era.retries == 0 {
		return errors.Join(err, v.retry(ctx)) // while the call that has timed out is still waiting
	}
	switch {
	case err != nil:
		return err
	case v.status.CompensationError != nil:
		return v.resolveCompensation(ctx)
	case v.mayRetry():
		return v.retryFailure(ctx, a)
	}
	return nil
}
