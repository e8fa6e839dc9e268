package stored

import (
	"encoding/json"
	"fmt"
	"strings"

	"google.golang.org/protobuf/types/known/anypb"

	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/transactions"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/protocol"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/values/plain"
)

// Step is something that the function has asked for. Steps are numbered in the order in which it asks.
type Step struct {
	Sort StepSort
	// Name names the activity, the method, the workflow or the patch.
	Name string
	Key  string // of a call or a child
	// Again makes the next replay ask for it once more.
	Again bool

	// The other fields need feature level 5.

	// Lost is set with Again if the step hasn't failed, but has lost its work.
	Lost bool
	// Input is a hash, and Twins counts the earlier steps with the same name and input. The id of an
	// activity is derived from both and from the number of Refusals so far. ID is the random id of an
	// activity that began without a hash.
	Input           uint32
	Twins, Refusals int
	ID              string
	// Since is the number of arrivals when it was last taken again. Round says in which round a compensation took it: see undoing in package replay.
	Since, Round int
	// Joins says that an earlier call may have started the child. Reused says that something else has.
	Joins, Reused bool
	// Shown is the beginning of its input, for the console. For a timer, it is the signal whose wait the timer limits.
	Shown  string
	Policy ChildPolicy
	// Child is set in a call that goes to a child, whatever its id. It is the number of the child's step, plus 1.
	Child int
	// IsSignal marks a call that gives another run a signal.
	IsSignal bool
	// Error is what an update's handler has returned. It is kept because the caller may have left.
	Error *Failure
	// Unasked, from feature level 6, marks a cancellation that followed a failure which Retry has voided.
	Unasked bool
	// Sent, from feature level 6, is the hash of the input with which an activity was taken again, if that differs from Input.
	Sent uint32
}

// Matches reports whether a step in the journal is the one that the function asks for. A child that is asked
// for without an id keeps the id that it has.
func (s Step) Matches(asked Step) bool {
	return s.Sort == asked.Sort && s.Name == asked.Name && s.Child == asked.Child && (s.Key == asked.Key || asked.Key == "" && (s.Sort == Child || s.Child > 0))
}

// HasID reports whether the id of an activity is known.
func (s Step) HasID() bool { return s.ID != "" || s.Input != 0 }

// IsWork reports whether the step can have an effect outside of the run.
func (s Step) IsWork() bool {
	return s.Sort == Activity || s.Sort == Child || s.Sort == Called && s.Name != StartedName
}

// Described returns the sort and the name under which people see a step.
func (s Step) Described() (StepSort, string) {
	switch {
	case s.IsSignal:
		return Signalled, strings.TrimPrefix(s.Name, "go.")
	case s.Sort == Called && s.Name == StartedName:
		return Confirmation, fmt.Sprint("of step ", s.Child-1)
	}
	return s.Sort, s.Name
}

func (s Step) String() string {
	sort, name := s.Described()
	if s.Key != "" && s.Sort != Updated {
		return fmt.Sprintf("the %s %s for %.100q", sort, name, s.Key)
	}
	return strings.TrimSpace(fmt.Sprintf("the %s %s", sort, name))
}

// The names of the patches that this package records itself.
const (
	ContinueMarker = "$continue" // ShouldContinue was true
	RetryMarker    = "$retry"    // the compensations that have failed are called again
)

// ChildPolicy says what becomes of an open child when its parent's function returns. A step keeps the policy with
// which it was taken.
type ChildPolicy string

// These are stored.
const (
	Awaited  ChildPolicy = ""
	Bound    ChildPolicy = "cancel"
	Detached ChildPolicy = "detach"

	// StartedName names the call which follows the start of a detached child.
	StartedName = "$started"
)

