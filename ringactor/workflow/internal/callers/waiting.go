package callers

import (
	"slices"

	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/values/plain"
	"github.com/hupe1980/rivven-cluster/ringactor/workflow/internal/effects"
	"github.com/hupe1980/rivven-cluster/ringactor/workflow/internal/journal"
	"github.com/hupe1980/rivven-cluster/ringactor/workflow/internal/stored"
)

// Waiting keeps the deferred requests of a run during one turn. It alone changes the fields Waiters, Settlers, Joiners
// and Updates of the state.
//
// A request is answered once, in the turn that removes it from its list. All answers of a turn share
// MaxAnswerBytes. The waiters that don't fit get a further turn, and the run can't be replaced before that.
type Waiting struct {
	run     *journal.Journal
	answers *Answers

	// ownResult answers the turn's own update. answeredBytes is the size of all results of updates in the turn.
	ownResult     *effects.UpdateResult
	answeredBytes int
}

// For returns the callers of a run in one turn.
func For(run *journal.Journal, answers *Answers) Waiting { return Waiting{run: run, answers: answers} }

// Answers contains what depends on the types of a workflow. It doesn't change once the workflow is defined.
type Answers struct {
	// Reply gives a waiter the result, and CheckResult returns why this program can't read it.
	Reply       func(t *ringactor.Turn, to stored.Waiter, run *stored.State)
	CheckResult func(result []byte) error
	// OfUpdates holds the types of the results of updates, by name.
	OfUpdates map[string]*plain.Type
	// Resume gives the run a further turn.
	Resume *ringactor.Method[stored.State, struct{}, struct{}]
}

// AnswerWaiters gives the run's outcome to as many waiting callers as fit into one turn, and asks for
// another turn for the rest.
func (c *Waiting) AnswerWaiters() {
	count := min(len(c.run.Waiters), (stored.MaxAnswerBytes-c.answeredBytes)/(len(c.run.Result)+stored.MaxErrorText))
	for _, to := range c.run.Waiters[:count] {
		c.answer(to)
	}
	if c.run.Waiters = c.run.Waiters[count:]; len(c.run.Waiters) > 0 {
		c.answers.Resume.Send(c.run.Turn, c.run.ID, struct{}{})
	}
}

func (c *Waiting) answer(to stored.Waiter) {
	switch {
	case to.Method == stored.JoinName:
		c.rememberJoiner(to.Origin)
		c.run.Turn.Reply(to.Token, c.report(to.Reused))
	case to.Method == stored.LaunchName:
		c.run.Turn.Reply(to.Token, c.Landing())
	case c.run.Failure != nil:
		c.run.Turn.Reject(to.Token, c.run.Failure.Refusal())
	default:
		c.answers.Reply(c.run.Turn, to, c.run.State)
	}
}

// Await returns the result of a run that has one, and otherwise defers the answer.
func (c *Waiting) Await(method string) ([]byte, error) {
	switch t := c.run.Turn; {
	case c.run.Phase == "":
		return nil, c.run.NotFound()
	case c.run.Phase == stored.Completed:
		return c.run.Result, nil
	case c.run.Phase.HasEnded(): // an error would undo the turn, which may have started the run
		c.answer(stored.Waiter{Token: t.Defer()})
	default:
		if oldest := c.run.OldestReplaceable(); oldest >= 0 && len(c.run.Waiters) >= stored.MaxCallers {
			t.Reject(c.run.Waiters[oldest].Token, ringactor.Refuse(stored.ReasonAskAgain, "the run goes on, but %d later requests wait for its result", stored.MaxCallers))
			c.run.Waiters = slices.Delete(c.run.Waiters, oldest, oldest+1)
		}
		c.run.Waiters = append(c.run.Waiters, stored.Waiter{Token: t.Defer(), Method: method, Parent: journal.SenderOf(t)})
	}
	return nil, nil
}
