package ringactor

import (
	"errors"
	"fmt"

	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/protocol"
)

// The errors of requests, for errors.Is. After all but the first two, the request had no effect.

// ErrUnknownOutcome means that the request may have taken effect, or may still do so.
// It is safe to repeat with the same [WithRequestID].
var ErrUnknownOutcome = partition.ErrUnknownOutcome

// ErrRejected means that the request has taken effect and its answer was deferred, but then the key has
// called Turn.Reject or was deleted. It also replaces an answer that was erased or is gone. See [RefusalReason].
var ErrRejected = partition.ErrRejected

// ErrRequestIDReused means that an earlier request with the same [WithRequestID] and another input has taken effect. This
// one has had none, and returns the earlier one's answer together with the error. If your retries differ from their first
// attempt, for example by a timestamp, treat it as a success. Otherwise two requests have got the same id.
var ErrRequestIDReused = partition.ErrRequestIDReused

// ErrRefused means that the handler or the state machine said no. See [RefusalReason].
var ErrRefused = partition.ErrRefused

// ErrInvalid means that the request is wrong, for example its key, or is [Unhandled].
var ErrInvalid = partition.ErrInvalid

// ErrNotFound means that the cluster doesn't have the kind.
var ErrNotFound = partition.ErrNotFound

// ErrNoLeader means that no leader is known. Try again later.
var ErrNoLeader = partition.ErrNoLeader

// ErrUnavailable means that the partition wasn't reached in time, or the node is stopping. If an
// operator has paused the key, the [Error] has the Reason "paused".
var ErrUnavailable = partition.ErrUnavailable

// ErrBusy means that a limit is reached, such as that of waiting requests. Try again later.
var ErrBusy = partition.ErrBusy

// ErrOverBudget means that the state would grow while a node is at its budget.
// It is a case of [ErrBusy]. Reads and deletes still work.
var ErrOverBudget = partition.ErrOverBudget

// ErrCursorLost means that a watcher would miss events: those behind its cursor are no longer kept,
// or a restore or repair has gone back behind it. It is a case of [ErrInvalid].
var ErrCursorLost = partition.ErrCursorLost

// ErrTooLarge means that a message, a state or a whole turn exceeds its limit.
var ErrTooLarge = partition.ErrTooLarge

// ErrPanicked means that the handler panicked.
var ErrPanicked = partition.ErrPanicked

// ErrUnreadable means that this program can't read the state or an event of one key. A scan, a query or a watch
// yields it together with that key, and goes on if your loop does.
var ErrUnreadable = errors.New("unreadable")

func unreadable(key string, why error) error {
	return fmt.Errorf("key %q is %w: %w", key, ErrUnreadable, why)
}

func endsIteration(err error) bool { return err != nil && !errors.Is(err, ErrUnreadable) }

// Error is the failure of a request, for errors.As. It has a Code, a Message and a Reason.
type Error = partition.Error

// Failed is the answer that an actor receives if its request to [Kind.PID] fails. Its method
// AsError returns an *[Error].
type Failed = partition.Failed

// RefusalReason returns the reason that was given to [Refuse], or "" if err is no such refusal.
// err may be wrapped, and may come from a request or from a handler that a test calls.
func RefusalReason(err error) string { return protocol.RefusalReason(err) }

// FirstReply returns the answer to the earlier request if err is [ErrRequestIDReused], and otherwise nil. It is for actors,
// which get a [Failed]. [Signature.Result] reads a plain Go value from it.
func FirstReply(err error) proto.Message { return protocol.FirstReply(err) }
