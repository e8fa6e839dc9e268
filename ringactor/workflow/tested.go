package workflow

import (
	"fmt"

	"github.com/hupe1980/rivven-cluster/internal/process/boundary"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/serving/turn"
)

// test returns nil outside of a harness and a simulation, and for a run from an export.
func (j *journal) test() *boundary.Test {
	if j.t == nil {
		return nil
	}
	return turn.TestOf(inner(j.t))
}

// tellStep describes the steps that a test can't see among the turn's messages and activities.
func (j *journal) tellStep(s *freshStep) {
	switch {
	case !j.test().Listens():
	case s.Sort == Timer:
		turn.Tell(inner(j.t), fmt.Sprint("sets a timer for ", s.delay))
	case s.Sort == Cancellation:
		turn.Tell(inner(j.t), fmt.Sprint("cancels ", j.steps[s.target]))
	}
}

// tellPhase tells a test that the run has been parked or has ended.
func (j *journal) tellPhase() {
	switch {
	case !j.test().Listens():
	case j.Phase == Parked:
		turn.Tell(inner(j.t), "the run is parked: "+j.Problem)
	case j.Failure != nil:
		turn.Tell(inner(j.t), fmt.Sprintf("the run ends as %s: %s", j.Phase, j.Failure.Text))
	default:
		turn.Tell(inner(j.t), fmt.Sprintf("the run completes with %.120s", j.Result))
	}
}
