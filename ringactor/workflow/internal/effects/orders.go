package effects

import (
	"reflect"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/workflow/internal/stored"
)

// Work is what a turn needs in order to start a step. It isn't stored, because every replay supplies it again.
type Work struct {
	Kind       string               // of a call's receiver
	BuildInput func() proto.Message // nil if the step has none
	Options    []ringactor.WorkOption

	Delay   time.Duration // of a timer
	Due     time.Time
	IsFixed bool // it ends at Due even if it is set late

	Target int // the step that a cancellation is for, or the arrival of an update
	Result *UpdateResult

	StartOptions // of a child
}

// IsTimed reports whether a call has a timeout, which is the only option that calls take.
func (what Work) IsTimed() bool { return len(what.Options) > 0 }

// StartOptions collects the options of Workflow.Using.
type StartOptions struct {
	stored.Terms
	ChildPolicy stored.ChildPolicy
	RequestID   string
}

// Order is a step that this replay asks the turn to start, for the first time or again.
type Order struct {
	stored.Step
	Work
	Number  int
	Message proto.Message
	Hash    uint32 // of the message
}

// Equals reports whether two replays ask for the same step, and give an update the same result.
func (s Order) Equals(o Order) bool {
	return s.Step == o.Step && reflect.DeepEqual(s.Result, o.Result)
}

// UpdateResult is how the handler of an update has ended.
type UpdateResult struct {
	Value []byte
	Err   *stored.Failure
}

// ErrContinued replaces the result of a handler that succeeds after the input of Continue was fixed.
var ErrContinued = stored.NewFailure(stored.ReasonUnfinished, "the run continued before the handler of the update returned, so its variables may lack the change: wait until Updating is false before Continue")
