package consensus

import (
	"errors"
	"fmt"
	"reflect"
	"unicode/utf8"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/anypb"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/internal/sameerror"
)

// The errors of a group's answers, for errors.Is. Each [Code] has one. [ErrUnknownOutcome], [ErrInvalid],
// [ErrTooLarge], [ErrBusy] and [ErrOverBudget] also match the errors with their names in packages partition, ringactor and coord.
//
// A proposal that fails with [ErrShuttingDown] or [ErrHalted] had no effect. If a replica stops or halts after it has
// appended the proposal, the error is [ErrUnknownOutcome].
var (
	ErrNotLeader      = errors.New("not the leader")
	ErrDropped        = errors.New("proposal dropped, it had no effect")
	ErrTooLarge       = sameerror.New(sameerror.TooLarge, "too large")
	ErrUnknownOutcome = sameerror.New(sameerror.UnknownOutcome, "outcome unknown")
	ErrRefused        = errors.New("refused by the state machine")
	ErrShuttingDown   = errors.New("shutting down")
	ErrBusy           = sameerror.New(sameerror.Busy, "busy, it had no effect")
	ErrHalted         = errors.New("group halted")
	ErrInvalid        = sameerror.New(sameerror.Invalid, "invalid request")
	ErrReadTimeout    = errors.New("read found no quorum in time")
	// ErrSessionExpired means that this attempt had no effect, and that no further one with this client session will: open a new session. An earlier attempt may have
	// taken effect.
	ErrSessionExpired = errors.New("session expired, open a new one")
)

// errUndecodable stands for a message that can't be decoded. That may be the result of a command that took effect, so it
// matches only this package's [ErrInvalid]. Those of the other packages promise that there was no effect.
var errUndecodable error = undecodableError{}

type undecodableError struct{}

func (undecodableError) Error() string        { return ErrInvalid.Error() }
func (undecodableError) Is(target error) bool { return target == ErrInvalid }

// ReasonResultLost is the reason of a failure with CodeUnknownOutcome whose command took effect,
// but whose result can't be encoded or sent. Another attempt doesn't help.
const ReasonResultLost = "result_lost"

var sentinels = map[Code]error{
	CodeNotLeader:      ErrNotLeader,
	CodeDropped:        ErrDropped,
	CodeTooLarge:       ErrTooLarge,
	CodeUnknownOutcome: ErrUnknownOutcome,
	CodeRefused:        ErrRefused,
	CodeShuttingDown:   ErrShuttingDown,
	CodeBusy:           ErrBusy,
	CodeHalted:         ErrHalted,
	CodeInvalid:        ErrInvalid,
	CodeTimeout:        ErrReadTimeout,
	CodeSessionExpired: ErrSessionExpired,
}

// Error is a [Failed] answer as an error.
type Error struct {
	Code    Code
	Message string
	Reason  string // set by the state machine where Code is CodeRefused
	Leader  *Peer  // the leader that the replica knows, nil where it knows none
}

func (e *Error) Error() string {
	if e.Leader != nil && e.Code == CodeNotLeader {
		return fmt.Sprintf("%s (leader is node %d at %s)", e.Message, e.Leader.NodeId, e.Leader.Address)
	}
	return e.Message
}

// Is reports whether target is the error of the code, or a [Refusal] with the state machine's reason.
func (e *Error) Is(target error) bool {
	if refusal, ok := target.(*Refusal); ok {
		return e.Code == CodeRefused && refusal.HasReason(e.Reason)
	}
	if sameerror.Has(target, sameerror.OverBudget) {
		return e.Code == CodeBusy && e.Reason == ReasonOverBudget
	}
	return target != nil && errors.Is(sentinels[e.Code], target)
}

// NewFailed returns a failure. An empty message becomes the text of the code's error.
func NewFailed(code Code, message string, leader *Peer) *Failed {
	if message == "" {
		message = sentinels[code].Error()
	}
	return &Failed{Code: code, Message: validText(message), Leader: leader}
}

// FailedFrom returns the failure for an error of a state machine. Bytes of its text and reason
// that are not UTF-8 become question marks.
func FailedFrom(err error) *Failed {
	f := &Failed{Code: CodeRefused, Message: validText(err.Error())}
	if refusal := (*Refusal)(nil); errors.As(err, &refusal) {
		f.Reason = validText(refusal.Reason)
	}
	return f
}

// validText makes a text fit for a protobuf message. It keeps the length: the sizes of refusals
// decide what a session forgets, which must be the same in all versions.
func validText(s string) string {
	if utf8.ValidString(s) {
		return s
	}
	b := []byte(s)
	for i := 0; i < len(b); {
		r, size := utf8.DecodeRune(b[i:])
		if r == utf8.RuneError && size == 1 {
			b[i] = '?'
		}
		i += size
	}
	return string(b)
}

// AsError returns the failure as an *[Error].
func (f *Failed) AsError() error {
	return &Error{Code: f.GetCode(), Message: f.GetMessage(), Reason: f.GetReason(), Leader: f.GetLeader()}
}

// Reply unwraps what an ask of a group's actor returned: Reply[*Status] after GetStatus, Reply[*Session] after OpenSession. After a Propose or a Query T is the
// type of the state machine's result, or *Proposed or *Answer where the caller needs the index, too. With [proto.Message] as T a result may have any
// registered type, and is nil where the machine returned none. A [Failed] becomes an [*Error], and the ask's own error one of the sentinels.
func Reply[T proto.Message](res any, err error) (T, error) {
	var none T
	if err != nil {
		return none, askError(err)
	}
	anyType := any(none) == nil // T is an interface
	if m, ok := res.(T); ok && !anyType {
		return m, nil
	}
	switch m := res.(type) {
	case *Failed:
		return none, m.AsError()
	case *Proposed:
		return result[T](m.GetResult(), anyType)
	case *Answer:
		return result[T](m.GetResult(), anyType)
	case T:
		return m, nil
	}
	return none, fmt.Errorf("%w: the answer is %T, want %v: %w", errUndecodable, res, reflect.TypeFor[T](), actors.ErrAnswerType)
}

// result decodes the result of a state machine. A concrete T gets an empty message where the machine returned none.
func result[T proto.Message](packed *anypb.Any, anyType bool) (T, error) {
	var none T
	var decoded proto.Message
	switch {
	case packed == nil && anyType:
		return none, nil
	case packed == nil:
		decoded = none.ProtoReflect().New().Interface()
	default:
		var err error
		if decoded, err = Unpack(packed); err != nil {
			return none, err
		}
	}
	out, ok := decoded.(T)
	if !ok {
		return none, fmt.Errorf("%w: the result is %T, want %v: %w", errUndecodable, decoded, reflect.TypeFor[T](), actors.ErrAnswerType)
	}
	return out, nil
}

func askError(err error) error {
	switch {
	case actors.IsOutcomeUnknown(err):
		return fmt.Errorf("%w: %w", ErrUnknownOutcome, err)
	case errors.Is(err, actors.ErrDeadLetter):
		return fmt.Errorf("%w: the node has no such group: %w", ErrDropped, err)
	}
	return err
}
