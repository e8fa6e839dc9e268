package stored

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/values/plain"
)

// The versions of the rules by which this package replays a journal. A run takes the newest that all nodes know
// when it starts or continues.
const (
	FirstRules  = 1
	LazySignals = 2 // see the mailbox of package replay
	// LifecycleRules drop the stray branches of updates, take no step during a panic, and keep the unknown fields of
	// an input through Continue. They need feature level 6.
	LifecycleRules = 3
	NewestRules    = LifecycleRules
)

// State is what a key of the workflow stores between two turns: a run if it has a Phase, and otherwise a schedule. It
// is stored as one flat object. Its parts differ in how long they last.
type State struct {
	Lasting
	Progress
	Ending
	ScheduleState

	Phase Phase
	// Layouts lists, by source, the types that may have written the key's values. See layouts.go.
	Layouts map[string][]plain.Layout
}

// Lasting is the part of a run that stays through Continue.
type Lasting struct {
	// First is a hash of the input of its start. Started is later than the start of any run that it has replaced.
	First   uint64
	Started time.Time
	// Lifetime rises with each start, retry and rewind. All who wait for the result share a request id that contains it.
	Lifetime int64
	Waiters  []Waiter

	Attributes map[string]string
	Status     string

	// The other fields need feature level 5.

	// Seed makes the ids of its activities and children unique. Origin identifies the step of the parent that started it.
	Seed, Origin int64
	// Settlers lists the tokens of the parents and schedules that wait until none of its work lingers.
	Settlers []string
	// Ancestors lists the seeds of the runs that can't end before this one, with its parent last.
	Ancestors []int64
	// HasPostponed says that messages may be waiting for the next run. See package postponed.
	HasPostponed bool
	Deadline     *Deadline
	Scheduled    *Occasion

	// These are for observers. Parent is the kind and the key that have started the run.
	Parent string
	Trace  actors.TraceContext
	Notes  []string

	// These need feature level 6. IsSuccessor says that the run has replaced another run. Joiners lists the origins of
	// the latest steps that have got its outcome without having started it.
	IsSuccessor bool
	Joiners     []int64
	// Rewinds and Plans list the latest rewinds and the ids of the latest plans. PlanCount counts all plans.
	Rewinds   []RewindRecord
	Plans     []string
	PlanCount int

	// Debts needs feature level 7. While the run is open, it may still list debts that the run has settled.
	Debts []Debt

	// UniqueChildren is set in all runs that have started at feature level 13 or later. Their steps fail if the child exists
	// already. An older run may rely on getting that child's result instead, also after Continue.
	UniqueChildren bool
}

// Progress describes the current journal, and how far the function has got in it. Continue begins it afresh.
type Progress struct {
	Version, Rules int
	// Generation is in the names of its steps. It rises with each Continue, so that no late outcome is taken for the
	// outcome of another step.
	Generation int64

	Steps, Arrivals, Signals, Bytes int
	// The journal begins here, for as long as its entries are few and small. The others are items. A
	// program can't change an entry here that has a field which it doesn't know, so such a field needs a feature level.
	FirstSteps    []Step
	FirstArrivals []Arrival
	// Consumed is the number of arrivals that the function had used when it last stopped.
	Consumed int
	// Unread is the size of the signals that it hasn't taken.
	Unread    int
	Cancelled bool // an arrival says so
	Problem   string

	// These need feature level 5.

	// Build identifies the executable that has taken the steps from BuildSince on. InputBytes is the size
	// of the inputs of all steps.
	Build                  uint32
	BuildSince, InputBytes int
	// Changed lists the names of the steps that a replay has given another input. Unordered is the name of the steps
	// that have changed their order.
	Changed   []string
	Unordered string

	Cuts            []int // numbers of steps; see maxCuts in package replay
	CancelledBefore bool  // the run was cancelled before its last Continue
	Stage           Stage

	// DelayMs is the time of the timer that comes before the function.
	DelayMs       int64
	Updates       []OpenUpdate
	Waits         []int // the open steps of AwaitStop
	UnreadSignals map[string]int

	// Stack belongs to the panic that has parked the run.
	Stack  string
	Logged *LogPosition

	// These need feature level 6.

	// PassedOver lists the arrivals of the unread signals that are not the latest with their name.
	PassedOver []int
	Watch      *CallWatch
	// Abandoned lists the calls that AbandonCalls has given up, until they are undone, refused or reported.
	Abandoned []int
	// Eager says that the journal began with EagerSignals.
	Eager bool
	// ShedIDs corrects the ids of the activities that a rewind has shed, and that may come again.
	ShedIDs []ShedID
}

// Ending says how a run has ended. It is zero while the run is open, and a retry or a rewind clears it.
type Ending struct {
	Ended   time.Time
	Result  plain.Encoded
	Failure *Failure
	// NotUndone is the error of a compensation, from feature level 5. It is reported unless an operator has given that up.
	NotUndone *Failure
	GivenUp   bool
	// Forwards, from feature level 6, says that a next run is to get its unread signals.
	Forwards bool
}

// ScheduleState is the part of the state that only a schedule uses. It is zero in a run.
type ScheduleState struct {
	Cron  string
	Input plain.Encoded // of its runs
	// Timetable needs feature level 5. It outlasts the Cron of a removed schedule.
	Timetable *Agenda
}

