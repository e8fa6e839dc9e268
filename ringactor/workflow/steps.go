package workflow

import (
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/workflow/internal/effects"
	"github.com/hupe1980/rivven-cluster/ringactor/workflow/internal/replay"
	"github.com/hupe1980/rivven-cluster/ringactor/workflow/internal/stored"
)

// StepSort says what a step does. The values are stored.
type StepSort string

// The sorts of steps.
const (
	Activity     StepSort = "activity"
	Called       StepSort = "call"
	Child        StepSort = "child"
	Timer        StepSort = "timer"
	Patch        StepSort = "patch"
	Cancellation StepSort = "cancellation" // of the step whose number is its name
	Wait         StepSort = "wait"         // for the work of such a step to stop
	Updated      StepSort = "update"       // the end of an update's handler
)

// Further sorts of a [Step]. The journal stores them as calls.
const (
	Signalled    StepSort = "signal"       // to another run
	Confirmation StepSort = "confirmation" // that a detached child has started
)

// Do starts an activity. The workflow's kind needs its function: see ringactor.TypedActivity.Implement. It
// is tried again until it has a result, is refused, or has used up its attempts. The options are
// ringactor.Timeout, ringactor.Retry and ringactor.Tenant.
func Do[In, Out any](w *Run, activity *ringactor.TypedActivity[In, Out], in In, options ...ringactor.WorkOption) Future[Out] {
	return takeFor[Out](w, stored.Step{Sort: stored.Activity, Name: activity.Name()}, effects.Work{BuildInput: func() proto.Message { return activity.Message(in) }, Options: options})
}

// Call sends a message to a key of a durable kind, on which it takes effect exactly once. The only option
// is ringactor.Timeout.
func Call[S, In, Out any](w *Run, method *ringactor.Method[S, In, Out], key string, in In, options ...ringactor.WorkOption) Future[Out] {
	what := effects.Work{Kind: method.Kind().Name, BuildInput: func() proto.Message { return method.Message(in) }, Options: options}
	return takeFor[Out](w, stored.Step{Sort: stored.Called, Name: method.Name(), Key: key}, what)
}

// Start starts a run of another workflow as a child, which is cancelled, killed and retried with this one.
// This run ends only after the child, unless [Workflow.Using] says otherwise.
//
// With an empty id, the child gets an id that is unique to this step. If you choose the id and a run with it exists
// already, the step fails: with [ErrChildExists] if that run has the same input, and otherwise with [ErrConflict].
func Start[In, Out any](w *Run, child *Workflow[In, Out], id string, in In) Future[Out] {
	what := effects.Work{BuildInput: func() proto.Message { return child.execute.Message(in) }, StartOptions: child.options}
	started := replay.StartChild[Out](w.replay, stored.Step{Sort: stored.Child, Name: child.Name, Key: id}, what)
	return Future[Out]{future{started, child.definition}}
}

// After returns a future that is done after d. The time during which the cluster is down counts.
func (w *Run) After(d time.Duration) Future[struct{}] { return futureOf[struct{}](w.replay.After(d)) }

// At returns a future that is done at a time, or at once if that has passed.
func (w *Run) At(t time.Time) Future[struct{}] { return futureOf[struct{}](w.replay.At(t)) }

// Sleep waits for d. The only error is [ErrCancelled].
func (w *Run) Sleep(d time.Duration) error {
	_, err := w.After(d).Get()
	return err
}

// Transact runs a transaction as one step, as ringactor.Transact describes it. Once Get has returned no error, each of
// the steps has its Result. A refusal of any key is the error of the future. After other errors the transaction is
// tried again, as a call is.
//
//	_, err := workflow.Transact(w, withdraw.On(o.Buyer, o.Cents), deposit.On(o.Seller, o.Cents)).Get()
func Transact(w *Run, steps ...ringactor.Step) Future[struct{}] {
	return futureOf[struct{}](w.replay.Transact(steps))
}

func takeFor[Out any](w *Run, s stored.Step, what effects.Work) Future[Out] {
	return futureOf[Out](replay.TakeFor[Out](w.replay, s, what))
}
