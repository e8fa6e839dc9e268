package workflow

import (
	"slices"
	"time"

	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/serving/settings"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/serving/turn"
	"github.com/hupe1980/rivven-cluster/ringactor/workflow/internal/stored"
)

// These are the turns for the questions of callers and operators.

func (j *runTurn) onStatus() (Status, error) {
	if j.Phase == "" {
		return Status{}, j.NotFound()
	}
	if j.Phase.IsOpen() {
		j.Load()
		j.parkIfStranded()
	}
	if j.Phase != stored.Running {
		return statusOf(j.State, j.ID), nil
	}
	v := j.replayer.Preview()
	if v.Problem != "" { // nothing has arrived since the deployment
		j.advance()
		return statusOf(j.State, j.ID), nil
	}
	if j.Watch == nil && len(v.Orders) == 0 { // it may have waited since before an upgrade
		j.watchCalls(v)
	}
	status := statusOf(j.State, j.ID)
	if v.Delay != "" && len(j.d.updates) > 0 {
		status.Notes = append(status.Notes, v.Delay)
	}
	return status, nil
}

func statusOf(s *stored.State, id string) Status {
	return Status{
		ID: id, Phase: Phase(s.Phase), Text: s.Status, Problem: s.Problem, Error: errorFrom(s.Failure),
		Version: s.Version, Steps: s.Steps, Started: s.Started, Ended: s.Ended, Lifetime: s.Lifetime, Attributes: s.Attributes,
		Cancelled: s.WasCancelled(), Unread: s.UnreadSignals, CompensationError: errorFrom(s.NotUndone), Notes: slices.Concat(advice(s), postponedNote(s), s.Notes, rewindNotes(s)),
	}
}

// advice says why a run doesn't end as somebody may expect.
func advice(s *stored.State) []string {
	switch {
	case s.NeedsUndoing() && s.NotUndone.Reason == stored.ReasonShed:
		return []string{"a rewind has discarded a step whose effect stays: undo that by hand, and then end this report with Kill"}
	case s.NeedsUndoing() && len(s.Debts) > 0:
		return []string{"a compensation has failed: Retry repeats it, and Kill gives it up", s.DebtFailure().Text}
	case s.NeedsUndoing():
		return []string{"a compensation has failed: Retry repeats it, and Kill gives it up"}
	case s.Phase == stored.Running && s.Stage == stored.Holding:
		return []string{"the compensations wait, because a step that was given up may still take effect: Kill ends the run without them"}
	case s.IsStuck():
		return []string{settings.Unanswered + ": " + s.Watch.Stuck}
	case s.Phase == stored.Killed:
		return []string{"Kill dropped any compensations that had not run"}
	case !s.WasCancelled():
	case s.Phase == stored.Parked:
		return []string{"the run was cancelled, but can't go on while it is parked: Kill ends it without compensations"}
	case s.Phase == stored.Running && s.Stage == "":
		return []string{"the run was cancelled, but its function goes on: Kill ends it without compensations"}
	case s.Phase == stored.Running:
		return []string{"the run was cancelled, and waits for its open steps: Kill ends it at once"}
	case s.Phase == stored.Completed:
		return []string{"the run was cancelled, but its function went on and completed"}
	}
	return nil
}

func postponedNote(s *stored.State) []string {
	if !s.HasPostponed {
		return nil
	}
	return []string{"messages wait for the next run with this id, and are listed as the key's deferred work"}
}

func (j *runTurn) onSteps() (all []Step, _ error) {
	if j.Phase == "" {
		return nil, j.NotFound()
	}
	j.Load()
	failing, errorBytes := turn.FailingOf(inner(j.Turn)), stored.ShownErrorBytes/max(j.Steps, 1)
	textBytes := min(stored.ShownBytes, errorBytes)
	for number, a := range j.Outcomes() {
		s, attempts := j.AllSteps[number], failing[j.WorkName(number)]
		shown := Step{Detached: s.Policy == stored.Detached, Key: stored.Shortened(s.Key, textBytes), Reused: s.Reused, Attempts: attempts.Attempts, LastError: stored.Shortened(attempts.Error, errorBytes)}
		sort, name := s.Described()
		shown.Sort, shown.Name = StepSort(sort), name
		if s.Sort == stored.Updated {
			shown.Key, shown.Error = "", errorFrom(s.Error.Shortened(errorBytes))
		}
		if a != nil {
			shown.Ended, shown.Result, shown.Error = time.UnixMilli(a.AtMs).UTC(), stored.Shortened(string(a.Value), textBytes), errorFrom(a.Error.Shortened(errorBytes))
			shown.Attempts, shown.LastError = a.Attempts, stored.Shortened(a.LastError, errorBytes/2)
		} else if s.Sort == stored.Timer && j.HasCancelled(number) {
			shown.Error = ErrCancelled
		}
		all = append(all, shown)
	}
	for i, a := range j.AllArrivals {
		if a.Sort == stored.RetriedArrival || a.Sort == stored.OutcomeArrival && i < j.AllSteps[a.Step].Since {
			all[a.Step].Retries++
		}
		if a.Sort == stored.LateArrival && all[a.Step].Error != nil {
			all[a.Step].LateResult = stored.Shortened(string(a.Value), textBytes)
		}
	}
	return all, nil
}
