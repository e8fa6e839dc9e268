package durable

import (
	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/serving/turn"
)

// WorkOption configures a call or an activity. Named, Timeout and Tenant of package ringactor return one.
type WorkOption = turn.Option

// CallWith is [Turn.Call] with options: ringactor.Named and ringactor.Timeout. The message has the value
// that it has now.
func (t *Turn) CallWith(kind, key string, message proto.Message, options ...WorkOption) {
	t.inner().CallWith(kind, key, message, options...)
}

// RunWith is [Turn.Run] with options: ringactor.Named, ringactor.Timeout and ringactor.Tenant. The
// message has the value that it has now.
func (t *Turn) RunWith(message proto.Message, options ...WorkOption) {
	t.inner().RunWith(message, options...)
}

// CancelRun cancels the key's unfinished activities that have a name, also those that this turn has
// started so far. The context of a running attempt ends. For each, the key still gets exactly one
// message: a *[Failure] with the reason "cancelled", or the result if that was quicker.
func (t *Turn) CancelRun(name string) { t.inner().CancelRun(name) }

// Cause returns the name of the call or the activity whose answer, result or [Failure] this turn
// handles. It is empty in all other turns, and if that work had no name.
func (t *Turn) Cause() string { return t.inner().Cause() }
