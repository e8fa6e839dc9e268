package stored

import (
	"cmp"
	"slices"

	"github.com/hupe1980/rivven-cluster/ringactor"
)

// Failure is the stored form of workflow.Error, and their pointers convert to each other. It is deliberately no
// error, so the compiler keeps it from reaching an app that expects a *workflow.Error.
type Failure struct {
	Reason string
	Text   string
}

// NewFailure cuts long texts. An empty reason becomes "failed".
func NewFailure(reason, text string) *Failure {
	return &Failure{Reason: cmp.Or(Shortened(reason, MaxErrorText), "failed"), Text: Shortened(text, MaxErrorText)}
}

// Shortened returns a copy whose texts are cut at a limit, or nil for nil.
func (f *Failure) Shortened(limit int) *Failure {
	if f == nil {
		return nil
	}
	return &Failure{Reason: Shortened(f.Reason, limit), Text: Shortened(f.Text, limit)}
}

// Refusal returns the error with which a turn refuses or rejects a request. f must not be nil.
func (f *Failure) Refusal() error { return (*refusal)(f) }

type refusal Failure

func (r *refusal) Error() string { return r.Text }
func (r *refusal) Unwrap() error { return ringactor.Refuse(r.Reason, "%s", r.Text) }

// IsFailure reports whether the error of a step, which may be nil, means that it has not succeeded.
func IsFailure(f *Failure) bool { return f != nil && f.Reason != ReasonBadResult }

// The reasons of the errors that package workflow exports.
const (
	ReasonCancelled = "cancelled"
	ReasonTimeout   = "timeout"
	ReasonKilled    = "killed"
	ReasonConflict  = "conflict"
	ReasonErased    = ringactor.ReasonErased
)

// ReasonBadResult is the reason of a step that has succeeded, but whose result can't be kept.
const ReasonBadResult = "bad_result"

// Further reasons of the runtime.
const (
	ReasonLost         = "lost"
	ReasonPurged       = "purged"
	ReasonDropped      = "dropped"
	ReasonNotRetryable = "not_retryable"
	ReasonNotErasable  = "not_erasable"
	ReasonNotReady     = "not_ready"
	ReasonEnded        = "ended"
	ReasonUnfinished   = "unfinished"
	ReasonTooLarge     = "too_large"
)

// ReasonAskAgain is the reason of a request for the result that has made room for a later request.
const ReasonAskAgain = "ask_again"

// IsUncertain reports whether a step may have taken effect in spite of its error. An app that refuses with one of
// these reasons usually passes on what it was told, so that counts too.
func IsUncertain(e *Failure) bool {
	return slices.Contains([]string{
		ReasonTimeout, ReasonCancelled, ReasonKilled, ReasonBadResult, ReasonLost, ReasonPurged, ReasonDropped, "attempts", "crashed", "deleted", "no_such_kind", "results_lost",
		ReasonErased,
	}, e.Reason)
}
