package stored

// Phase says how far a run has got. workflow.Phase has the same values.
type Phase string

// The phases. The last five are final.
const (
	Running Phase = "running"
	// Parked waits for a corrected function, or for an operator. It still keeps all that arrives.
	Parked    Phase = "parked"
	Completed Phase = "completed"
	Failed    Phase = "failed"
	Cancelled Phase = "cancelled"
	Killed    Phase = "killed"
	// Erased is a run that had ended, and of which only the id and the times are left.
	Erased Phase = "erased"
)

// IsOpen reports whether a run exists, and can still take steps.
func (p Phase) IsOpen() bool { return p == Running || p == Parked }

// HasEnded reports whether a run has reached a final phase. It is false for a key without a run.
func (p Phase) HasEnded() bool { return p != "" && !p.IsOpen() }

// StepSort says what a step does. workflow.StepSort has the same values.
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

// Further sorts that people see. The journal stores them as calls.
const (
	Signalled    StepSort = "signal"       // to another run
	Confirmation StepSort = "confirmation" // that a detached child has started
)
