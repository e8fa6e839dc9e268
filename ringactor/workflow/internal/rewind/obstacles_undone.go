package rewind

import (
	"fmt"
	"slices"
	"strings"

	"github.com/hupe1980/rivven-cluster/ringactor/workflow/internal/stored"
)

// This file has the obstacles that keep a step and its compensation together. Naming a step removes none of them.

// checkPairs also says which rewind would be right, if this one keeps a step that was undone.
func (c *Cut) checkPairs() *Obstacle {
	if o := c.checkKnown(); o != nil || c.isAfterFailure() {
		return o
	}
	i := slices.IndexFunc(c.pairs.undone, func(number int) bool { return number < c.Kept && number != c.Target })
	if i < 0 {
		return c.checkUndone()
	}
	number, verb := c.pairs.undone[i], "may have undone"
	if c.pairs.steps[number].isSure {
		verb = "has undone"
	}
	advice, where := c.advise()
	o := c.At(c.pairs.steps[number].undoneBy, fmt.Sprintf("%s the %s, which would stay: %s", verb, groupOf(c.run.AllSteps[number]), advice))
	o.Text += where
	return o
}

// checkKnown refuses to shed steps that may be compensations, if the replay hasn't got as far as them. A single step
// is let through if the function has added no compensation, because it would have nothing to undo.
func (c *Cut) checkKnown() *Obstacle {
	mayHaveUndone := c.run.Phase == stored.Failed || c.run.Phase == stored.Cancelled || c.run.Stage == stored.Compensating || c.run.Stage == stored.Holding
	if !mayHaveUndone || c.pairs.matched < c.Kept || c.isAfterFailure() { // a later check refuses a function that doesn't match the kept steps
		return nil
	}
	isSuspected := c.pairs.hasAny
	for number := c.pairs.matched; number < len(c.pairs.steps); number++ {
		if c.pairs.steps[number].hasEffect && isSuspected {
			return c.At(number, "may belong to a compensation, and the deployed function doesn't match it: deploy one that does, for example with Patched")
		}
		isSuspected = isSuspected || c.pairs.steps[number].hasEffect
	}
	return nil
}

// checkUndone is for a cut that keeps no step that may have been undone.
func (c *Cut) checkUndone() *Obstacle {
	for _, number := range c.pairs.undone {
		switch s := c.pairs.steps[number]; {
		case s.isHalfUndone:
			return c.At(s.undoneBy, "belongs to a compensation that has neither finished nor been given up: try again when it has")
		case number != c.Target && !s.isSure && c.run.AllSteps[number].Sort == stored.Activity:
			return c.At(number, fmt.Sprintf("is next to a compensation, and the run can't tell whether the %s has undone it: "+
				"give the steps on either side their compensations with Future.Compensate, or start a new run", groupOf(c.run.AllSteps[s.undoneBy])))
		}
	}
	if c.pairs.looseUndo >= 0 && slices.ContainsFunc(c.run.OpenDebts(), stored.Debt.HasID) {
		return c.At(c.pairs.looseUndo, "may have undone a step that an earlier rewind has discarded: start a new run")
	}
	return nil
}

// advise names the latest activity from which the run would take all undone steps again. where adds its number.
func (c *Cut) advise() (advice, where string) {
	undone := c.pairs.undone
	for i, a := range slices.Backward(c.run.AllArrivals) {
		keepsNone := a.Steps <= undone[0] || a.Step == undone[0] && (len(undone) == 1 || a.Steps <= undone[1])
		if !keepsNone || !isOutcomeOfActivity(c.run, i) {
			continue
		}
		better, name := cutAt(c.run, Request{NewID: true}, c.pairs, i), strings.TrimPrefix(c.run.AllSteps[a.Step].Name, "go.")
		o := better.checkSteps(nil)
		if o == nil {
			o = better.checkUndone()
		}
		if o != nil {
			return fmt.Sprintf("a rewind to %s is refused too, because %s", name, o.Summary), ""
		}
		return fmt.Sprintf("rewind to %s with a new id instead", name), fmt.Sprintf(" (step %d)", a.Step)
	}
	return "no rewind goes back far enough, so start a new run", ""
}

// checkNewID makes the operator ask for a new id wherever it is a second effect if the compensation was meant for another step.
func (c *Cut) checkNewID() *Obstacle {
	if c.request.NewID {
		return nil
	}
	for _, number := range c.pairs.undone {
		s, isChosen := c.pairs.steps[number], number == c.Target && c.Outcome != Refused && (c.request.SameID || c.Outcome == Succeeded)
		if c.isUndone(number) && c.run.AllSteps[number].Sort == stored.Activity && (!s.isExact || isChosen) {
			return c.At(number, fmt.Sprintf("was compensated by the %s, and a service would ignore it under its old id: choose a new id", groupOf(c.run.AllSteps[s.undoneBy])))
		}
	}
	return nil
}
