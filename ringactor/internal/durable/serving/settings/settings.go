// Package settings holds what the options of a durable kind set: its activities, its limits, and the
// former names of its types.
package settings

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"
	"google.golang.org/protobuf/types/known/anypb"

	"github.com/hupe1980/rivven-cluster/internal/pacing/backoff"
	"github.com/hupe1980/rivven-cluster/internal/status/schema"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/serving/limits"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/events"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/indexes"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/unique"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/protocol"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/values/plain"
)

// Defaults and bounds of [Settings].
const (
	DefaultOutboxLimit = 20_000
	MaxOutboxLimit     = 1_000_000

	DefaultEventTime  = 24 * time.Hour
	DefaultEventBytes = 8 << 20

	DefaultActivityTimeout     = time.Minute
	DefaultActivityConcurrency = 16
	MaxActivityConcurrency     = 4096
	reservedByDefault          = 4
)

// RetryPause is the backoff after a failed attempt to handle a message. It is also the default for activities.
var RetryPause = backoff.Policy{Min: time.Second, Max: time.Minute}

// Settings are what the options of a durable kind set. Zero values mean the defaults.
type Settings struct {
	// State is the type of the keys' states, nil if it is unknown.
	State protoreflect.MessageType
	// Activities lists the kind's activities. If several take the same type of message, the last of them counts.
	Activities  []Activity
	Renames     Renames
	OutboxLimit int
	EventTime   time.Duration
	EventBytes  int
	History     History
	Uniques     *unique.Uniques
	// Indexes is nil unless the kind is durable.
	Indexes *indexes.Declared
	// ExpireAfter is how long after its last change a key is deleted, 0 for never.
	ExpireAfter time.Duration
	// Removed lists the paths of the fields that the app has deliberately removed from its stored Go types.
	Removed []string
	// Plain is zero unless the kind keeps plain Go values.
	Plain plain.Declared
	// Checks are further validations of the kind. They run only in Validate, because the initializers of package
	// variables may add to a kind after it is created.
	Checks   []func() error
	Workflow Workflow
	// ActivityHooks wrap the function of each activity. The last hook is the outermost.
	ActivityHooks []func(Run) Run
	// IsBuiltIn says that the handler is the runtime's own, so it also runs while the app is paused.
	IsBuiltIn bool
	// StandIn says that this node's program lacks the kind. There is no handler, and the server only finishes
	// transactions that have already begun.
	StandIn bool
	// TypesConflict is set with StandIn if the program has the kind, but would misread its data.
	TypesConflict bool
}

// Workflow holds the settings that package workflow adds to its kinds. It is zero for other kinds.
type Workflow struct {
	// Resume is the message that keeps failing while a run is parked, or has a compensation that failed.
	Resume protoreflect.FullName
	// Await is the request that all callers who wait for a run send under one id.
	Await protoreflect.FullName
	// Expire is the reminder that ends the retention of a run. It has no data, and outlasts an erasure.
	Expire protoreflect.FullName
	// Erase returns what stays of a key's state when the key is erased, or why it can't be erased. isAwaited says that other
	// keys may wait for the run's work to stop.
	Erase func(state []byte) (rest []byte, isAwaited bool, _ error)
	// Private lets only operators send the workflow's exposed messages.
	Private bool
	// Offer says who may send an exposed message.
	Offer func(message protoreflect.FullName) Offer
	// Check returns what is wrong with the options of the workflow.
	Check func() error
	// Describe replaces the runtime's types in the kind's schema with the app's types.
	Describe func(*schema.Kind)
	// BuiltIn messages are exposed like methods, but have names that no method can have.
	BuiltIn []Exchange
}

// Exchange pairs the type of a request with the type of its answer.
type Exchange struct{ Request, Answer *plain.Type }

// Offer describes an exposed message of a workflow.
type Offer struct {
	// ForCallers lets callers who aren't operators send the message. OnlyFromGo leaves it out of the JSON routes.
	ForCallers, OnlyFromGo bool
	// Name is the name that the app must expose so that callers may send the message.
	Name string
	// IsRead says that the message can be repeated without a request id.
	IsRead bool
	// Sort says whether the message is a signal, a query or an update. It is empty for the built-in messages.
	Sort MessageSort
}

// MessageSort says whether a message to a workflow's run is a signal, a query or an update. The values are part of the HTTP API.
type MessageSort string

// The sorts of messages.
const (
	Signal MessageSort = "signal"
	Query  MessageSort = "query"
	Update MessageSort = "update"
)

