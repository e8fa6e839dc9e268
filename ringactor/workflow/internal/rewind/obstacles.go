package rewind

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/serving/turn"
	"github.com/hupe1980/rivven-cluster/ringactor/workflow/internal/openwork"
	"github.com/hupe1980/rivven-cluster/ringactor/workflow/internal/stored"
)

// Obstacle is why a run can't be rewound. Summary is Text without what differs between similar runs, such as keys and
// the numbers of steps.
type Obstacle struct{ Summary, Text string }

// Because returns an obstacle that is not about one step.
func Because(format string, args ...any) *Obstacle {
	text := fmt.Sprintf(format, args...)
	return &Obstacle{text, text}
}

// At returns an obstacle that names a step. why continues the sentence.
func (c *Cut) At(number int, why string) *Obstacle {
	return &Obstacle{fmt.Sprintf("the %s %s", groupOf(c.run.AllSteps[number]), why), c.run.DescribeStep(number) + ", " + why}
}

// Check returns what is in the way, or nil. It gets the key's unfinished work, and the steps whose work was purged. What the
// operator can change in the request comes last, so that nobody accepts a repeated effect in vain.
func (c *Cut) Check(work []turn.Work, stranded []int) *Obstacle {
	if len(stranded) > 0 {
		return c.At(stranded[0], "has lost its work to a purge: retry the run first")
	}
	isBusy := map[int]bool{}
	for _, w := range work {
		if number, isCurrent := c.run.StepOf(w.Name); isCurrent {
			isBusy[number] = true
		}
	}
	if o := c.checkSteps(isBusy); o != nil {
		return o
	}
	if o := c.checkPairs(); o != nil {
		return o
	}
	return c.checkConsent()
}

func (c *Cut) checkSteps(isBusy map[int]bool) *Obstacle {
	if o := c.checkRun(); o != nil {
		return o
	}
	if o := c.checkKept(isBusy[c.Target]); o != nil {
		return o
	}
	for number := c.Kept; number < len(c.run.AllSteps); number++ {
		if o := c.checkShed(number, isBusy[number]); o != nil {
			return o
		}
	}
	return nil
}

// checkRun looks for what others have been told, and may have acted on.
func (c *Cut) checkRun() *Obstacle {
	for _, a := range c.run.AllArrivals[c.Arrival:] {
		switch {
		case a.Sort == stored.UpdateArrival && openwork.FateOfUnfinishedUpdates(openwork.Rewind) == openwork.Refuses:
			return Because("the run accepted the update %s after the activity's outcome", a.Signal)
		case a.Sort == stored.CancelArrival:
			return Because("the run was cancelled or timed out after the activity's outcome")
		}
	}
	switch {
	case len(c.run.Cuts) > 0:
		return Because("the run was cancelled at a limit of its journal")
	case c.run.HasGivenUpDebts():
		return Because(stored.DebtsGivenUp)
	case c.run.Phase.IsOpen():
	case c.run.IsChild():
		return Because("the run is a child, and its outcome has been sent to its parent")
	case slices.ContainsFunc(c.run.AllSteps, func(s stored.Step) bool { return s.Sort == stored.Activity && s.Input == 0 }):
		return Because("the run began below feature level 5, so it doesn't know whether a parent has got its outcome")
	}
	return nil
}

const stillWorks = "is open or may still take effect: try again when it has ended"

func (c *Cut) checkKept(isTargetBusy bool) *Obstacle {
	for number, s := range c.run.AllSteps[:c.Kept] {
		if s.Round > c.Kept || s.Round > 0 && number == c.Target {
			return c.At(number, "belongs to a compensation that Retry has repeated")
		}
	}
	switch {
	case c.run.HasCancelled(c.Target):
		return c.At(c.Target, "was cancelled")
	case isTargetBusy:
		return c.At(c.Target, stillWorks)
	case !c.run.AllSteps[c.Target].HasID() && (c.Outcome == Unknown || c.Outcome == Succeeded && c.request.SameID):
		return c.At(c.Target, "began below feature level 5, so its id is no longer known")
	}
	return nil
}

func (c *Cut) checkShed(number int, isBusy bool) *Obstacle {
	s := c.run.AllSteps[number]
	switch s.Sort {
	case stored.Patch, stored.Wait:
		return nil
	case stored.Updated:
		return c.At(number, "has answered its caller")
	case stored.Cancellation:
		if of, _ := strconv.Atoi(s.Name); of < c.Kept && c.run.AllSteps[of].Sort != stored.Timer {
			return c.At(of, "was cancelled after the activity's outcome, which can't be taken back")
		}
		return nil
	}
	switch fate, news := openwork.FateOfStep(s, openwork.Rewind), c.run.LastNews(number); {
	case fate == openwork.Drops:
	case fate == openwork.Refuses:
		return c.At(number, "would be discarded, and a child can't be")
	case isBusy || news == nil || s.Again:
		return c.At(number, stillWorks)
	case stored.IsFailure(news.Error) && !c.run.WasRefused(number):
		return c.At(number, "has an unknown outcome")
	}
	return nil
}

func (c *Cut) checkConsent() *Obstacle {
	for number := c.Kept; number < len(c.run.AllSteps); number++ {
		if s := c.run.AllSteps[number]; (s.Sort == stored.Activity || s.Sort == stored.Called) && !c.mayRepeat(s.Name) {
			return c.At(number, "would be discarded: name it as a step that may repeat if its effect may stay, may happen again, and undoes no step that is kept")
		}
	}
	if o := c.checkNewID(); o != nil {
		return o
	}
	if c.Outcome == Succeeded && !c.request.SameID && !c.request.NewID {
		return c.At(c.Target, "has succeeded: choose the same id, under which a service may repeat its old answer, or a new id, which is a second effect")
	}
	return nil
}

// mayRepeat accepts a transaction if it is named as a whole, or if each of its methods is named.
func (c *Cut) mayRepeat(step string) bool {
	isUnnamed := func(part string) bool {
		return !slices.ContainsFunc(c.request.MayRepeat, func(name string) bool { return isNameOf(part, name) })
	}
	return !isUnnamed(step) || !slices.ContainsFunc(strings.Split(step, "+"), isUnnamed)
}