// Arrival is something that has reached the run. Their order decides which of two futures was first.
type Arrival struct {
	Sort   ArrivalSort
	Step   int    // of an outcome
	Signal string // the name, also of an update
	Value  plain.Encoded
	Error  *Failure
	AtMs   int64
	// Steps is how many steps the run had taken when this arrived.
	Steps int
	// From feature level 5. Refused says that a step has had no effect, and AfterEnd that the run had ended.
	Refused, AfterEnd bool
	// Attempts of an activity had failed before its outcome, the last of them with LastError.
	Attempts  int
	LastError string
	// Queued says that a signal came before the function had seen the previous arrival, so Poll may look ahead to it.
	Queued bool

	// These need feature level 6.

	// Child is the run that has failed, in the outcome of a child.
	Child RunRef
	// Dropped is set in an update whose caller was told that it is unfinished, once the run is retried.
	Dropped *Position
	// Start is what came with a signal that ForwardSignals may give to a next run.
	Start *Start
}

// Position is where a replay has consumed so many arrivals, and has taken so many steps.
type Position struct{ Arrivals, Steps int }

// IsRetryable reports whether the arrival is the failure of a step that was not cancelled.
func (a Arrival) IsRetryable() bool {
	return a.Sort == OutcomeArrival && a.Error != nil && a.Error.Reason != ReasonCancelled
}

// Size returns how many bytes count towards the limits of a journal.
func (a Arrival) Size() int {
	if a.Error != nil {
		return ArrivalBytes + len(a.Error.Reason) + len(a.Error.Text)
	}
	if a.Start != nil {
		return ArrivalBytes + len(a.Value) + len(a.Start.Input)
	}
	return ArrivalBytes + len(a.Value)
}

// IsForwardable reports whether the arrival is a signal that can start a next run.
func (a Arrival) IsForwardable() bool { return a.Start != nil }

// ArrivalSort says what has arrived.
type ArrivalSort string

const (
	StartArrival   ArrivalSort = "start" // always the first one
	OutcomeArrival ArrivalSort = "outcome"
	SignalArrival  ArrivalSort = "signal"
	UpdateArrival  ArrivalSort = "update"
	CancelArrival  ArrivalSort = "cancel"
	RetriedArrival ArrivalSort = "retried" // an outcome that no longer counts, after a retry or a rewind
	LateArrival    ArrivalSort = "late"    // the outcome of a step that was given up
)

// ArrivalBytes is about what an arrival and its step take beside their texts.
const ArrivalBytes = 256

// The collections of a run's key.
const (
	StepsName    = "steps"
	ArrivalsName = "arrivals"
)

// An entry in the state is written again in each turn, but costs no record of its own. So a short run is a
// single record.
const (
	MaxFirstEntries = 8
	MaxFirstBytes   = 256 // limits the texts of one such entry
)

// KeptResults is how a journal stores the answers of a transaction. Plain Go values stay readable.
type KeptResults struct {
	Shape   uint64 `json:",string"`
	Answers []KeptAnswer
}

// KeptAnswer is the answer of one key in a transaction. It has either a Value or a Binary.
type KeptAnswer struct {
	Type   string
	Value  json.RawMessage `json:",omitempty"`
	Binary []byte          `json:",omitempty"`
}

// KeepResults encodes the answers of a transaction as KeptResults.
func KeepResults(results *transactions.Results) []byte {
	kept := KeptResults{Shape: results.GetShape()}
	for _, packed := range results.GetAnswers() {
		answer := KeptAnswer{Type: protocol.Bare(packed).GetTypeUrl(), Binary: packed.GetValue()}
		if strings.HasPrefix(string(packed.MessageName()), string(plain.Name())+".") && json.Valid(answer.Binary) {
			answer.Value, answer.Binary = answer.Binary, nil
		}
		kept.Answers = append(kept.Answers, answer)
	}
	encoded, _ := json.Marshal(kept) // it has only valid JSON
	return encoded
}

// Results returns the answers as the transaction gave them.
func (k KeptResults) Results() *transactions.Results {
	results := &transactions.Results{Shape: k.Shape}
	for _, answer := range k.Answers {
		results.Answers = append(results.Answers, &anypb.Any{TypeUrl: answer.Type, Value: append(answer.Binary, answer.Value...)})
	}
	return results
}
