package worlds_test

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"time"

	"google.golang.org/protobuf/types/known/emptypb"

	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/workflow"
	"github.com/hupe1980/rivven-cluster/testkit"
)

// This file has what the programs of TestWorkflows do only in extended worlds: branches, polls, and the options of
// runs, children and steps.

const (
	opFork     operationSort = "fork"     // two branches, one of which charges
	opWithdraw operationSort = "withdraw" // a branch that is cancelled, and awaited until its charge has stopped
	opPoll     operationSort = "poll"
	opDeadline operationSort = "deadline" // ReceiveUntil
	opTell     operationSort = "tell"     // a child that gets a signal from its parent
	opHear     operationSort = "hear"     // the child's wait for that
	opBound    operationSort = "bound"    // a child that only the end of its parent ends
	opDetach   operationSort = "detach"
)

const paymentProgressTimeout = 400 * time.Millisecond

var (
	parentsWord = workflow.DefineSignal[int]("Word")
	seenSoFar   = workflow.DefineQuery[struct{}, []observation]("Seen")
	// announceStop tells the payment service that a charge can no longer take effect.
	announceStop = ringactor.DefineActivity[entry, struct{}]("AnnounceStop")
)

// Drawing.

func (f *flows) drawComposedSort(p *runPlan) operationSort {
	if p.parent != nil {
		return pick(f.rand, opFork, opWithdraw, opCharge)
	}
	return pick(f.rand, opFork, opFork, opWithdraw, opCharge, opPoll, opDeadline, opTell, opBound, opDetach)
}

func (f *flows) composeOperation(p *runPlan, op *operation) {
	op.InBranch = f.rand.IntN(4) == 0
	switch op.Sort {
	case opCharge:
		if op.Manner != deaf && f.rand.IntN(2) == 0 {
			op.Attempts, op.Manner = 2, pick(f.rand, op.Manner, garbling, hanging)
		}
	case opFork:
		op.Manner = pick(f.rand, prompt, deaf, declining, decliningOnce)
	case opWithdraw:
		op.Manner, op.Optional = pick(f.rand, prompt, deaf, deaf), f.rand.IntN(2) == 0
	case opPoll:
		p.signals = append(p.signals, "Red")
	case opDeadline:
		p.signals, op.Timeout = append(p.signals, "Red"), pick(f.rand, time.Millisecond, time.Second)
	case opHear:
		op.Timeout = 3 * time.Second // an operator or a repair may take the signal away
	case opTell, opBound, opDetach:
		f.composeChild(p, op)
	}
}

func (f *flows) composeChild(p *runPlan, op *operation) {
	child := f.drawPlan(p, op.Number)
	op.Child, child.isPart, child.startedBy = &child.program, true, op.Sort
	switch op.Sort {
	case opTell:
		f.addOperation(child, opHear, false)
	case opBound:
		f.addOperation(child, opForever, false)
	case opDetach:
		child.family = &family{} // nothing that its parent suffers explains its failure
	}
}

func (f *flows) drawTerms(p *runPlan) {
	p.Delay = pick(f.rand, 0, 0, 0, 600*time.Millisecond)
	if f.rand.IntN(5) > 0 {
		return
	}
	p.Timeout = 300*time.Millisecond + f.upTo(2*time.Second)
	if !p.has(opInvalid, opForever) && f.rand.IntN(2) == 0 {
		f.addOperation(p, opForever, false)
	}
}

// The app.

func (p program) has(sorts ...operationSort) bool {
	return slices.ContainsFunc(p.Operations, func(op operation) bool { return op.is(sorts...) })
}

func (p program) terms() []workflow.StartOption {
	if p.Timeout == 0 {
		return []workflow.StartOption{workflow.Delay(p.Delay)}
	}
	return []workflow.StartOption{workflow.Delay(p.Delay), workflow.Timeout(p.Timeout)}
}

func (op operation) childOf(run string) string { return fmt.Sprint(run, "/", op.Number) }

func (x *interpreter) fork(op operation) (int, error) {
	charging := workflow.Go(x.w, func(w *workflow.Run) (int, error) {
		if _, err := workflow.Do(w, quotePrice, op.Number).Get(); err != nil {
			return 0, err
		}
		return x.charge(op).Get()
	})
	counting := workflow.Go(x.w, func(w *workflow.Run) (count int, err error) {
		for i := 0; i < 3 && err == nil; i++ {
			count, err = workflow.Do(w, quotePrice, count-1).Get()
		}
		return count, err
	})
	results, err := workflow.All(x.w, charging, counting)
	if err != nil {
		return 0, err
	}
	return results[0] + results[1] + 3, nil
}

func (x *interpreter) withdraw(op operation) (int, error) {
	charging := workflow.Go(x.w, func(*workflow.Run) (int, error) { return x.charge(op).Get() })
	if _, err := workflow.First(x.w, charging, x.w.After(100*time.Millisecond)); err != nil {
		return 0, err
	}
	charging.Cancel()
	if err := charging.AwaitStop(); err != nil {
		return 0, err
	}
	if _, err := workflow.Do(x.w, announceStop, entry{Run: x.w.ID(), Number: op.Number}).Get(); err != nil {
		return 0, err
	}
	return charging.Get()
}

// poll takes a step after each miss, so a replay that sees a signal earlier would be parked.
func (x *interpreter) poll() ([]int, error) {
	for range 3 {
		if value, ok := flowSignals["Red"].Poll(x.w); ok {
			return []int{value}, nil
		}
		if err := x.w.Sleep(100 * time.Millisecond); err != nil {
			return nil, err
		}
	}
	return nil, nil
}

