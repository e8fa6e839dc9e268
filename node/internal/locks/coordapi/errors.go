package coordapi

import (
	"errors"
	"fmt"

	"github.com/hupe1980/rivven-cluster/internal/sameerror"
)

// The errors of a [Backend]. Package coord describes those that users see.
var (
	ErrNotFound        = sameerror.New(sameerror.NotFound, "not found")
	ErrConditionFailed = errors.New("a condition is false")
	ErrLeaseEnded      = errors.New("the lease has ended, or never existed")
	ErrLocked          = errors.New("the lock is held")
	ErrHistoryLost     = errors.New("the changes after this revision are not known: list the keys again")
	ErrInvalid         = sameerror.New(sameerror.Invalid, "invalid request")
	ErrLimit           = errors.New("a limit would be exceeded")
	ErrUnsupported     = errors.New("not all nodes support this yet")
	ErrUnavailable     = sameerror.New(sameerror.Unavailable, "the cluster is unavailable, the request had no effect")
	ErrUnknownOutcome  = sameerror.New(sameerror.UnknownOutcome, "the request may or may not take effect")
	// ErrClaimReleased means that the claim is not in the queue, and its number can't be used again.
	ErrClaimReleased = errors.New("the claim was released")
)

// ConditionError is the error of a transaction with a false condition. It matches
// [ErrConditionFailed].
type ConditionError struct {
	Index   int // of the first false condition
	Message string
}

func (e *ConditionError) Error() string { return e.Message }

// Unwrap returns ErrConditionFailed.
func (e *ConditionError) Unwrap() error { return ErrConditionFailed }

// Errorf returns an error with a text of its own that matches one of the errors of this package.
func Errorf(sort error, format string, args ...any) error {
	return &describedError{sort, fmt.Sprintf(format, args...)}
}

type describedError struct {
	sort error
	text string
}

func (e *describedError) Error() string { return e.text }
func (e *describedError) Unwrap() error { return e.sort }
