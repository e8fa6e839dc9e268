package stored

import (
	"cmp"
	"fmt"
	"math"
	"strconv"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/ringactor/internal/protocol"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/values/plain"
)

// The names of the methods that are sent or answered without knowing their types.
const (
	StartName   = "Start"
	ExecuteName = "Execute"
	AwaitName   = "Await"
	AgainName   = "ExecuteAgain"
	JoinName    = "Join" // only in waiters, because it is no method
	CancelName  = "Cancel"
	KillName    = "Kill"
	ResumeName  = "Resume"
)

// TimerType is the message type of a timer's reminder, which has the name of its step.
var TimerType = plain.NewType(plain.Name("workflow", "runtime", "Timer"), plain.For[string]())

// TimerNamed returns the message of the reminder with a name.
func TimerNamed(name string) proto.Message { return TimerType.Of(strconv.AppendQuote(nil, name), nil) }

// Terms are the options that the new run itself needs. They are stored in messages.
type Terms struct {
	DelayMs, TimeoutMs int64
	ReuseID            bool
}

// maxTermMs bounds a delay and a timeout, so that their sum fits a time.Duration. It is about 146 years.
const maxTermMs = math.MaxInt64 / 2 / int64(time.Millisecond)

// Check refuses a delay or a timeout that is out of range.
func (o Terms) Check() error {
	if min(o.DelayMs, o.TimeoutMs) < 0 || max(o.DelayMs, o.TimeoutMs) > maxTermMs {
		return protocol.Invalid("the start has a delay of %d ms and a timeout of %d ms: want 0 to %d", o.DelayMs, o.TimeoutMs, maxTermMs)
	}
	return nil
}

// TermMs rounds a delay or a timeout up to milliseconds, within the range that Terms allows.
func TermMs(d time.Duration) int64 {
	if d <= 0 {
		return 0
	}
	return min((d-1).Milliseconds()+1, maxTermMs)
}

// Start is the body of a start with options, with a signal or with an update. It is stored.
type Start struct {
	Input   plain.Encoded
	Value   plain.Encoded // of the signal or the update
	Options Terms
	Err     error `json:"-"` // why Input is missing
}

// As encodes the start as a message of a type.
func (s Start) As(t *plain.Type) proto.Message {
	text, err := plain.For[Start]().Encode(&s)
	return t.Of(text, cmp.Or(s.Err, err))
}

// The types of the messages between a parent and its child.
var (
	JoinType   = plain.NewType(plain.Name("workflow", "runtime", "Join"), plain.For[Join]())
	ReportType = plain.NewType(plain.Name("workflow", "runtime", "Report"), plain.For[Report]())
)

// Join is any message from a parent's step to its child.
type Join struct {
	Purpose Purpose
	Input   plain.Encoded
	// Origin identifies the parent's step that has started or joined the child.
	Origin int64
	// Unique refuses a run that another step has started.
	Unique  bool
	Options Terms
	// Signal is the name of the signal in Input, for ToSignal.
	Signal string
	// Ancestors lists the seeds of the parent's ancestors, and then its own. None of them waits for a Detached child.
	Ancestors []int64
	Detached  bool
	// Run is the child that has failed before, from feature level 6.
	Run RunRef
	// SinceMs, from feature level 6, is when a step that is taken again was first taken.
	SinceMs int64
	// Writer describes the type of Input. It travels beside the text.
	Writer plain.Writer `json:"-"`
}

// Purpose says what a join asks for.
type Purpose string

const (
	ToStart   Purpose = "start"  // the only one that starts a run
	ToRejoin  Purpose = "rejoin" // after the call or its answer was lost
	ToRetry   Purpose = "retry"
	ToSignal  Purpose = "signal"
	ToConfirm Purpose = "confirm" // asks only for Reused, and at once
	ToSettle  Purpose = "settle"  // asks for an empty report once the run has ended, and its work no longer lingers
	ToCancel  Purpose = "cancel"  // this and ToKill are no calls
	ToKill    Purpose = "kill"
)

