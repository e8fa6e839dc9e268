package workflow

import (
	"fmt"
	"slices"

	"github.com/cespare/xxhash/v2"
	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/serving/turn"
	"github.com/hupe1980/rivven-cluster/ringactor/workflow/internal/effects"
	"github.com/hupe1980/rivven-cluster/ringactor/workflow/internal/postponed"
	"github.com/hupe1980/rivven-cluster/ringactor/workflow/internal/stored"
)

// A parent calls its child with a join, and the child answers with a report when it has ended. So a Failure in place of
// the report always comes from the runtime, and says nothing about the child. Both messages are stored.

func openingOfChild(m stored.Join) opening {
	o := opening{input: m.Input, terms: m.Options, origin: m.Origin}
	if !m.Detached {
		o.ancestors = m.Ancestors
	}
	return o
}

func (j *runTurn) onJoin(m stored.Join) (proto.Message, error) {
	isOwn := m.Origin != 0 && m.Origin == j.Origin
	switch {
	case m.Purpose == stored.ToCancel || m.Purpose == stored.ToKill:
		return nil, j.onCommand(m)
	case j.postponed.JoinMustWait(m):
		return nil, j.postponed.PostponeJoin(m)
	case m.Purpose == stored.ToSignal:
		return stored.Report{}.Message(), j.signalFromParent(m)
	case m.Purpose == stored.ToConfirm:
		return stored.Report{Reused: j.callers.IsReusedBy(m.Origin)}.Message(), nil
	case m.Purpose == stored.ToSettle:
		j.callers.AddSettler(m.Origin)
		return stored.Report{}.Message(), nil
	case !isOwn && m.Intent().Replaces():
		if err := j.vacate(); err != nil {
			return nil, err
		}
	}
	return j.adopt(m), nil
}

// adopt makes the run the child of the turn's sender.
func (j *runTurn) adopt(m stored.Join) proto.Message {
	exists := j.Phase != ""
	isOwn := exists && j.Origin == m.Origin
	reused := exists && !isOwn && (m.Purpose == stored.ToStart || j.Origin != 0)
	var err *Error
	switch {
	case !exists && m.Purpose != stored.ToStart, m.Purpose == stored.ToRejoin && j.callers.IsStrangerTo(m.Origin), !isOwn && j.callers.IsAnotherRun(m):
		err = errorFrom(j.Gone())
	case !exists:
		err = j.begin(openingOfChild(m))
	case j.Phase == stored.Erased: // its input is unknown, so the step may be its parent
	case !isOwn && j.First != xxhash.Sum64(m.Input):
		err = ErrConflict
	case reused && m.Unique:
		err = newError(ErrChildExists.Reason, fmt.Sprintf("the run %.100q exists already: give each child an id of its own, or an empty one", j.ID))
	case m.Purpose == stored.ToRetry:
		err = j.retryForParent()
	}
	if err != nil {
		return stored.Report{Error: err.failure(), Refused: true}.Message()
	}
	return j.callers.AddParent(m.Origin, reused)
}

// retryForParent retries a run that has failed. If that is refused, the parent's function gets the same reason as before.
func (j *runTurn) retryForParent() *Error {
	if j.Failure == nil {
		return nil
	}
	if err := j.onRetry(); err != nil {
		return newError(j.Failure.Reason, fmt.Sprintf("the child %.100q can't be retried, because %v; its error was: %s", j.ID, err, j.Failure.Text))
	}
	return nil
}

// beginAgain handles a parent's retry below feature level 5. From that level on, parents send a join with ToRetry.
func (j *runTurn) beginAgain(input []byte) *Error {
	if j.Phase == "" {
		return errorFrom(j.Gone())
	}
	if err := j.begin(opening{input: input}); err != nil {
		return err
	}
	return j.retryForParent()
}

// Several steps of a parent may use one id, for different runs. So all that it sends to a child carries the origin of
// the child's step, and reaches only the run that this step has started or joined.

// onCommand handles a parent's command to cancel or kill its child.
func (j *runTurn) onCommand(m stored.Join) error {
	obey, why := j.cancelFor, ErrCancelled
	if m.Purpose == stored.ToKill {
		obey, why = j.killFor, ErrKilled
	}
	switch {
	case slices.ContainsFunc(j.postponed.OfStep(m.Origin), postponed.IsStartOfChild):
		j.postponed.WithdrawChild(m.Origin, why.failure())
	case j.postponed.JoinMustWait(m):
		turn.Urge(inner(j.Turn))
		return j.postponed.PostponeJoin(m)
	}
	return obey(m.Origin)
}

// CancelWithParent cancels a child when its parent's function returns, also for [Continue]. The parent then waits
// until the child has compensated and ended. The option does nothing for a run that is no child.
func CancelWithParent() StartOption {
	return StartOption{func(o *effects.StartOptions) { o.ChildPolicy = stored.Bound }}
}

// Detached lets a child go on when its parent ends, continues, is cancelled or is killed. The parent waits only
// until the child has started, which takes a second step. It can still get the child's result, signal it and cancel
// it. Its compensations wait for the child only if it has cancelled it, or has called [Future.Compensate] for it.
// The option does nothing for a run that is no child.
func Detached() StartOption {
	return StartOption{func(o *effects.StartOptions) { o.ChildPolicy = stored.Detached }}
}