// Uncompensated begins the error of Workflow.Resume for a run whose compensation has failed.
const Uncompensated = "a compensation of the run has failed"

// Unanswered begins the error of Workflow.Resume for a run that can't end because a call gets no answer.
const Unanswered = "the run is stuck, because a call gets no answer"

// ForRun is the prefix of the name of a signal, a query or an update that is meant for one particular run. It is
// stored, and must not change.
const ForRun = "_Run_"

// Planned is the prefix of the name of a command or a signal that the line of an operator's plan carries.
const Planned = "_Apply_"

// TwinOf adds ForRun to the name of a message, or removes it. A request id is valid for both forms.
func TwinOf(message protoreflect.FullName) protoreflect.FullName {
	name, isForRun := strings.CutPrefix(string(message.Name()), ForRun)
	if !isForRun {
		name = ForRun + name
	}
	return message.Parent().Append(protoreflect.Name(name))
}

// Is reports whether the kind is a workflow.
func (w Workflow) Is() bool { return w.Resume != "" }

// Run makes one attempt of an activity.
type Run = func(ctx context.Context, id string, message proto.Message) (proto.Message, error)

// Activity holds the function and the options for one type of activity, which is identified by the type of its input.
type Activity struct {
	Message     protoreflect.MessageType
	Run         Run
	Timeout     time.Duration
	Concurrency int
	Reserved    int // the part of Concurrency that is only for keys without a running attempt
	Attempts    int // 0: no limit
	Backoff     backoff.Policy
	Limit       *limits.Limit // nil if no cluster-wide limit applies
	In, Out     plain.Form    // nil unless it takes plain Go values
	// Progress is set together with In. It is a function because DefineProgress may be called after Implement,
	// and returns nil if the activity saves no typed progress.
	Progress func() *plain.Type
	// ProgressTimeout is the longest time between two reports of an attempt, or 0.
	ProgressTimeout time.Duration
}

func (a Activity) hasNameOf(other Activity) bool {
	return a.Message != nil && other.Message != nil && a.Message.Descriptor().FullName() == other.Message.Descriptor().FullName()
}

// clashesWith reports whether two activities have the same name, but incompatible types of input or output.
func (a Activity) clashesWith(other Activity) bool {
	return a.In != nil && other.In != nil && a.hasNameOf(other) && (!isStoredAlike(a.In, other.In) || !isStoredAlike(a.Out, other.Out))
}

// isStoredAlike reports whether two types have the same fields, as the copy of a struct in a test has.
func isStoredAlike(a, b plain.Form) bool {
	return a.GoType() == b.GoType() || a.Check() == nil && b.Check() == nil && slices.Equal(a.Fields(), b.Fields())
}

// WithDefaults returns the settings with the defaults in place of zero values.
func (s Settings) WithDefaults() Settings {
	s.OutboxLimit = cmp.Or(s.OutboxLimit, DefaultOutboxLimit)
	s.EventTime = cmp.Or(s.EventTime, DefaultEventTime)
	s.EventBytes = cmp.Or(s.EventBytes, DefaultEventBytes)
	return s
}

// Activity returns the activity for a message, with its defaults. Its Run is nil if there is none.
func (s *Settings) Activity(message *anypb.Any) Activity {
	found, name := Activity{}, s.Renames.Current(message).MessageName()
	for _, a := range s.Activities {
		if a.Message != nil && a.Message.Descriptor().FullName() == name {
			found = a
		}
	}
	found.Timeout = cmp.Or(found.Timeout, DefaultActivityTimeout)
	if found.Limit != nil {
		found.Concurrency = cmp.Or(found.Concurrency, MaxActivityConcurrency)
	}
	if found.Concurrency == 0 { // reserve places only by default, because an app that sets a number may need one key to reach it
		found.Concurrency, found.Reserved = DefaultActivityConcurrency, reservedByDefault
	}
	found.Backoff = cmp.Or(found.Backoff, RetryPause)
	return found
}

// CheckStart refuses the input of an activity whose function would misread it. packed is the encoded input.
func (s *Settings) CheckStart(input proto.Message, packed *anypb.Any) error {
	if given, taken := plain.FormOf(input), s.Activity(packed).In; plain.Conflict(given, taken) {
		return protocol.Invalid("the activity %s is started with a %v, but its function takes a %v: give each activity its own name",
			packed.MessageName(), given.GoType(), taken.GoType())
	}
	return nil
}

