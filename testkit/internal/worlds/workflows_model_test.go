package worlds_test

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"reflect"
	"slices"
	"strings"

	"github.com/hupe1980/rivven-cluster/ringactor/workflow"
)

// This file is the model of TestWorkflows. Faults decide which steps time out, so the model can't predict how a
// run ends. It takes what the function says it has seen, and checks that against the program, against what
// operators have done, and against the services.

// audit is all that a caller can learn about a run that has ended.
type audit struct {
	*visit
	seen    []observation // one for each operation that has returned
	steps   []workflow.Step
	books   map[string][]entry
	result  runResult
	failure *workflow.Error

	compensated bool
	report      func() // of the first violation
}

// audit checks an ended run. A violation counts only if nobody has retried the run while it was being read.
func (v *visit) audit(ctx context.Context) (*audit, error) {
	a := &audit{visit: v, books: map[string][]entry{}}
	if err := a.read(ctx); err != nil {
		return nil, err
	}
	a.checkProvoked()
	a.checkSignals()
	a.checkOperations()
	a.checkChildren()
	if v.status.Phase != workflow.Killed {
		a.checkCompensations()
	}
	a.checkEnd()
	if v.f.extended {
		if err := a.checkComposed(ctx); err != nil {
			return nil, err
		}
	}
	if err := v.confirmStatus(ctx); err != nil {
		return nil, err
	}
	if a.report != nil {
		a.report()
	}
	return a, nil
}

func (v *visit) confirmStatus(ctx context.Context) error {
	v.replays = v.r.replays
	now, err := v.handle.Status(ctx)
	if err == nil && !reflect.DeepEqual(now, v.status) {
		return errRunChanged
	}
	return err
}

func (a *audit) read(ctx context.Context) (err error) {
	keys := []string{a.r.id}
	for _, op := range a.r.Operations {
		keys = append(keys, op.books(a.r.id)...)
	}
	slices.Sort(keys)
	for _, key := range slices.Compact(keys) {
		if a.books[key], err = a.f.write.Request(ctx, a.n, key, entry{}); err != nil {
			return err
		}
	}
	if a.steps, err = a.handle.Steps(ctx); err != nil {
		return err
	}
	if a.result, err = a.handle.Result(ctx); err != nil && !errors.As(err, &a.failure) {
		return err
	}
	return json.Unmarshal([]byte(cmp.Or(a.status.Text, "[]")), &a.seen)
}

func (a *audit) expect(invariant string, ok bool, format string, args ...any) {
	if !ok && a.report == nil {
		a.report = func() { a.require(invariant, false, format+"\nbooks %v\nsteps %+v", append(args, a.books, a.steps)...) }
	}
}

// checkProvoked wants a cause for a cancellation or a kill.
func (a *audit) checkProvoked() {
	invariant := flowsAsModel
	if a.r.startedBy == opDetach {
		invariant = flowsPolicy
	}
	a.expect(invariant, !a.status.Cancelled || a.r.mayBeCancelled() || a.r.Timeout > 0, "nobody has cancelled it")
	a.expect(invariant, a.status.Phase != workflow.Killed || a.r.hasSuffered(doKill), "nobody has killed it")
}

// checkSignals wants each wait to have taken the oldest signal that it could, and the others to be shown as unread.
func (a *audit) checkSignals() {
	left := slices.Clone(a.r.signals)
	kept := map[string]int{}
	for i, seen := range a.seen {
		op := a.r.Operations[i]
		for _, got := range seen.Signals {
			oldest := slices.IndexFunc(left, func(name string) bool { return name == "Red" || name == "Blue" && op.is(opSelect) })
			a.expect(flowsSignals, got == oldest, "operation %d has read signal %d of %q, want %d", op.Number, got, a.r.signals, oldest)
			kept[a.r.signals[got]]++
			left[got] = ""
		}
	}
	for _, name := range []string{"Red", "Blue"} {
		got, least, most := kept[name]+a.status.Unread[name], occurrences(a.r.signals[:a.accepted], name), occurrences(a.r.signals[:a.r.offered], name)
		a.expect(flowsSignals, least <= got && got <= most, "%d signals %s are read or unread, want %d to %d", got, name, least, most)
	}
}

func occurrences[T comparable](all []T, wanted T) (count int) {
	for _, one := range all {
		if one == wanted {
			count++
		}
	}
	return count
}

func (a *audit) effectOf(op operation) entry { return entry{Run: a.r.id, Number: op.Number} }

func (a *audit) hasLostBooks() bool { return slices.Contains(a.f.lost, a.f.books.Name) }

// tookEffect reports whether the services have the effect of a call, a transaction or a charge.
func (a *audit) tookEffect(op operation) bool {
	if op.Manner != "" {
		return a.r.hasKey(a.effectOf(op), (*paymentKey).isPaid)
	}
	return !slices.ContainsFunc(op.books(a.r.id), func(key string) bool { return !slices.Contains(a.books[key], a.effectOf(op)) })
}

