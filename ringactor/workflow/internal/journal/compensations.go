package journal

import (
	"slices"

	"github.com/hupe1980/rivven-cluster/ringactor/workflow/internal/stored"
)

// Compensations is what a replay has learnt about the compensations of a history. The journal doesn't store it.
type Compensations struct {
	All []Compensation
	// Matched is the number of steps that the deployed function has asked for. Nothing is known about the others.
	Matched int
}

// Compensation describes one compensation, together with those that it has added itself. All numbers are steps.
type Compensation struct {
	// Before and After are what it may undo: the work on either side of the place where it was added. If it was added
	// to the future of a step or a branch, both list that work. IsExact says that the future is that of a step.
	Before, After []int
	IsExact       bool
	// Consumed is the number of arrivals that the function had seen when it added the compensation.
	Consumed int
	// Steps lists what it has taken so far. IsDone says that it has returned, and that none of its steps has failed.
	Steps  []int
	IsDone bool
}

// MayHaveEffect reports whether a step is work that wasn't refused, or that had succeeded before a rewind repeated it.
func (h *History) MayHaveEffect(number int) bool {
	return h.AllSteps[number].IsWork() && (!h.WasRefused(number) || h.LateSuccess(number, len(h.AllSteps)) != nil)
}

// OpenDebts returns the debts whose activities haven't succeeded again under the same id.
func (h *History) OpenDebts() []stored.Debt {
	if len(h.Debts) == 0 {
		return nil
	}
	isKnown := map[string]bool{}
	for number, a := range h.Outcomes() {
		if s := h.AllSteps[number]; s.Sort == stored.Activity && s.HasID() && a != nil && !stored.IsFailure(a.Error) && !h.HasCancelled(number) {
			isKnown[h.ActivityID(s)] = true
		}
	}
	return stored.Without(slices.Clone(h.Debts), func(d stored.Debt) bool { return isKnown[d.ID] })
}