// CheckInput returns an error if the activity's function would misread a stored input. written is the layout of the Go
// type that encoded the input.
func (a Activity) CheckInput(input *anypb.Any, written plain.Layout) error {
	if a.In == nil || written == "" || written == plain.LayoutOf(a.In) {
		return nil
	}
	if m := plain.Misread(a.In, input.GetValue(), written); m != nil && m.IsCertain {
		return fmt.Errorf("the input of %s %v", input.MessageName(), m)
	}
	return nil
}

// Limits returns the cluster-wide limits of the activities. It skips activities that a later declaration has replaced.
func (s *Settings) Limits() (all []limits.Limit) {
	for i, a := range s.Activities {
		if a.Limit != nil && !slices.ContainsFunc(s.Activities[i+1:], a.hasNameOf) {
			all = append(all, *a.Limit)
		}
	}
	return all
}

// Validate checks the settings, and returns all their faults as one error.
func (s *Settings) Validate() error {
	faults := []error{s.History.validate(), s.Indexes.Validate(), s.Uniques.Validate()}
	for _, def := range s.Indexes.List() {
		if s.Uniques.Named(def.Name).IsActive() { // operators name both in the same commands
			faults = append(faults, fmt.Errorf("an index and a unique index have the same name, %q: rename one of them", def.Name))
		}
	}
	if s.ExpireAfter != 0 && s.ExpireAfter < time.Second {
		faults = append(faults, fmt.Errorf("keys expire after %v: want at least a second, or 0 for never", s.ExpireAfter))
	}
	if s.OutboxLimit < 0 || s.OutboxLimit > MaxOutboxLimit {
		faults = append(faults, fmt.Errorf("the limit of the outbox is %d: want 1 to %d", s.OutboxLimit, MaxOutboxLimit))
	}
	if s.EventTime < 0 || s.EventBytes < 0 {
		faults = append(faults, fmt.Errorf("events are kept for %v and up to %d bytes: want no negative value", s.EventTime, s.EventBytes))
	}
	for i, a := range s.Activities {
		if j := slices.IndexFunc(s.Activities[:i], a.clashesWith); j >= 0 {
			faults = append(faults, fmt.Errorf("two activities are named %s, one from %v to %v and one from %v to %v: rename one, or give a fake the same types",
				a.Message.Descriptor().FullName(), s.Activities[j].In.GoType(), s.Activities[j].Out.GoType(), a.In.GoType(), a.Out.GoType()))
		}
		switch {
		case a.Run == nil || a.Message == nil:
			faults = append(faults, errors.New("an activity needs a function that takes one generated type of message"))
		case a.Timeout < 0 || a.Attempts < 0 || a.Concurrency < 0 || a.Concurrency > MaxActivityConcurrency:
			faults = append(faults, fmt.Errorf("the activity for %s has a timeout of %v, %d attempts and a concurrency of %d: want no negative value, and a concurrency up to %d",
				a.Message.Descriptor().FullName(), a.Timeout, a.Attempts, a.Concurrency, MaxActivityConcurrency))
		case a.ProgressTimeout < 0:
			faults = append(faults, fmt.Errorf("the activity for %s has a progress timeout of %v: want no negative value", a.Message.Descriptor().FullName(), a.ProgressTimeout))
		case !a.hasValidBackoff():
			faults = append(faults, fmt.Errorf("the activity for %s has a backoff from %v to %v: want at least 1ms, and the shorter time first",
				a.Message.Descriptor().FullName(), a.Backoff.Min, a.Backoff.Max))
		}
	}
	for _, check := range s.Checks {
		faults = append(faults, check())
	}
	for _, r := range s.Renames {
		if !r.Old.IsValid() || !isKnown(r.New) && protoregistry.GlobalFiles.NumFilesByPackage(r.New) == 0 {
			faults = append(faults, fmt.Errorf("%q is renamed to %q: want full names, the second of a proto package or message in this program", r.Old, r.New))
		}
	}
	return errors.Join(faults...)
}

// Retention returns for how long and up to what size events are kept.
func (s *Settings) Retention() events.Retention {
	return events.Retention{Time: s.EventTime, Bytes: int64(s.EventBytes)}
}

// EditionOf returns the versions that a unique index has in this program. valuesID is the id of the built-in kind that
// records which key owns each unique value.
func (s *Settings) EditionOf(u *unique.Unique, valuesID uint64) unique.Edition {
	return unique.Edition{Version: u.Version, StateVersion: s.Indexes.StateVersion(), ValuesID: valuesID}
}