// Report is the answer to a join.
type Report struct {
	Result plain.Encoded
	Error  *Failure
	// Refused says that the join has had no effect, and Reused that its step has not started the run.
	Refused, Reused bool
	// Lingers says that work of the child may still take effect.
	Lingers bool
	// Run is set with Error from feature level 6, so that a retry finds the same run.
	Run RunRef
	// Writer lists the types that the child has had for Result. It travels beside the text.
	Writer plain.Writer `json:"-"`
}

// Message encodes the join.
func (m Join) Message() proto.Message {
	return plain.WrittenBy(m.Writer, JoinType.Of(plain.For[Join]().Encode(&m)))
}

// Intent returns how the join counts among postponed messages.
func (m Join) Intent() Intent {
	switch {
	case m.Purpose == ToSignal:
		return SignallingChild
	case m.Purpose != ToStart:
		return AskingChild
	case m.Options.ReuseID:
		return ReplacingAsChild
	}
	return StartingChild
}

// Message encodes the report.
func (m Report) Message() proto.Message {
	return plain.WrittenBy(m.Writer, ReportType.Of(plain.For[Report]().Encode(&m)))
}

// SettlePrefix begins the name of a call with ToSettle.
const SettlePrefix = "settle/"

// Intent says what a postponed message asks for.
type Intent string

// These are stored.
const (
	Replacing        Intent = "replace" // a start with ReuseID or with a signal
	ReplacingAsChild Intent = "replace as child"
	StartingChild    Intent = "start child"
	SignallingChild  Intent = "signal child"
	AskingChild      Intent = "ask child" // any other join
	Cancelling       Intent = "cancel"
	Following        Intent = "follow" // a signal, or a start that replaces nothing

	// TakeUpName is the name of the reminder.
	TakeUpName = "postponed"
)

// Replaces reports whether the message would remove a run that has ended.
func (i Intent) Replaces() bool { return i == Replacing || i == ReplacingAsChild }

// StartsChild reports whether the message is a parent's start.
func (i Intent) StartsChild() bool { return i == StartingChild || i == ReplacingAsChild }

// IsJoin reports whether the message comes from a parent's step.
func (i Intent) IsJoin() bool { return i.StartsChild() || i == SignallingChild || i == AskingChild }

// Label returns the text that is stored with a postponed message. For a join, it ends with the origin.
func (i Intent) Label(origin int64) string {
	if origin == AnyStep {
		return string(i)
	}
	return string(i) + "@" + strconv.FormatInt(origin, 10)
}

// LeftWork is the dead letter with what a run has dropped. It outlasts the run, and the cluster's status reports it.
type LeftWork struct {
	Signals []LeftSignal
	// Omitted counts further signals, which didn't fit.
	Omitted int
	Calls   []LeftCall
	// InTransit says that the key has sent itself this message, which is still to become a dead letter.
	InTransit bool
}

// LeftSignal is an unread signal in a dead letter.
type LeftSignal struct {
	Name  string
	Value plain.Encoded
	// Writer lists the types that the run has had for the signals with this name. Only the first of them stores it.
	Writer plain.Writer
}

// LeftCall is an abandoned call in a dead letter. Result is empty if there is no answer yet. Long texts are cut.
type LeftCall struct{ Name, Key, Result string }

// LeftWorkType is the type of the message with a LeftWork.
var LeftWorkType = plain.NewType(plain.Name("workflow", "runtime", "LeftWork"), plain.For[LeftWork]())

// Explained returns the reason and the advice that operators see with the dead letter.
func (m LeftWork) Explained() *Failure {
	if len(m.Calls) > 0 {
		return NewFailure("abandoned", fmt.Sprintf("calls that the run gave up have succeeded or still may, and nothing undoes them (%d): check them, and drop this record", len(m.Calls)))
	}
	return NewFailure("unread", fmt.Sprintf("a run was replaced with unread signals (%d): retry this to give them to the run that is open then, or drop it", len(m.Signals)+m.Omitted))
}
