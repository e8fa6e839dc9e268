package views

import (
	"bytes"
	"encoding/json"
	"fmt"
	"regexp"
	"unicode/utf8"

	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"
	"google.golang.org/protobuf/types/known/anypb"

	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/serving/settings"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/messages"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/transactions"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/protocol"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/values/plain"
)

// maxPayloadJSON limits the JSON of a state or a message, so that it fits into one of the runtime's own messages.
const maxPayloadJSON = protocol.MaxRuntimeMessage - 256<<10

// errorHeading matches the prefix of the protobuf library's errors, which is cut off: its space character varies
// between builds, and its line number doesn't refer to the operator's file.
var errorHeading = regexp.MustCompile(`^proto:[ \x{a0}]((syntax error )?\(line \d+:\d+\): )?`)

func (v *Partition) showState(state []byte) *protocol.Payload {
	p, known := &protocol.Payload{}, v.Settings.State
	if known != nil {
		p.Type = string(known.Descriptor().FullName())
	}
	return show(p, known, state)
}

// showMessage converts a message for people to read. Unlike exportMessage, it shows a plain Go value inside a Failure
// as JSON instead of base64.
func (v *Partition) showMessage(message *anypb.Any) *protocol.Payload {
	if t := new(transactions.Transaction); message.UnmarshalTo(t) == nil {
		message = consensus.Pack(t.Bare())
	}
	p, failure := v.exportMessage(message), &messages.Failure{}
	if p.Json == nil || message.UnmarshalTo(failure) != nil {
		return p
	}
	input := failure.GetMessage()
	if _, ok := KnownType(input.MessageName()).(*plain.Type); !ok {
		return p
	}
	type plainMessage struct {
		Type  string          `json:"@type"`
		Value json.RawMessage `json:"value,omitempty"`
	}
	if text, err := json.Marshal(struct {
		Message plainMessage `json:"message"`
		Reason  string       `json:"reason,omitempty"`
		Text    string       `json:"text,omitempty"`
	}{plainMessage{protocol.Bare(input).GetTypeUrl(), input.GetValue()}, failure.GetReason(), failure.GetText()}); err == nil && len(text) <= maxPayloadJSON {
		p.Json = text
	}
	return p
}

// exportMessage returns a payload that ParseMessage reads.
func (v *Partition) exportMessage(message *anypb.Any) *protocol.Payload {
	name := v.Settings.Renames.Current(message).MessageName()
	return show(&protocol.Payload{Type: string(name)}, KnownType(name), message.GetValue())
}

// ShowEvent converts an event with the types of this program, which need not be the leader's.
func ShowEvent(event *anypb.Any) *protocol.Payload {
	return show(&protocol.Payload{Type: string(event.MessageName())}, KnownType(event.MessageName()), event.GetValue())
}

// KnownType returns the registered message type with a name, or nil if this program doesn't have it.
func KnownType(name protoreflect.FullName) protoreflect.MessageType {
	t, _ := protoregistry.GlobalTypes.FindMessageByName(name)
	return t
}

// show fills a payload with the JSON of an encoded value, if it can be converted. It adds the binary encoding too,
// unless the JSON converts back to exactly the same bytes.
func show(p *protocol.Payload, t protoreflect.MessageType, encoded []byte) *protocol.Payload {
	if _, isPlain := t.(*plain.Type); isPlain {
		var compact bytes.Buffer
		if len(encoded) <= maxPayloadJSON && utf8.Valid(encoded) && json.Compact(&compact, encoded) == nil && !plain.IsTooDeep(encoded) {
			p.Json = compact.Bytes()
			return p
		}
	} else if text, err := toJSON(t, encoded); err == nil && len(text) <= maxPayloadJSON {
		p.Json = text
		if again, err := fromJSON(t, text); err == nil && bytes.Equal(again, encoded) {
			return p
		}
	}
	p.Binary = append([]byte{}, encoded...) // not nil, even if it is empty
	return p
}

// exactly drops a payload's JSON if it also has the binary encoding, so that only a lossless form remains.
func exactly(p *protocol.Payload) *protocol.Payload {
	if p.Binary != nil {
		p.Json = nil
	}
	return p
}

