package protocol

import "github.com/hupe1980/rivven-cluster/actors/partition"

// These reasons say that the version of the app on the leader can't handle some work. Nodes send them to each other, so
// the strings must not change.
const (
	// ReasonUnserved says that the leader's program lacks the kind. The request waits in its router, as
	// it does for a locked key.
	ReasonUnserved = "kind_unserved"
	// ReasonMisfit says that the leader's program lacks an activity, or can't read a message. Such a failure doesn't
	// count towards an activity's limit of attempts.
	ReasonMisfit = "program_misfit"
)

// Misfit converts cause to an error with [ReasonMisfit], which says that this version of the app can't handle the work.
func Misfit(cause error) error {
	return &partition.Error{Code: partition.CodeInvalid, Reason: ReasonMisfit, Message: FailedFrom("", cause).GetMessage()}
}

// ReasonUnknownRequest means that the leader's version doesn't have a request of the runtime. Its code is CodeInvalid.
const ReasonUnknownRequest = "unknown_request"
