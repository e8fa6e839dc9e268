package stored

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"
)

// Everything in this file needs feature level 6, and debts need level 7.

// Limits of rewinds and plans.
const (
	// A run keeps the records of its latest MaxRewinds rewinds, and the ids of its latest MaxPlans plans.
	MaxRewinds = 8
	MaxPlans   = 32
	// MaxPlanID bounds the id of a plan, in bytes.
	MaxPlanID = 64
	// MaxMayRepeat bounds the names that one rewind may repeat.
	MaxMayRepeat = 256
	// MaxMovedBytes bounds the arrivals that a rewind keeps after its cut, because one turn writes them all again.
	MaxMovedBytes = 1 << 20
	// MaxShedIDs bounds Progress.ShedIDs.
	MaxShedIDs = 256
	// MaxDebts bounds Lasting.Debts.
	MaxDebts = 256
)

// The reasons with which a rewind or the line of a plan is refused.
const (
	ReasonNotRewindable = "not_rewindable"
	ReasonChanged       = "changed"
	ReasonGone          = "gone"
)

// RewindRecord tells people of a rewind. No replay reads it.
type RewindRecord struct {
	At time.Time
	// By is the caller's principal, and Plan the id of its plan. Both may be empty.
	By, Plan string
	// Step and Name identify the activity, and Was says how it and the run had ended.
	Step      int
	Name, Was string
	// Shed lists the removed steps.
	Shed string
}

func (r RewindRecord) String() string {
	by := cmp.Or(r.By, "an unnamed caller")
	if r.Plan != "" {
		by += " with the plan " + r.Plan
	}
	text := fmt.Sprintf("rewound by %s at %s to step %d, %s, which had %s", by, r.At.Format(time.RFC3339), r.Step, r.Name, r.Was)
	if r.Shed != "" {
		text += "; shed without undoing: " + r.Shed
	}
	return text
}

// Debt is an effect that has stayed although a rewind has removed its step, and with it the compensation. The debt is
// settled when an activity succeeds under its ID, because the function then knows of the effect again. A run that ends
// with a debt is reported like one whose compensation has failed.
type Debt struct {
	// Step describes the step for people.
	Step string
	// ID is empty if the step can only come again as a second effect.
	ID string
}

// HasID reports whether the run can still settle the debt.
func (d Debt) HasID() bool { return d.ID != "" }

// ReasonShed is the reason of the failure that reports a debt.
const ReasonShed = "shed"

// DebtFailure returns what a run reports about its debts, or nil.
func (l *Lasting) DebtFailure() *Failure {
	if len(l.Debts) == 0 {
		return nil
	}
	var steps []string
	for _, d := range l.Debts {
		steps = append(steps, d.Step)
	}
	return NewFailure(ReasonShed, "nothing has undone the effect of what a rewind has shed: "+strings.Join(steps, "; "))
}

// HasGivenUpDebts reports whether an operator may have undone an effect by hand whose id the run would use again.
func (s *State) HasGivenUpDebts() bool { return s.GivenUp && len(s.Debts) > 0 }

// DebtsGivenUp says why such a run can't go on.
const DebtsGivenUp = "a step that a rewind has shed may have been undone by hand, and a service would ignore it if it came again: start a new run"

// Slot is what the id of a new activity is derived from. The fields are the same as in Step.
type Slot struct {
	Name  string
	Input uint32
	Twins int
}

// ShedID sets the Refusals and the ID with which a new step in a slot begins. A rewind stores one wherever the derived
// id would be wrong for an activity that comes again, for example because a service has refused that id.
type ShedID struct {
	Slot
	Refusals int
	ID       string
}

// Slot returns what the step's id is derived from.
func (s Step) Slot() Slot { return Slot{s.Name, s.Input, s.Twins} }

// ShedIDOf returns the zero value if no rewind has left anything for a slot.
func (p *Progress) ShedIDOf(slot Slot) ShedID {
	if i := slices.IndexFunc(p.ShedIDs, func(id ShedID) bool { return id.Slot == slot }); i >= 0 {
		return p.ShedIDs[i]
	}
	return ShedID{}
}

// AddRewind records a rewind, and forgets the oldest record at the limit.
func (l *Lasting) AddRewind(r RewindRecord) {
	l.Rewinds = append(l.Rewinds[max(len(l.Rewinds)+1-MaxRewinds, 0):], r)
}

// AddPlan records that a plan has taken effect, and forgets the oldest plan at the limit.
func (l *Lasting) AddPlan(id string) {
	l.Plans, l.PlanCount = append(l.Plans[max(len(l.Plans)+1-MaxPlans, 0):], id), l.PlanCount+1
}

// RemembersPlansSince reports whether Plans lists every plan that has taken effect since PlanCount had a value.
func (l *Lasting) RemembersPlansSince(count int) bool { return l.PlanCount-count <= len(l.Plans) }

// IsChild reports whether a parent's step has started or joined a run that has ended. A successor has an origin even
// without a parent, so it lists its own step among the Joiners.
func (l *Lasting) IsChild() bool {
	return len(l.Joiners) > 0 || l.Parent != "" && l.Origin != AnyStep && !l.IsSuccessor
}
