package turn

import (
	"context"
	"runtime"
	"strings"
	"sync/atomic"
	"time"

	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/internal/testhooks/boundary"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/protocol"
)

const (
	overlapPoll = 50 * time.Millisecond
	holdPoll    = time.Second
)

// testedAttempt is an attempt of an activity in a harness or a simulation, where the test may inject faults into it.
type testedAttempt struct {
	*Attempt
	actor boundary.Actor
	name  string // of the activity
}

// runTested makes an attempt of an activity with the faults that the test injects, and adds it to the test's transcript.
func runTested(ctx context.Context, attempt *Attempt) Outcome {
	a := testedAttempt{attempt, boundary.Actor{Kind: attempt.Kind, Key: attempt.Activity.GetKey()}, nameOf(attempt.Activity.GetMessage())}
	slow := a.Test.Faults.Draw(a.occasion("the start of "), boundary.SlowAttempt)
	if slow.Sort != "" {
		a.tellFault("%s is delayed by %v", a.name, slow.Delay)
		err := a.Test.Sleep(ctx, slow.Delay)
		if err != nil {
			return a.failure(err)
		}
	}
	fault := a.Test.Faults.DrawForActivity(a.Activity.GetId(), a.occasion("an attempt of "), a.possibleFaults()...)
	switch fault.Sort {
	case boundary.Overlap:
		return a.overlap(ctx)
	case boundary.NeverRuns:
		a.tellFault("the service behind %s is down, so the attempt fails without an effect", a.name)
		return Outcome{Failed: protocol.Failedf(partition.CodeUnavailable, "a fault of the test has kept the attempt from running")}
	}
	o := a.call(ctx)
	switch fault.Sort {
	case "":
		a.leaveStraggler(o)
	case boundary.LostResult:
		a.tellFault("the result of %s is lost, as when a leader fails", a.name)
		return Outcome{Failed: protocol.Failedf(partition.CodeUnavailable, "a fault of the test has lost the result"), Lost: true}
	case boundary.Outage:
		a.tellFault("the answers to %s keep getting lost, so the attempt fails", a.name)
		return Outcome{Failed: protocol.Failedf(partition.CodeUnavailable, "a fault of the test has lost the answer")}
	case boundary.LateResult:
		a.tellFault("the result of %s arrives only after its timeout", a.name)
		_ = a.hold(ctx, fault) // the result is returned even if the context has ended
	case boundary.TimedOut:
		a.tellFault("the answer to %s doesn't arrive, so the attempt times out", a.name)
		err := a.hold(ctx, fault)
		if err != nil {
			return a.failure(err)
		}
	}
	return o
}

func (a testedAttempt) occasion(what string) boundary.Occasion {
	return boundary.Occasion{Actor: a.actor, What: what + a.name, Content: a.Activity.GetMessage().GetValue()}
}

func (a testedAttempt) possibleFaults() []boundary.Sort {
	if a.Test.Faults == nil {
		return nil
	}
	activity := a.Settings.ActivityFor(a.Activity)
	sorts := []boundary.Sort{boundary.LostResult, boundary.LateResult, boundary.TimedOut}
	if activity.Limit == nil { // attempts under a limit can't overlap, because it also counts those of former leaders
		sorts = append(sorts, boundary.Overlap)
	}
	if activity.Attempts > 0 || a.TimeLeft > 0 && a.TimeLeft <= a.Test.Faults.Longest { // else an outage is only a delay
		sorts = append(sorts, boundary.Outage, boundary.NeverRuns)
	}
	return sorts
}

func (a testedAttempt) tellFault(format string, args ...any) {
	a.Test.Tell(boundary.Line{Actor: a.actor, IsFault: true}, format, args...)
}

func (a testedAttempt) failure(err error) Outcome {
	return Outcome{Failed: protocol.FailedFrom(a.actor.Key, err)}
}