// WasCancelled reports whether the run was cancelled or has timed out, even before its last Continue.
func (s *State) WasCancelled() bool { return s.Cancelled || s.CancelledBefore }

// NeedsUndoing reports whether a failed compensation waits for an operator.
func (s *State) NeedsUndoing() bool { return s.NotUndone != nil && !s.GivenUp }

// CheckImport refuses an open run, because an export lacks the activities, calls and timers that it waits for.
func (s *State) CheckImport() error {
	if s.Phase.IsOpen() || s.Cron != "" || s.Forwards && !s.NeedsUndoing() {
		return errors.New("an open run or a schedule can't be imported, because an export has no pending work: restore a backup instead")
	}
	return nil
}

// OldestReplaceable returns the index of the first waiter whose caller may have left long ago, or -1. It spares one
// request of Await, because all callers of Handle.Result share that.
func (s *State) OldestReplaceable() int {
	shared := slices.IndexFunc(s.Waiters, func(w Waiter) bool { return w.Method == AwaitName })
	for i, w := range s.Waiters {
		if w.Parent == "" && i != shared {
			return i
		}
	}
	return -1
}

// WorkName returns what a run names the call, the activity or the reminder of a step.
func (s *State) WorkName(step int) string { return fmt.Sprintf("%d/%d", s.Generation, step) }

// StepOf is the inverse of WorkName. It returns false for the name of another generation.
func (s *State) StepOf(name string) (int, bool) {
	digits, ok := strings.CutPrefix(name, fmt.Sprintf("%d/", s.Generation))
	step, err := strconv.Atoi(digits)
	return step, ok && err == nil
}

// HasWaiter reports whether a step of a parent waits for the run.
func (s *State) HasWaiter(parent string, origin int64) bool {
	return slices.ContainsFunc(s.Waiters, func(w Waiter) bool { return w.IsStep(parent, origin) })
}

// HasConcluded reports whether the run has ended by the return of its function.
func (s *State) HasConcluded() bool {
	return s.Phase.HasEnded() && s.Phase != Killed && s.Phase != Erased
}

// IsEager reports whether a future takes a signal even if the function doesn't wait for it.
func (s *State) IsEager() bool { return s.Eager || s.Rules < LazySignals }

// IsStuck reports whether the run has waited too long for a call that keeps it from ending.
func (s *State) IsStuck() bool { return s.Watch != nil && s.Watch.Stuck != "" }

// Deadline is the timeout of a run.
type Deadline struct {
	TimeoutMs, AtMs int64
	Passed          bool // and has cancelled the run
}

// IsPending is false if d is nil, or has cancelled its run.
func (d *Deadline) IsPending() bool { return d != nil && !d.Passed }

// Restart lets the timeout begin again at from. It does nothing if d is nil.
func (d *Deadline) Restart(from time.Time) {
	if d != nil {
		d.AtMs = from.UnixMilli() + d.TimeoutMs
	}
}

// Text tells people that the deadline has passed.
func (d *Deadline) Text() string {
	return fmt.Sprint("the run has passed its timeout of ", time.Duration(d.TimeoutMs)*time.Millisecond)
}

// Explain turns the cancellation by a deadline into a timeout. Both d and failure may be nil.
func (d *Deadline) Explain(failure *Failure) *Failure {
	if d == nil || !d.Passed || failure == nil || failure.Reason != ReasonCancelled {
		return failure
	}
	return NewFailure(ReasonTimeout, d.Text()+": "+failure.Text)
}

// DeadlineName names the reminder for a run's timeout. It is stored.
const DeadlineName = "deadline"

// OpenUpdate is an update whose caller waits for its handler.
type OpenUpdate struct {
	Arrival  int
	Token    string
	IsOfTurn bool `json:"-"` // so it needs no token yet
}

// Stage says what an open run does after its function has returned. It is empty before that.
type Stage string

const (
	Settling     Stage = "settling" // it waits for its open steps
	Holding      Stage = "holding"  // its next compensation waits for work that lingers
	Compensating Stage = "compensating"
)

// Waiter is a deferred request for the result.
type Waiter struct {
	Token  string
	Method string
	Parent string // the kind and the key that have asked, if any
	Origin int64  // of the parent's step, from feature level 5
	Reused bool   // see Report
}

// AnyStep is the origin in what was sent below feature level 5, or by something other than a step.
const AnyStep = 0

// IsStep reports whether the waiter is a step of a parent. AnyStep on either side matches all of its steps.
func (w Waiter) IsStep(parent string, origin int64) bool {
	return w.Parent == parent && (w.Origin == origin || w.Origin == AnyStep || origin == AnyStep)
}

// CallWatch follows the calls that keep a run from ending, because nothing else bounds that wait. It is stored.
type CallWatch struct {
	// The reminder was set at this stage, for the calls among so many steps.
	Stage Stage
	Steps int
	// Stuck names a call once the reminder has come. The run then keeps a failing Resume, as a parked run does.
	Stuck string
}

// LogPosition says how far a function has got: it has consumed so many arrivals, and has logged so many lines
// since the last of them. A single count would shift when a deployment adds a line to the past of a run. It is stored.
type LogPosition struct{ Arrivals, Lines int }