func (x *interpreter) leaveChild(op operation) {
	policy := workflow.Detached()
	if op.is(opBound) {
		policy = workflow.CancelWithParent()
	}
	workflow.Start(x.w, x.part.Using(append(op.Child.terms(), policy)...), op.childOf(x.w.ID()), *op.Child)
}

// The services.

func (f *flows) noticeStop(_ context.Context, _ string, e entry) (struct{}, error) {
	r := f.runNamed(e.Run)
	r.stopped = append(r.stopped, e)
	return struct{}{}, nil
}

// hang reports progress once, and then waits to be stopped. Its naps are short, so a pause of its process uses up only one.
func (f *flows) hang(ctx context.Context, r *flowRun) error {
	const nap = paymentProgressTimeout / 4
	err := ringactor.ActivityOf(ctx).Progress(ctx, &emptypb.Empty{})
	for waited := time.Duration(0); err == nil && waited < 5*paymentProgressTimeout; waited += nap {
		err = testkit.Sleep(ctx, nap)
	}
	f.Require(flowsOptions, err != nil, "an attempt goes on without progress: %v", r)
	return err
}

const operationBegins = "an operation begins"

// noticeLine can't demand a line, because a leader may crash between the commit and its log.
func (f *flows) noticeLine(fields map[string]any) {
	r, number := f.runNamed(fmt.Sprint(fields["run"])), fmt.Sprint(fields["number"])
	f.Require(flowsLogged, !slices.Contains(r.logged, number) || r.hasSuffered(doRetry), "operation %s is logged twice: %v", number, r)
	f.Sometimes("workflows: a run logs", true)
	r.logged = append(r.logged, number)
}

// The model.

// mayBeCancelled leaves out the run's own timeout.
func (p *runPlan) mayBeCancelled() bool {
	return p.hasSuffered(doCancel) || p.startedBy == opBound || p.followsParent() && p.parent.Timeout > 0
}

func (p *runPlan) followsParent() bool { return p.parent != nil && p.startedBy != opDetach }

// hasTimedOut is for a run whose function has returned ErrCancelled.
func (a *audit) hasTimedOut() bool {
	saysSo := a.status.Error != nil && a.status.Error.Is(workflow.ErrTimeout)
	return a.r.Timeout > 0 && a.status.Cancelled && (saysSo || !a.r.mayBeCancelled())
}

func (a *audit) isDetached(step workflow.Step) bool {
	return step.Sort == workflow.Child && slices.ContainsFunc(a.r.Operations, func(op operation) bool { return op.is(opDetach) && op.childOf(a.r.id) == step.Key })
}

func (a *audit) checkComposed(ctx context.Context) error {
	words := a.status.Unread["Word"]
	for i, seen := range a.seen {
		if a.r.Operations[i].is(opHear) && seen.Reason == "" {
			words++
		}
	}
	a.expect(flowsOnce, words <= 1 || a.f.hasLostRuns(), "it has got its parent's signal %d times", words)
	if a.status.Phase == workflow.Killed {
		return nil
	}
	a.checkTerms()
	return cmp.Or(a.checkLeftChildren(ctx), a.checkQuery(ctx))
}

// checkTerms allows for clocks that drift.
func (a *audit) checkTerms() {
	if a.r.mayBeCancelled() || a.f.jumps {
		return
	}
	took, least := a.status.Ended.Sub(a.status.Started), a.r.Delay
	if a.status.Cancelled {
		least += a.r.Timeout
	}
	a.expect(flowsOptions, took >= least*3/4, "it has ended after %v, want at least %v", took, least)
	a.f.Sometimes("workflows: a run times out", a.status.Cancelled)
}

func (a *audit) checkLeftChildren(ctx context.Context) error {
	for _, op := range a.r.Operations[:len(a.seen)] {
		if !op.is(opBound, opDetach) || a.f.mayLoseCalls(a.r) || a.r.has(opInvalid) { // that voids the steps of its turn
			continue
		}
		child, err := a.f.app.part.Run(a.n, op.childOf(a.r.id)).Status(ctx)
		if err != nil && !errors.Is(err, ringactor.ErrNotFound) {
			return err
		}
		a.expect(flowsPolicy, err == nil, "the child of operation %d has not started", op.Number)
		// An operator may open it again to repeat a compensation.
		a.expect(flowsPolicy, op.is(opDetach) || !child.Ended.IsZero() || a.r.hasSuffered(doRetry), "its child is open: %+v", child)
		a.f.Sometimes("workflows: a detached child outlives its parent", op.is(opDetach) && child.Ended.IsZero())
	}
	return nil
}

// checkQuery wants a replay of the ended run to see what the run saw.
func (a *audit) checkQuery(ctx context.Context) error {
	got, err := seenSoFar.Ask(ctx, a.handle, struct{}{})
	switch reason := ringactor.RefusalReason(err); {
	case reason == "no_replay" && a.f.upgrade != firstRelease:
	case reason == "not_ready" && a.status.Text == "": // it was cancelled during its delay
	case err != nil:
		return err
	case a.f.upgrade != reorderedRelease || len(a.status.Notes) == 0:
		a.expect(flowsQueries, len(got)+len(a.seen) == 0 || reflect.DeepEqual(got, a.seen), "a query answers %+v", got)
	}
	return nil
}