// call calls the activity's function, and adds the call and its outcome to the test's transcript.
func (a testedAttempt) call(ctx context.Context) Outcome {
	line := boundary.Line{Actor: a.actor}
	a.Test.Tell(line, "attempt of %v with the id %.8s", shown{a.Activity.GetMessage()}, a.Activity.GetId())
	o := callActivity(boundary.WithCaller(ctx, a.name+" of "+a.actor.String()), a.Attempt)
	if o.Failed == nil {
		a.Test.Tell(line, "attempt returns %v", shown{o.Result})
	} else {
		a.Test.Tell(line, "attempt of %s fails: %s", a.name, o.Failed.GetMessage())
	}
	if o.Stack != "" {
		a.Test.Panicked(boundary.Panic{Actor: a.actor, Text: a.name + ": " + o.Failed.GetMessage(), Stack: o.Stack})
	}
	return o
}

// hold keeps an attempt from returning for as long as the test prolongs an injected fault. It returns an error if ctx
// ends first.
func (a testedAttempt) hold(ctx context.Context, fault boundary.Fault) error {
	for {
		lasts := a.Test.Faults.Prolong(fault)
		if !lasts {
			return nil
		}
		err := a.Test.Sleep(ctx, holdPoll)
		if err != nil {
			return err
		}
	}
}

// onFormerLeader returns a copy of the attempt that acts as if it ran on a deposed leader, so its reports are refused.
// It also returns for how long that copy may run.
func (a testedAttempt) onFormerLeader() (testedAttempt, time.Duration) {
	former := testedAttempt{new(*a.Attempt), a.actor, a.name}
	former.Send = func(context.Context, *protocol.Report) error { return protocol.Superseded.AsError() }
	return former, min(boundary.FormerLeaderNotices, a.Settings.ActivityFor(a.Activity).Timeout)
}

// leaveStraggler may inject a fault that calls the activity's function once more after a success, when its key has gone
// on to other work. The call stands for an attempt that was held up on a former leader, or for its request in the
// network.
func (a testedAttempt) leaveStraggler(o Outcome) {
	if o.Failed != nil || a.Settings.ActivityFor(a.Activity).Limit != nil {
		return
	}
	fault := a.Test.Faults.Draw(a.occasion("the end of "), boundary.Straggler)
	if fault.Sort == "" {
		return
	}
	former, timeout := a.onFormerLeader()
	a.Test.Go(fault.Delay+timeout, func(ctx context.Context) { straggle(ctx, former, fault) })
}

// straggle runs the late attempt of a former leader. It has to be a named function: a harness lets it sleep because
// IsOnActivityGoroutine finds the name on the stack.
func straggle(ctx context.Context, a testedAttempt, fault boundary.Fault) {
	err := a.Test.Sleep(ctx, fault.Delay)
	lasts := err == nil && a.Test.Faults.Prolong(fault)
	if lasts {
		a.tellFault("an attempt of %s was held up on a former leader, and does its work only now", a.name)
		a.call(ctx)
	}
}

// overlap calls the activity's function twice at the same time, and waits for both calls. The second call stands for the
// attempt of a former leader, so its outcome is ignored.
func (a testedAttempt) overlap(ctx context.Context) Outcome {
	former, timeout := a.onFormerLeader()
	var returned atomic.Bool
	a.Test.Go(timeout, func(formerCtx context.Context) {
		defer returned.Store(true)
		a.tellFault("%s also runs on a former leader, so two attempts overlap", a.name)
		former.call(formerCtx)
	})
	o := a.call(ctx)
	for !returned.Load() {
		err := a.Test.Sleep(context.WithoutCancel(ctx), overlapPoll)
		if err != nil {
			break
		}
	}
	return o
}

// IsOnActivityGoroutine reports whether its caller runs within an attempt of an activity.
func IsOnActivityGoroutine() bool {
	var callers [1024]uintptr
	frames := runtime.CallersFrames(callers[:runtime.Callers(0, callers[:])])
	for more := true; more; {
		var frame runtime.Frame
		frame, more = frames.Next()
		if strings.HasSuffix(frame.Function, "/turn.RunActivity") || strings.HasSuffix(frame.Function, "/turn.callActivity") ||
			strings.HasSuffix(frame.Function, "/turn.straggle") {
			return true
		}
	}
	return false
}
