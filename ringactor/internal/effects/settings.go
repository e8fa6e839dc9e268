package effects

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"
	"google.golang.org/protobuf/types/known/anypb"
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
)

// Settings are what the options of a durable kind set. Zero values mean the defaults.
type Settings struct {
	// State is the type of the keys' states, nil if it is unknown.
	State protoreflect.MessageType
	// Activities has the last one for a type of message behind the earlier ones.
	Activities  []Activity
	Renames     Renames
	OutboxLimit int
	EventTime   time.Duration
	EventBytes  int
}

// Activity runs the messages of one type that turns start.
type Activity struct {
	Message     protoreflect.MessageType
	Run         func(ctx context.Context, id string, message proto.Message) (proto.Message, error)
	Timeout     time.Duration
	Concurrency int
	Attempts    int // 0: no limit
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
	found.Concurrency = cmp.Or(found.Concurrency, DefaultActivityConcurrency)
	return found
}

// Validate returns all faults at once.
func (s *Settings) Validate() error {
	var faults []error
	if s.OutboxLimit < 0 || s.OutboxLimit > MaxOutboxLimit {
		faults = append(faults, fmt.Errorf("the limit of the outbox is %d: want 1 to %d", s.OutboxLimit, MaxOutboxLimit))
	}
	if s.EventTime < 0 || s.EventBytes < 0 {
		faults = append(faults, fmt.Errorf("events are kept for %v and up to %d bytes: want no negative value", s.EventTime, s.EventBytes))
	}
	for _, a := range s.Activities {
		switch {
		case a.Run == nil || a.Message == nil:
			faults = append(faults, errors.New("an activity needs a function that takes one generated type of message"))
		case a.Timeout < 0 || a.Attempts < 0 || a.Concurrency < 0 || a.Concurrency > MaxActivityConcurrency:
			faults = append(faults, fmt.Errorf("the activity for %s has a timeout of %v, %d attempts and a concurrency of %d: want no negative value, and a concurrency up to %d",
				a.Message.Descriptor().FullName(), a.Timeout, a.Attempts, a.Concurrency, MaxActivityConcurrency))
		}
	}
	for _, r := range s.Renames {
		if !r.Old.IsValid() || !isKnown(r.New) && protoregistry.GlobalFiles.NumFilesByPackage(r.New) == 0 {
			faults = append(faults, fmt.Errorf("%q is renamed to %q: want full names, the second of a proto package or message in this program", r.Old, r.New))
		}
	}
	return errors.Join(faults...)
}

// Rename says that a proto package or a message has a new name.
type Rename struct {
	Old protoreflect.FullName
	New protoreflect.FullName
}

// Renames translates the names of types in stored messages.
type Renames []Rename

// Current returns a message under the name that its type has in this program. That is message
// itself unless the type was renamed.
func (rs Renames) Current(message *anypb.Any) *anypb.Any {
	for _, r := range rs {
		if name, ok := replaceName(message.MessageName(), r.Old, r.New); ok && isKnown(name) {
			return withName(message, name)
		}
	}
	return message
}

// Former returns a message under each name that its type may have had.
func (rs Renames) Former(message *anypb.Any) []*anypb.Any {
	var former []*anypb.Any
	for _, r := range rs {
		if name, ok := replaceName(message.MessageName(), r.New, r.Old); ok {
			former = append(former, withName(message, name))
		}
	}
	return former
}

// AnswerTo returns an answer under the name that the sender of a request knows: a program that
// sends an old name gets old names back.
func (rs Renames) AnswerTo(request, answer *anypb.Any) *anypb.Any {
	answer = rs.Current(answer)
	for i := range rs {
		if used := rs[i : i+1]; used.Current(request) != request {
			if former := used.Former(answer); len(former) > 0 {
				return former[0]
			}
		}
	}
	return answer
}

// replaceName replaces the name of a type, or of the package or message that contains it.
func replaceName(name, from, to protoreflect.FullName) (protoreflect.FullName, bool) {
	rest, ok := strings.CutPrefix(string(name), string(from))
	return to + protoreflect.FullName(rest), ok && (rest == "" || rest[0] == '.')
}

func isKnown(name protoreflect.FullName) bool {
	_, err := protoregistry.GlobalTypes.FindMessageByName(name)
	return err == nil
}

func withName(message *anypb.Any, name protoreflect.FullName) *anypb.Any {
	return &anypb.Any{TypeUrl: "type.googleapis.com/" + string(name), Value: message.GetValue()}
}
