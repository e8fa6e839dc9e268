package turn

import (
	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/internal/featurelevel"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/state/messages"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/wire/protocol"
)

// Work that is only suspected of ending processes keeps its place, like any work that has failed. But its next
// attempt never comes due by itself, because that could take down one node after the other again.

// isSuspected reports whether a turn that has not failed for good was refused because of crashes.
func isSuspected(failed *partition.Failed) bool {
	return failed.GetCode() == partition.CodePanicked && failed.GetReason() == messages.ReasonCrashed
}

// leftToOperator returns the record with which a message or an activity waits to be retried or dropped.
func leftToOperator(it *messages.Pending, why *partition.Failed, level uint32) *messages.Pending {
	next := it.Rescheduled(messages.SetAsideMs)
	next.Error = protocol.Encodable(why.GetMessage(), maxErrorText)
	next.Failures++
	if it.GetPlace() == messages.Activities && level >= featurelevel.Programs {
		next.Misfits++ // it keeps its attempts
	}
	return next
}