func (a *audit) checkOperations() {
	for i, seen := range a.seen {
		op := a.r.Operations[i]
		switch {
		case seen.Reason != "":
			a.expect(flowsCause, a.mayFail(a.r, op, seen.Reason), "operation %d has failed as %q", op.Number, seen.Reason)
		case op.is(opPair) && a.f.upgrade == reorderedRelease:
			a.expect(flowsNotSilent, seen.Value == op.Number || len(a.status.Notes) > 0, "operation %d has got the results of other steps", op.Number)
		default:
			a.expect(flowsAsModel, seen.Value == op.Number, "operation %d has the value %d", op.Number, seen.Value)
			unknown := op.is(opStray) || op.Manner == "" && a.hasLostBooks()
			a.expect(flowsAsModel, unknown || a.tookEffect(op), "operation %d has succeeded without an effect", op.Number)
		}
	}
	if a.status.Phase == workflow.Killed || a.f.lost != nil {
		return
	}
	for _, op := range a.r.Operations[len(a.seen):] {
		a.expect(flowsRetry, !slices.Contains(a.era.effects, a.effectOf(op)), "operation %d has taken effect, but the run has ended before it", op.Number)
	}
}

// mayFail reports whether anything has happened that explains the failure of an operation.
func (a *audit) mayFail(r *flowRun, op operation, reason string) bool {
	for _, child := range a.f.runs {
		if child.startAt == op.Number && slices.ContainsFunc(child.Operations, func(op operation) bool { return !op.Optional && a.mayFail(child, op, reason) }) {
			return true
		}
	}
	effect := entry{Run: r.id, Number: op.Number}
	switch reason {
	case "declined":
		return r.hasKey(effect, (*paymentKey).isDeclined)
	case "attempts":
		return r.hasKey(effect, func(k *paymentKey) bool { return k.attempts >= cmp.Or(op.Attempts, paymentAttempts) })
	case "timeout":
		return op.Timeout > 0 || op.Child != nil && op.Child.Timeout > 0
	case "cancelled":
		return op.is(opAbandon, opWithdraw) || r.mayBeCancelled() || r.Timeout > 0
	case "killed":
		return r.hasSuffered(doKill)
	case "dropped":
		return r.hasSuffered(doDrop)
	case "purged":
		return r.hasSuffered(doPurge)
	case "lost":
		return a.f.mayLoseCalls(r)
	case workflow.ErrChildExists.Reason:
		return op.is(opJoin) || op.is(opNamed, opRecurse) && a.f.hasLostRuns()
	}
	return false
}

// checkChildren wants each step to have had a child of its own, or to say that it hasn't.
func (a *audit) checkChildren() {
	answered := map[string]bool{}
	for i, seen := range a.seen {
		if seen.Child == "" {
			continue
		}
		a.expect(flowsNewWork, !answered[seen.Child], "two operations have the result of %s", seen.Child)
		a.expect(flowsNewWork, !a.r.Operations[i].is(opJoin) || a.f.hasLostRuns(), "it has joined %s", seen.Child)
		answered[seen.Child] = true
	}
	started := map[string]bool{}
	for i, step := range a.steps {
		if step.Sort == workflow.Child && step.Result != "" && !a.f.hasLostRuns() {
			a.expect(flowsNewWork, step.Reused == started[step.Key], "step %d has Reused = %t", i, step.Reused)
			started[step.Key] = true
		}
	}
}

// owes says whether the compensation of the operation at an index must have run, and whether it may have.
func (a *audit) owes(i int) (must, may bool) {
	op := a.r.Operations[i]
	continued := slices.ContainsFunc(a.r.Operations[i:len(a.seen)], func(op operation) bool { return op.is(opContinue, opFill) })
	switch {
	case op.Undo == "" || continued || a.status.Phase == workflow.Completed:
		return false, false
	case op.Undo == undoAlways || a.seen[i].Reason == "" && !op.is(opStray):
		return true, true
	case op.Child != nil:
		return false, a.seen[i].Reason == "cancelled" || a.f.mayLoseCalls(a.r)
	}
	// The late answer to a call always arrives, whereas a fault may take the late result of an attempt.
	return a.tookEffect(op) && op.Manner == "" && !a.f.mayLoseCalls(a.r), a.tookEffect(op)
}

