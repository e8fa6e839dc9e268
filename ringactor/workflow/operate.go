package workflow

import (
	"fmt"

	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/serving/turn"
	"github.com/hupe1980/rivven-cluster/ringactor/workflow/internal/journal"
	"github.com/hupe1980/rivven-cluster/ringactor/workflow/internal/stored"
)

// These are the turns for the commands of callers and operators.

func (j *runTurn) onCancel() error { return j.cancelFor(stored.AnyStep) }

func (j *runTurn) cancelFor(origin int64) error {
	if obeys, err := j.callers.Obeys(origin); !obeys {
		return err
	}
	j.cancel()
	return nil
}

func (j *runTurn) cancel() {
	wasStranded := j.effects.TakeUpStranded()
	if j.Cancelled && !wasStranded {
		return
	}
	if !j.Cancelled {
		j.Add(stored.Arrival{Sort: stored.CancelArrival})
	}
	turn.Urge(inner(j.Turn))
	j.advance()
}

func (j *runTurn) onKill() error { return j.killFor(stored.AnyStep) }

func (j *runTurn) killFor(origin int64) error {
	if j.NeedsUndoing() && journal.SenderOf(j.Turn) == "" {
		turn.Urge(inner(j.Turn))
		j.GivenUp, j.Forwards = true, false
		j.Debts = stored.Without(j.Debts, func(d stored.Debt) bool { return !d.HasID() })
		j.expireIn(j.d.retention)
		j.postponed.Wake()
	}
	if obeys, err := j.callers.Obeys(origin); !obeys {
		return err
	}
	j.Load()
	for _, number := range j.OpenSteps() {
		j.effects.KillStep(number)
	}
	turn.Urge(inner(j.Turn))
	j.end(nil, ErrKilled, nil)
	return nil
}

// parkIfStranded parks a run if an operator has removed the work of an open step. It doesn't start the work again by
// itself, because the operator has removed it on purpose.
func (j *runTurn) parkIfStranded() (parked bool) {
	stranded := j.effects.Stranded()
	if len(stranded) > 0 {
		j.park(fmt.Sprintf("an operator has purged or dropped the work of step %d, %s: Retry takes it up again, and Cancel or Kill ends the run", stranded[0], j.AllSteps[stranded[0]]))
	}
	return len(stranded) > 0
}

const retryName = "Retry"

func (j *runTurn) onRetry() error {
	if j.Phase == "" {
		return j.NotFound()
	}
	wasStranded := j.effects.TakeUpStranded()
	if j.Phase == stored.Parked || wasStranded {
		j.Problem = ""
		j.advance()
		return nil
	}
	if err := j.replayer.PrepareRetry(j.effects); err != nil {
		return err
	}
	j.Turn.CancelReminders()
	j.Deadline.Restart(j.Turn.Time())
	j.Phase, j.Ending, j.Lifetime = stored.Running, stored.Ending{}, max(j.Turn.Time().UnixMilli(), j.Lifetime+1)
	j.advance()
	return nil
}
