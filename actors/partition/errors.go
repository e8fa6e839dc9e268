package partition

import (
	"context"
	"errors"
	"fmt"
	"reflect"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/anypb"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/internal/sameerror"
)

// The errors of the partition manager's answers, for errors.Is. Each [Code] has one. Except for [ErrRefused], they also
// match the errors with their names in packages consensus and coord.
var (
	ErrNoLeader       = errors.New("no leader known, it had no effect")
	ErrInvalid        = sameerror.New(sameerror.Invalid, "invalid request")
	ErrAlreadyExists  = errors.New("already exists")
	ErrNotFound       = sameerror.New(sameerror.NotFound, "not found")
	ErrNotEnoughNodes = errors.New("not enough nodes")
	ErrUnknownOutcome = sameerror.New(sameerror.UnknownOutcome, "outcome unknown")
	ErrBusy           = sameerror.New(sameerror.Busy, "busy, it had no effect")
	ErrUnavailable    = sameerror.New(sameerror.Unavailable, "unavailable")
	ErrRefused        = errors.New("refused by the handler")
	ErrTooLarge       = sameerror.New(sameerror.TooLarge, "too large")
	ErrPanicked       = errors.New("the handler panicked")
	ErrRejected       = errors.New("rejected after it was accepted")
)

// ErrRequestIDReused means that an earlier request with the same id and another input has taken effect, and this one
// has had none. [Error.FirstReply] has the reply to the earlier one.
var ErrRequestIDReused = errors.New("an earlier request with this id has taken effect")

// ErrOverBudget means that a request would grow the state while a node with a replica is at its
// budget. It is a case of [ErrBusy], so the request had no effect. Reads and deletes still work.
var ErrOverBudget = sameerror.New(sameerror.OverBudget, "a node is at its budget, it had no effect")

// ErrCursorLost means that a watcher can't continue without missing events. It is a case of
// [ErrInvalid].
var ErrCursorLost = errors.New("the cursor can't be continued")

// reasonCursorLost is sent between nodes.
const reasonCursorLost = "cursor_lost"

// reasonOverBudget is sent between nodes, and is the same in package consensus.
const reasonOverBudget = "over_budget"

// ReasonDeadline is the reason of a failure with CodeUnavailable or CodeUnknownOutcome whose
// request ran out of time. Its error also matches [context.DeadlineExceeded].
const ReasonDeadline = "deadline_exceeded"

var sentinels = map[Code]error{
	CodeNoLeader:       ErrNoLeader,
	CodeInvalid:        ErrInvalid,
	CodeAlreadyExists:  ErrAlreadyExists,
	CodeNotFound:       ErrNotFound,
	CodeNotEnoughNodes: ErrNotEnoughNodes,
	CodeUnknownOutcome: ErrUnknownOutcome,
	CodeBusy:           ErrBusy,
	CodeUnavailable:    ErrUnavailable,
	CodeRefused:        ErrRefused,
	CodeTooLarge:       ErrTooLarge,
	CodePanicked:       ErrPanicked,
	CodeRejected:       ErrRejected,

	CodeRequestIDReused: ErrRequestIDReused,
}

// Error is a [Failed] answer as an error.
type Error struct {
	Code    Code
	Message string
	Leader  uint64 // id of the node that leads the metadata group, 0 where it is unknown
	Reason  string // given by the application where Code is CodeRefused or CodeRejected
	// FirstReply is set where Code is CodeRequestIDReused. ringactor.FirstReply decodes it.
	FirstReply *anypb.Any
}

// ReasonShare is the reason of an [ErrInvalid] for a topic that would take a team beyond its share of the cluster.
const ReasonShare = "share"

func (e *Error) Error() string { return e.Message }

// Is reports whether target is the error of the code, or one of ringactor.Refuse with the application's reason.
func (e *Error) Is(target error) bool {
	if refusal, ok := target.(interface{ HasReason(string) bool }); ok {
		return (e.Code == CodeRefused || e.Code == CodeRejected || e.Code == CodeUnspecified) && refusal.HasReason(e.Reason)
	}
	if sameerror.Has(target, sameerror.OverBudget) {
		return e.Code == CodeBusy && e.Reason == reasonOverBudget
	}
	if target == ErrCursorLost {
		return e.Code == CodeInvalid && e.Reason == reasonCursorLost
	}
	if target == context.DeadlineExceeded {
		return e.Reason == ReasonDeadline && (e.Code == CodeUnavailable || e.Code == CodeUnknownOutcome)
	}
	return target != nil && errors.Is(sentinels[e.Code], target)
}

// AsError returns the failure as an *[Error].
func (f *Failed) AsError() error {
	return &Error{Code: f.GetCode(), Message: f.GetMessage(), Leader: f.GetLeader(), Reason: f.GetReason(), FirstReply: f.GetFirstReply()}
}

// Reply unwraps what an ask of the partition manager returned: Reply[*TopicCreated] after CreateTopic, Reply[*Topics] after ListTopics. A [Failed] becomes an [*Error], and the
// ask's own error one of the errors above. A message of another type than T is [ErrUnknownOutcome],
// because the request may have had an effect.
func Reply[T proto.Message](res any, err error) (T, error) {
	var none T
	switch {
	case actors.IsOutcomeUnknown(err):
		return none, fmt.Errorf("%w: %w", ErrUnknownOutcome, err)
	case errors.Is(err, actors.ErrDeadLetter):
		return none, fmt.Errorf("%w: the partition manager is not running: %w", ErrUnavailable, err)
	case err != nil:
		return none, err
	}
	switch m := res.(type) {
	case *Failed:
		if asked, ok := res.(T); ok && any(none) != nil { // T is *Failed, not an interface
			return asked, nil
		}
		return none, m.AsError()
	case T:
		return m, nil
	case proto.Message:
		return none, fmt.Errorf("%w: the request was handled, but the answer is %T, want %v: %w", ErrUnknownOutcome, res, reflect.TypeFor[T](), actors.ErrAnswerType)
	}
	return none, fmt.Errorf("%w: the answer is %T, want %v: %w", ErrInvalid, res, reflect.TypeFor[T](), actors.ErrAnswerType)
}