func (a *audit) checkCompensations() {
	givenUp := a.status.Phase == workflow.Failed && a.r.hasSuffered(doKill)
	shown := a.status.CompensationError != nil || givenUp
	mayHaveFailed := a.f.mayLoseCalls(a.r)
	for i, op := range a.r.Operations[:len(a.seen)] {
		undo := entry{Run: a.r.id, Number: op.Number, Undo: true}
		must, may := a.owes(i)
		written, declined := slices.Contains(a.books[a.r.id], undo), a.r.hasKey(undo, (*paymentKey).isDeclined)
		begun := written || slices.Contains(a.era.effects, undo)
		switch {
		case !must:
			a.expect(flowsUndone, may || !begun || a.f.lost != nil, "operation %d is compensated without a cause", op.Number)
		case written || a.r.hasKey(undo, (*paymentKey).isPaid) || op.Refund == "" && a.hasLostBooks():
		case declined:
			a.expect(flowsCause, shown, "the refund of operation %d was declined, and the status doesn't say so", op.Number)
		default:
			a.expect(flowsUndone, shown && a.f.mayLoseCalls(a.r), "operation %d isn't compensated", op.Number)
		}
		a.compensated, mayHaveFailed = a.compensated || must, mayHaveFailed || declined
	}
	a.expect(flowsCause, a.status.CompensationError == nil || mayHaveFailed, "no compensation has failed")
	undone := slices.DeleteFunc(slices.Clone(a.era.effects), func(e entry) bool { return !e.Undo })
	lastFirst := slices.IsSortedFunc(undone, func(x, y entry) int { return y.Number - x.Number })
	a.expect(flowsUndone, lastFirst || a.f.mayLoseCalls(a.r) || mayHaveFailed && a.f.era > 0, "the compensations have run in the order %v", undone)
	a.f.Sometimes("workflows: a cancelled run compensates", a.compensated && a.status.Phase == workflow.Cancelled)
}

// fatal returns the operation whose error the function has returned, and the reason. Both may be zero.
func (a *audit) fatal() (operation, string) {
	last := len(a.seen) - 1
	switch {
	case last >= 0 && a.seen[last].Reason != "" && !a.r.Operations[last].Optional:
		return a.r.Operations[last], a.seen[last].Reason
	case len(a.seen) < len(a.r.Operations):
		return operation{}, "cancelled"
	}
	return operation{}, ""
}

func (a *audit) checkEnd() {
	status := a.status
	a.expect(flowsAsModel, reflect.DeepEqual(a.failure, status.Error), "Result returns the error %v", a.failure)
	if status.Phase == workflow.Killed {
		return
	}
	for i, step := range a.steps {
		awaited := slices.Contains([]workflow.StepSort{workflow.Activity, workflow.Called, workflow.Child, workflow.Signalled, workflow.Confirmation}, step.Sort)
		a.expect(flowsLastStep, !awaited || a.isDetached(step) || !step.Ended.IsZero() || step.Error != nil, "step %d is open", i)
	}
	op, reason := a.fatal()
	if reason == "" {
		a.expect(flowsAsModel, status.Phase == workflow.Completed && reflect.DeepEqual(a.result, runResult{a.r.id, a.r.Number, a.seen}), "its result is %+v", a.result)
		return
	}
	if reason == "cancelled" && a.hasTimedOut() {
		op, reason = operation{}, "timeout"
	}
	want := workflow.Failed
	if reason == "cancelled" && status.Cancelled && status.CompensationError == nil {
		want = workflow.Cancelled
	}
	a.expect(flowsCause, status.Phase == want && status.Error.Reason == reason, "want the phase %s and the reason %s", want, reason)
	if status.Error != nil {
		a.checkFailedCharge(op, reason)
	}
}

func (a *audit) checkFailedCharge(op operation, reason string) {
	switch {
	case op.Manner == garbling && (reason == "timeout" || reason == "attempts") && !a.r.hasSuffered(doRetry) && a.f.era == 0:
		text := a.status.Error.Text
		hasFailed := a.r.hasKey(a.effectOf(op), func(k *paymentKey) bool { return k.attempts > 1 })
		a.expect(flowsCause, !hasFailed || strings.Contains(text, errGarbled.Error()) || strings.Contains(text, "context"), "its error lacks that of the last attempt")
	case op.Manner == decliningOnce && reason == "declined" && a.isRetryable() && !a.r.hasSuffered(doRewind): // a rewind to another step keeps the refusal
		a.era.declined[op.Number] = cmp.Or(a.era.declined[op.Number], a.status.Lifetime)
		a.expect(flowsOnce, a.era.declined[op.Number] == a.status.Lifetime, "operation %d was retried under the id that had been declined", op.Number)
	}
}

// isRetryable reports whether the run has certainly failed at its last step, and that step can be repeated.
func (a *audit) isRetryable() bool {
	op, _ := a.fatal()
	mayCompensate := slices.ContainsFunc(a.r.Operations, func(op operation) bool { return op.Undo != "" })
	return op.is(opCharge, opCall, opFork) && !mayCompensate && !a.r.has(opBound) && !a.status.Cancelled && !a.f.mayLoseCalls(a.r)
}