// withMessage calls use with a new message of type t. It turns a panic into an error, because the type's methods may
// be the app's code.
func withMessage(t protoreflect.MessageType, use func(proto.Message) ([]byte, error)) (out []byte, err error) {
	if t == nil {
		return nil, protocol.Invalid("the leader's program doesn't have this type")
	}
	defer func() {
		if fault := recover(); fault != nil {
			out, err = nil, protocol.Invalid("its type panicked: %v", fault)
		}
	}()
	if out, err = use(t.New().Interface()); err != nil {
		return nil, protocol.Invalid("%.300s", errorHeading.ReplaceAllString(err.Error(), ""))
	}
	return out, nil
}

func toJSON(t protoreflect.MessageType, encoded []byte) ([]byte, error) {
	return withMessage(t, func(m proto.Message) ([]byte, error) {
		if err := proto.Unmarshal(encoded, m); err != nil {
			return nil, err
		}
		text, err := protojson.Marshal(m)
		if err != nil {
			return nil, err
		}
		var compact bytes.Buffer // protojson's whitespace varies between builds
		err = json.Compact(&compact, text)
		return compact.Bytes(), err
	})
}

func fromJSON(t protoreflect.MessageType, text []byte) ([]byte, error) {
	return withMessage(t, func(m proto.Message) ([]byte, error) {
		if err := protojson.Unmarshal(text, m); err != nil {
			return nil, err
		}
		return proto.MarshalOptions{Deterministic: true}.Marshal(m)
	})
}

// EncodingOf converts a payload back to its stored encoding. If t is nil, a binary payload is returned unchecked.
func EncodingOf(p *protocol.Payload, t protoreflect.MessageType) ([]byte, error) {
	switch typed, isPlain := t.(*plain.Type); {
	case isPlain && len(TextOf(p)) > 0:
		return withMessage(t, func(proto.Message) ([]byte, error) { return typed.Import(TextOf(p)) })
	case p.Binary == nil:
		return fromJSON(t, p.GetJson())
	case t == nil:
		return p.GetBinary(), nil
	}
	return withMessage(t, func(m proto.Message) ([]byte, error) { return p.GetBinary(), proto.Unmarshal(p.GetBinary(), m) })
}

// TextOf returns the JSON of a plain Go value, which is also its encoding.
func TextOf(p *protocol.Payload) []byte {
	if p.Binary != nil {
		return p.GetBinary()
	}
	return p.GetJson()
}

// MessageType returns the type of a message by name. It prefers the Go type that the kind declares, and
// falls back on [KnownType].
func MessageType(s *settings.Settings, name string) protoreflect.MessageType {
	if declared := s.Plain.Messages[s.Renames.CurrentName(name)]; declared != nil {
		return declared
	}
	return KnownType(s.Renames.CurrentName(name))
}

// ItemType is MessageType for the values of a collection.
func ItemType(s *settings.Settings, c *protocol.CollectionView) protoreflect.MessageType {
	if declared := s.Plain.Collections[c.GetName()].Values; declared != nil {
		return declared
	}
	return KnownType(s.Renames.CurrentName(c.GetType()))
}

// ParseState returns the encoding of a state in a payload, which may be nil.
func ParseState(s *settings.Settings, p *protocol.Payload) ([]byte, error) {
	if p == nil {
		return nil, nil
	}
	known := s.State
	if known != nil {
		want := known.Descriptor().FullName()
		if p.GetType() != "" && s.Renames.CurrentName(p.GetType()) != want {
			return nil, protocol.Invalid("the state is of type %.200q, and those of the kind are %s", p.GetType(), want)
		}
	}
	state, err := EncodingOf(p, known)
	if err == nil {
		return state, nil
	}
	what := "the state"
	if _, isPlain := known.(*plain.Type); isPlain {
		what = "the state is refused"
	} else if known != nil {
		what = fmt.Sprintf("the state is no %s", known.Descriptor().FullName())
	}
	return state, protocol.Prefixed(what, err)
}

// ParseMessage converts a payload to an encoded message. If its type was renamed, the result has the new name.
func ParseMessage(s *settings.Settings, p *protocol.Payload) (*anypb.Any, error) {
	if !protoreflect.FullName(p.GetType()).IsValid() {
		return nil, protocol.Invalid("the type of the message is %.200q, want a full name such as shop.Expire", p.GetType())
	}
	name := s.Renames.CurrentName(p.GetType())
	value, err := EncodingOf(p, MessageType(s, p.GetType()))
	if len(value) > protocol.MaxMessage {
		return nil, protocol.TooLarge("the message has %d bytes, allowed are %d", len(value), protocol.MaxMessage)
	}
	return settings.Named(name, value), protocol.Prefixed(fmt.Sprintf("the message can't be read as %.200s", name), err)
}
