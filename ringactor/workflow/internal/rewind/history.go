package rewind

import (
	"slices"

	"github.com/hupe1980/rivven-cluster/ringactor/workflow/internal/journal"
	"github.com/hupe1980/rivven-cluster/ringactor/workflow/internal/openwork"
	"github.com/hupe1980/rivven-cluster/ringactor/workflow/internal/stored"
)

// History returns a copy of the run as it stands after the rewind, ready for a replay. Call it only if Check has
// found nothing. The copy's FirstSteps and FirstArrivals are still the old lists: see journal.Journal.Replace.
func (c *Cut) History() (*journal.History, *Obstacle) {
	h := *c.run
	h.State, h.AllSteps = new(*c.run.State), slices.Clone(c.run.AllSteps[:c.Kept])
	movedBytes := c.cutArrivals(&h)
	c.keepSuccess(&h)
	c.voidUndoneSuccess(&h)
	c.keepDropped(&h)
	c.retake(&h)
	c.passIDsOn(&h)
	c.addDebts(&h)
	c.resetState(&h)
	switch {
	case movedBytes > stored.MaxMovedBytes:
		return nil, Because("the signals and results that came after the activity's outcome have more than %d bytes", stored.MaxMovedBytes)
	case h.Bytes >= stored.MaxBytes:
		return nil, Because("the journal would still be at its limit of %d MiB", stored.MaxBytes>>20)
	case len(h.ShedIDs) > stored.MaxShedIDs:
		return nil, Because("more than %d discarded activities were refused, retried or undone", stored.MaxShedIDs)
	case len(h.Debts) > stored.MaxDebts:
		return nil, Because("the run would owe the compensations of more than %d discarded steps", stored.MaxDebts)
	}
	return &h, nil
}

// cutArrivals voids the activity's outcome, and keeps the later arrivals that don't belong to shed steps. It returns their size.
func (c *Cut) cutArrivals(h *journal.History) (movedBytes int) {
	old := c.run.AllArrivals
	// The void outcome stays in its place. It tells whether the activity was refused, and keeps Poll from looking ahead.
	void := old[c.Arrival]
	void.Sort, void.Value = stored.RetriedArrival, nil
	h.AllArrivals = append(slices.Clone(old[:c.Arrival]), void)
	h.Bytes += void.Size() - old[c.Arrival].Size()
	var removed []int
	for i := c.Arrival + 1; i < len(old); i++ {
		if a := old[i]; c.keeps(a) {
			a.Steps = c.Kept
			a.AfterEnd = a.AfterEnd && h.AllSteps[a.Step].Sort != stored.Activity // an operator may have been told to undo a call
			h.AllArrivals, movedBytes = append(h.AllArrivals, a), movedBytes+a.Size()
		} else {
			removed, h.Bytes = append(removed, i), h.Bytes-a.Size()
		}
	}
	for number := range h.AllSteps {
		removedBefore, _ := slices.BinarySearch(removed, h.AllSteps[number].Since)
		h.AllSteps[number].Since -= removedBefore
	}
	return movedBytes
}

func (c *Cut) keeps(a stored.Arrival) bool {
	if a.Sort == stored.SignalArrival {
		return openwork.FateOfSignals(openwork.Rewind) == openwork.Keeps
	}
	return a.Step < c.Kept
}

// keepSuccess records that the activity has taken effect under the id that it keeps. So Future.Compensate still undoes
// the effect if the repetition fails or is cancelled.
func (c *Cut) keepSuccess(h *journal.History) {
	if c.Outcome == Succeeded && c.KeepsID() && h.LateSuccess(c.Target, c.Kept) == nil {
		a := c.run.AllArrivals[c.Arrival]
		a.Sort, a.AtMs = stored.LateArrival, h.AllArrivals[len(h.AllArrivals)-1].AtMs
		h.AllArrivals, h.Bytes = append(h.AllArrivals, a), h.Bytes+a.Size()
	}
}

// voidUndoneSuccess keeps Future.Compensate from undoing the same success a second time.
func (c *Cut) voidUndoneSuccess(h *journal.History) {
	for i, a := range h.AllArrivals {
		if a.Sort == stored.LateArrival && a.Step == c.Target && !stored.IsFailure(a.Error) && c.isUndone(c.Target) {
			h.AllArrivals[i].Sort = stored.RetriedArrival
		}
	}
}

// keepDropped stops the handlers at the cut whose callers were told that their updates are unfinished.
func (c *Cut) keepDropped(h *journal.History) {
	for _, number := range h.UnfinishedUpdates() {
		if slices.ContainsFunc(h.Updates, func(u stored.OpenUpdate) bool { return u.Arrival == number }) {
			continue
		}
		at := stored.Position{Arrivals: c.Arrival, Steps: c.Kept}
		if earlier := h.AllArrivals[number].Dropped; earlier != nil {
			at = stored.Position{Arrivals: min(at.Arrivals, earlier.Arrivals), Steps: min(at.Steps, earlier.Steps)}
		}
		h.AllArrivals[number].Dropped = &at
	}
}

// retake marks the activity, and the kept steps that a shed step or the end of the run has stopped.
func (c *Cut) retake(h *journal.History) {
	for _, number := range h.OpenSteps() {
		switch s, hasEnded := &h.AllSteps[number], c.run.Phase.HasEnded(); {
		case number == c.Target, s.Sort == stored.Timer && (hasEnded || c.run.HasCancelled(number)):
			s.Again = true
		case s.Sort == stored.Child && hasEnded: // it is detached
			s.Again, s.Lost = true, true
		}
	}
	if c.Outcome != Refused && !c.KeepsID() { // a refused activity gets its new id when it is issued
		renewID(h, c.Target)
	}
}

// resetState removes what the state says of the shed part. The next replay counts the unread signals again.
func (c *Cut) resetState(h *journal.History) {
	isShed := func(number int) bool { return number >= c.Kept }
	for _, s := range c.run.AllSteps[c.Kept:] {
		h.Bytes -= len(s.Key)
	}
	h.Phase, h.Ending, h.Problem, h.Stack, h.Stage, h.Watch = stored.Running, stored.Ending{}, "", "", "", nil
	h.Steps, h.Arrivals, h.Consumed = c.Kept, len(h.AllArrivals), min(h.Consumed, c.Arrival)
	h.BuildSince, h.InputBytes = min(h.BuildSince, c.Kept), h.InputBytes/len(c.run.AllSteps)*c.Kept
	h.Waits, h.Abandoned = stored.Without(slices.Clone(h.Waits), isShed), stored.Without(slices.Clone(h.Abandoned), isShed)
	if h.Logged != nil && h.Logged.Arrivals > c.Arrival { // all lines before the cut have been logged
		h.Logged = &stored.LogPosition{Arrivals: c.Arrival + 1}
	}
	if h.Generation == h.Started.UnixMilli() { // after Continue, a replay couldn't restore what earlier generations have set
		h.Status, h.Attributes = "", nil
	}
}
