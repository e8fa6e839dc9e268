package rewind

import (
	"slices"

	"github.com/hupe1980/rivven-cluster/ringactor/workflow/internal/journal"
	"github.com/hupe1980/rivven-cluster/ringactor/workflow/internal/stored"
)

// pairs relates the steps of a history to their compensations. It is the same for all cuts.
//
// A compensation of a future belongs to that step. Any other belongs to the work before it or after it, and the function
// doesn't say which. So a neighbour of such a compensation may have been undone. It counts as surely undone only if
// that holds both for a function that always adds compensations before their steps, and for one that always adds them after.
type pairs struct {
	// steps has an entry for each step of the history.
	steps []pairing
	// undone lists the steps that may have been undone, in ascending order.
	undone []int
	// firstUndo is the first step of any compensation, and looseUndo an effect of one that isn't exact. Each is -1 if there is none.
	firstUndo, looseUndo int
	// matched is journal.Compensations.Matched, and hasAny says that the replay has found a compensation.
	matched int
	hasAny  bool
}

type pairing struct {
	hasEffect bool
	// isUndo marks the steps of compensations, and hasOwn the steps whose futures have a compensation.
	isUndo, hasOwn bool

	// undoneBy is a step of a compensation that may have undone this step, or 0. The other fields need it.
	undoneBy int
	// isSure says that it was undone, and isExact that the compensation of its own future has done that.
	isSure, isExact bool
	isHalfUndone    bool

	// owedFrom is how many arrivals the function has seen when it adds a compensation for this step that hasn't run, or 0.
	// isSurelyOwed says that the compensation can't be for another step.
	owedFrom     int
	isSurelyOwed bool
}

func pairsOf(run *journal.History, found journal.Compensations) *pairs {
	p := &pairs{steps: make([]pairing, len(run.AllSteps)), firstUndo: -1, looseUndo: -1, matched: found.Matched, hasAny: len(found.All) > 0}
	for number := range p.steps {
		p.steps[number].hasEffect = run.MayHaveEffect(number)
	}
	for _, c := range found.All {
		for _, number := range c.Steps {
			p.steps[number].isUndo = true
		}
		if c.IsExact && len(c.Before) > 0 {
			p.steps[c.Before[0]].hasOwn = true
		}
	}
	p.firstUndo = slices.IndexFunc(p.steps, func(s pairing) bool { return s.isUndo })
	ifAddedBefore, ifAddedAfter, mayAddAfter := map[int]bool{}, map[int]bool{}, true
	for _, c := range found.All {
		before, after := p.candidates(c)
		mayAddAfter = mayAddAfter && (len(before) > 0 || len(after) == 0)
		if p.add(c, before, after, run.GivenUp) {
			ifAddedBefore[p.onlyEffect(after, before)], ifAddedAfter[p.onlyEffect(before, after)] = true, true
		}
	}
	for number := range p.steps {
		if s := &p.steps[number]; s.undoneBy > 0 {
			s.isSure = s.isExact || ifAddedBefore[number] && (ifAddedAfter[number] || !mayAddAfter)
			p.undone = append(p.undone, number)
		}
	}
	return p
}

// candidates leaves out a side whose steps have compensations of their own.
func (p *pairs) candidates(c journal.Compensation) (before, after []int) {
	isTaken := func(side []int) bool {
		return !slices.ContainsFunc(side, func(number int) bool { return !p.steps[number].hasOwn })
	}
	switch takenBefore, takenAfter := isTaken(c.Before), isTaken(c.After); {
	case takenBefore && !takenAfter:
		return nil, c.After
	case takenAfter && !takenBefore:
		return c.Before, nil
	}
	return c.Before, c.After
}

// add marks the steps that a compensation may belong to, and reports whether it has run. A failed compensation that an
// operator has given up may have been made by hand.
func (p *pairs) add(c journal.Compensation, before, after []int, isGivenUp bool) (hasRun bool) {
	by := 0
	if i := slices.IndexFunc(c.Steps, func(number int) bool { return p.steps[number].hasEffect || isGivenUp && !c.IsDone }); i >= 0 {
		by = c.Steps[i]
	}
	if by > 0 && !c.IsExact {
		p.looseUndo = by
	}
	all := slices.Compact(slices.Sorted(slices.Values(slices.Concat(before, after))))
	for _, number := range all {
		switch s := &p.steps[number]; {
		case !s.hasEffect:
		case by > 0:
			s.undoneBy, s.isExact = by, s.isExact || c.IsExact && c.IsDone
			s.isHalfUndone = s.isHalfUndone || !c.IsDone && !isGivenUp
		case !c.IsDone:
			s.owedFrom, s.isSurelyOwed = max(s.owedFrom, c.Consumed), s.isSurelyOwed || len(all) == 1
		}
	}
	return by > 0
}

// onlyEffect returns the single step with an effect on one side of a compensation, or -1. The other side stands in for an empty one.
func (p *pairs) onlyEffect(side, other []int) int {
	if len(side) == 0 {
		side = other
	}
	effects := slices.DeleteFunc(slices.Clone(side), func(number int) bool { return !p.steps[number].hasEffect })
	if len(effects) != 1 {
		return -1
	}
	return effects[0]
}

// isAfterFailure reports whether the cut lies among the compensations. The function has then returned, and the shed
// compensations come again.
func (c *Cut) isAfterFailure() bool { return c.pairs.firstUndo >= 0 && c.pairs.firstUndo < c.Kept }

// isUndone reports whether the cut sheds a compensation that may have undone a step.
func (c *Cut) isUndone(number int) bool {
	return c.pairs.steps[number].undoneBy > 0 && !c.isAfterFailure()
}

// isSpent reports whether a service would ignore a step that came again under its id, although its effect is needed again.
func (c *Cut) isSpent(number int) bool {
	return c.isUndone(number) || c.pairs.steps[number].isUndo && !c.isAfterFailure()
}

// owes reports whether the effect of a step stays, while the run forgets the compensation for it. An operator who
// gives the target a new id has asked for a second effect, so only a compensation that is surely the target's counts then.
func (c *Cut) owes(number int) bool {
	switch s := c.pairs.steps[number]; {
	case !s.hasEffect || s.isSure || c.isAfterFailure():
		return false
	case number >= c.pairs.matched: // a call never comes back with its id, so it isn't reported on a mere suspicion
		return number >= c.Kept && (c.pairs.hasAny || c.run.AllSteps[number].Sort == stored.Activity)
	case number != c.Target:
		return number >= c.Kept && s.owedFrom > 0
	case c.KeepsID():
		return s.owedFrom > c.Arrival
	default:
		return s.isSurelyOwed
	}
}

// comesBack reports whether the target or a shed step has its old id if the function asks for it again.
func (c *Cut) comesBack(number int) bool {
	if number == c.Target {
		return c.KeepsID()
	}
	return c.passesIDOn(number)
}

// addDebts records the effects whose compensations the run forgets.
func (c *Cut) addDebts(h *journal.History) {
	h.Debts = c.run.OpenDebts()
	for number, s := range c.run.AllSteps {
		if !c.owes(number) {
			continue
		}
		debt := stored.Debt{Step: stored.Shortened(c.run.DescribeStep(number), stored.ShownBytes)}
		if c.comesBack(number) {
			debt.ID = c.run.ActivityID(s)
		}
		if debt.ID == "" || !slices.ContainsFunc(h.Debts, func(d stored.Debt) bool { return d.ID == debt.ID }) {
			h.Debts = append(h.Debts, debt)
		}
	}
}
