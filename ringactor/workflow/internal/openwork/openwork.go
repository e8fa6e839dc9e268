// Package openwork says what becomes of each sort of a run's open work when something ends or interrupts the run.
// Package workflow decides by this table, the manual prints it, and TestOpenWork tries every cell.
//
// The table decides which steps a run takes when it is replayed. So a changed cell needs a new version of the journal's
// rules, or older runs would no longer match their journals.
package openwork

// Work is something that a run has begun or accepted, and has not finished.
type Work uint8

// The sorts of work. A branch or a handler is working while it waits for an activity, a call or an awaited child.
const (
	Activity Work = iota
	Call          // includes deferred calls, transactions, and signals to other runs
	Timer
	Child
	BoundChild
	DetachedChild
	WorkingBranch
	IdleBranch
	WorkingHandler // includes a sleeping handler, and a sleeping branch that it awaits
	IdleHandler
	StrayBranch // a sleeping branch that a handler has started and doesn't await
	Signal      // a signal that the function has not read
	Compensation
	Works // the number of sorts of work
)

// Event is something that ends or interrupts a workflow's run, such as a failure or a cancellation.
type Event uint8

// The events. Retry follows a failure, and Replacement follows any end. Rewind is about the work that has begun after
// its cut, because it keeps all earlier work.
const (
	Return Event = iota
	Failure
	Panic
	Continue
	Cancel
	Timeout
	Kill
	Retry
	Replacement
	Rewind
	Events // the number of events
)

// Fate is what a run does with open work. The values are the words of the manual.
type Fate string

// What a run can do with open work.
const (
	Waits   Fate = "waits"   // the event takes full effect only when the work has ended
	Cancels Fate = "cancels" // the work is told to end
	Keeps   Fate = "keeps"   // the work outlasts the event
	Drops   Fate = "drops"   // the run gives the work up, and records that
	Refuses Fate = "refuses" // the event is refused, even after the work has ended
	None    Fate = "-"       // nothing is left to do
)

var table = [Works][Events]Fate{
	// Return, Failure, Panic, Continue, Cancel, Timeout, Kill, Retry, Replacement, Rewind
	Activity:       {Waits, Waits, Keeps, Waits, Cancels, Cancels, Cancels, Waits, Waits, Waits},
	Call:           {Waits, Waits, Keeps, Waits, Waits, Waits, Drops, Waits, Waits, Waits},
	Timer:          {Cancels, Cancels, Keeps, Cancels, Cancels, Cancels, Cancels, Keeps, None, Drops},
	Child:          {Waits, Waits, Keeps, Waits, Cancels, Cancels, Cancels, Waits, Waits, Refuses},
	BoundChild:     {Cancels, Cancels, Keeps, Cancels, Cancels, Cancels, Cancels, Drops, None, Refuses},
	DetachedChild:  {Keeps, Keeps, Keeps, Keeps, Keeps, Keeps, Keeps, Keeps, Keeps, Refuses},
	WorkingBranch:  {Waits, Waits, Keeps, Waits, Cancels, Cancels, Cancels, Waits, Waits, Waits},
	IdleBranch:     {Drops, Drops, Keeps, Drops, Cancels, Cancels, Cancels, Keeps, None, Drops},
	WorkingHandler: {Waits, Waits, Keeps, Waits, Cancels, Cancels, Drops, None, Waits, Refuses},
	IdleHandler:    {Drops, Drops, Keeps, Drops, Cancels, Cancels, Drops, Drops, None, Refuses},
	StrayBranch:    {Drops, Drops, Keeps, Drops, Cancels, Cancels, Cancels, Keeps, None, Refuses},
	Signal:         {Drops, Drops, Keeps, Keeps, Drops, Drops, Drops, Keeps, Drops, Keeps},
	Compensation:   {None, Waits, Keeps, Drops, Waits, Waits, Drops, None, None, Drops},
}

// At returns what a run does with this sort of open work when the event happens.
func (w Work) At(e Event) Fate { return table[w][e] }
