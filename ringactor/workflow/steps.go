package workflow

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/plain"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/turn"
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
)

func (s step) String() string {
	if s.Key != "" {
		return fmt.Sprintf("the %s %s for %.100q", s.Sort, s.Name, s.Key)
	}
	return strings.TrimSpace(fmt.Sprintf("the %s %s", s.Sort, s.Name))
}

func named(options []ringactor.WorkOption, name string) []ringactor.WorkOption {
	return append(slices.Clip(options), ringactor.Named(name))
}

// checkOptions parks the run for options that would make every turn of its key fail.
func (w *Run) checkOptions(options []ringactor.WorkOption, ofCall bool) {
	if err := turn.CheckOptions(options, ofCall); err != nil {
		w.park("%v", err)
	}
}

// Do starts an activity. The workflow's kind needs its function: see ringactor.TypedActivity.Implement. It
// is tried again until it has a result, is refused, or has used up its attempts. The options are
// ringactor.Timeout and ringactor.Tenant.
func Do[In, Out any](w *Run, activity *ringactor.TypedActivity[In, Out], in In, options ...ringactor.WorkOption) Future[Out] {
	w.checkOptions(options, false)
	f := w.take(step{Sort: Activity, Name: activity.Name()}, func() proto.Message { return activity.Message(in) },
		func(t *ringactor.Turn, name string, input proto.Message) { t.RunWith(input, named(options, name)...) })
	f.revoke = (*ringactor.Turn).CancelRun
	return Future[Out]{f}
}

// Call sends a message to a key of a durable kind, on which it takes effect exactly once. The only option
// is ringactor.Timeout.
func Call[S, In, Out any](w *Run, method *ringactor.Method[S, In, Out], key string, in In, options ...ringactor.WorkOption) Future[Out] {
	w.checkOptions(options, true)
	return Future[Out]{w.take(step{Sort: Called, Name: method.Name(), Key: key}, func() proto.Message { return method.Message(in) },
		func(t *ringactor.Turn, name string, input proto.Message) {
			t.CallWith(method.Kind().Name, key, input, named(options, name)...)
		})}
}

// Start starts a run of another workflow as a child, which is cancelled, killed and retried with this one.
// Derive its id from [Run.ID], because a run with the same id and input counts as the same run.
func Start[In, Out any](w *Run, child *Workflow[In, Out], id string, in In) Future[Out] {
	method := child.execute
	if next, known := len(w.taken), w.journal.steps; next < len(known) && known[next].Again {
		method = child.again
	}
	f := w.take(step{Sort: Child, Name: child.Name, Key: id}, func() proto.Message { return method.Message(in) },
		func(t *ringactor.Turn, name string, input proto.Message) {
			t.CallWith(child.Name, id, input, ringactor.Named(name))
		})
	f.revoke = func(t *ringactor.Turn, _ string) { child.cancel.Send(t, id, nothing{}) }
	return Future[Out]{f}
}

// After returns a future that is done after d. The time during which the cluster is down counts.
func (w *Run) After(d time.Duration) Future[struct{}] {
	f := w.take(step{Sort: Timer}, nil, func(t *ringactor.Turn, name string, _ proto.Message) {
		t.Remind(name, d, timerType.Of(strconv.AppendQuote(nil, name), nil))
	})
	f.revoke = (*ringactor.Turn).Cancel
	return Future[struct{}]{f}
}

// timerType is that of a timer's reminder, which has the name of its step.
var timerType = plain.NewType(plain.Name("workflow", "runtime", "Timer"), plain.For[string]())

// Sleep waits for d. The only error is [ErrCancelled].
func (w *Run) Sleep(d time.Duration) error {
	_, err := w.After(d).Get()
	return err
}
