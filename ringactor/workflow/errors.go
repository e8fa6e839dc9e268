package workflow

import (
	"errors"

	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/workflow/internal/replay"
	"github.com/hupe1980/rivven-cluster/ringactor/workflow/internal/stored"
)

// Error is why a step or a run has failed. It is the same in every replay, so a function may depend on it.
// errors.Is compares the reasons, and ringactor.RefusalReason returns the reason.
type Error struct {
	// Reason is the reason that was given to ringactor.Refuse, or the reason of a ringactor.Failure. It is "failed" for
	// any other error.
	Reason string
	Text   string
}

// The errors with a reason of the runtime.
var (
	// ErrCancelled means that a run or a step was cancelled. Its reason is "cancelled".
	ErrCancelled = (*Error)(replay.ErrCancelled)
	// ErrTimeout means that a signal or an outcome has not come in time.
	ErrTimeout = &Error{Reason: "timeout", Text: "nothing has come in time"}
	// ErrKilled is the result of a run that was killed.
	ErrKilled = &Error{Reason: "killed", Text: "the run was killed"}
	// ErrConflict means that a run with the id exists, and was started with another input.
	ErrConflict = &Error{Reason: "conflict", Text: "a run with this id was started with another input"}
	// ErrChildExists means that the id of a child belongs to a run which the step has not started. See [Start].
	ErrChildExists = &Error{Reason: "child_exists", Text: "a run with the id of the child exists already"}
)

func (e *Error) Error() string { return e.Text }

// Is reports whether target is an *Error with the same reason, or an error of ringactor.Refuse with that reason.
func (e *Error) Is(target error) bool {
	if refusal, ok := target.(interface{ HasReason(string) bool }); ok {
		return refusal.HasReason(e.Reason) && replay.MatchesSentinels(e.failure())
	}
	other, ok := target.(*Error)
	return ok && other.Reason == e.Reason
}

// Unwrap returns the same error as a refusal.
func (e *Error) Unwrap() error { return ringactor.Refuse(e.Reason, "%s", e.Text) }

// orNil keeps a nil *Error from becoming an error that isn't nil.
func (e *Error) orNil() error {
	if e == nil {
		return nil
	}
	return e
}

func newError(reason, text string) *Error { return errorFrom(stored.NewFailure(reason, text)) }

// errorFrom and failure convert between an error and its stored form. Both keep the pointer, which may be nil.
func errorFrom(f *stored.Failure) *Error  { return (*Error)(f) }
func (e *Error) failure() *stored.Failure { return (*stored.Failure)(e) }

// asError turns the failure of a run, as a request reports it, back into an *Error.
func asError(err error) error {
	if reason := ringactor.RefusalReason(err); reason != "" {
		return newError(reason, err.Error())
	}
	return err
}

// reasonedError is the error of a request, and also matches the *Error with its reason.
type reasonedError struct {
	error
	reason *Error
}

func (e reasonedError) Unwrap() []error { return []error{e.error, e.reason} }

// withReason is asError for a request whose caller must still tell ErrRefused from ErrRejected.
func withReason(err error) error {
	if reason := ringactor.RefusalReason(err); reason != "" {
		return reasonedError{err, newError(reason, err.Error())}
	}
	return err
}

// oversizedStart is a refusal that also matches ringactor.ErrTooLarge, as a start does that exceeds the limit of all requests.
type oversizedStart struct{ error }

func (e oversizedStart) Unwrap() []error { return []error{e.error, ringactor.ErrTooLarge} }

// startError is withReason for a request that has not started its run.
func startError(err error) error {
	if ringactor.RefusalReason(err) == stored.ReasonTooLarge {
		return oversizedStart{withReason(err)}
	}
	return withReason(err)
}

// isRefusedStart tells an Execute without an effect from an Execute whose run has failed. A run may fail with any
// reason, but every version reports that as a rejection.
func isRefusedStart(err error) bool {
	e, ok := errors.AsType[*ringactor.Error](err)
	return ok && errors.Is(e, ringactor.ErrRefused) &&
		(e.Reason == ErrConflict.Reason || e.Reason == ErrErased.Reason || e.Reason == stored.ReasonTooLarge)
}
