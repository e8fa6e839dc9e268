// Package vocabulary describes which messages and fields a program knows, so that a leader can tell whether another
// replica would halt at a command. Any message may be a command, so a vocabulary has all that its program links,
// except for the library's own.
package vocabulary

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/cespare/xxhash/v2"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"

	"github.com/hupe1980/rivven-cluster/raftactor/wire"
)

// MaxBytes limits an encoded vocabulary, which is enough for about 15,000 messages.
const MaxBytes = 2 << 20

// Vocabulary never changes.
type Vocabulary struct {
	// Digest is never 0.
	Digest  uint64
	Encoded []byte

	messages map[protoreflect.FullName]*wire.KnownMessage
}

// isOurs reports whether a message belongs to the library, whose versions are kept apart by feature levels.
func isOurs(name protoreflect.FullName) bool {
	return strings.HasPrefix(string(name), "rivven.") && strings.Contains(string(name), ".v1.")
}

// MessageOf returns the type of the messages that a field contains, or nil.
func MessageOf(field protoreflect.FieldDescriptor) protoreflect.MessageDescriptor {
	if field.IsMap() {
		return field.MapValue().Message()
	}
	return field.Message()
}

// Of returns the vocabulary of a program with some types, or nil if it would exceed [MaxBytes].
func Of(types *protoregistry.Types) *Vocabulary {
	var due []protoreflect.MessageDescriptor
	types.RangeMessages(func(t protoreflect.MessageType) bool {
		due = append(due, t.Descriptor())
		return true
	})
	messages := map[protoreflect.FullName]*wire.KnownMessage{}
	for ; len(due) > 0; due = due[1:] {
		if name := due[0].FullName(); messages[name] == nil && !isOurs(name) {
			known, inner := describe(due[0], types)
			messages[name] = known
			due = append(due, inner...)
		}
	}
	list := &wire.Vocabulary{}
	for _, name := range slices.Sorted(maps.Keys(messages)) {
		list.Messages = append(list.Messages, messages[name])
	}
	encoded, err := proto.MarshalOptions{Deterministic: true}.Marshal(list)
	if err != nil || len(encoded) > MaxBytes {
		return nil
	}
	return &Vocabulary{Digest: DigestOf(encoded), Encoded: encoded, messages: messages}
}

// describe also returns the messages that the fields contain.
func describe(m protoreflect.MessageDescriptor, types *protoregistry.Types) (_ *wire.KnownMessage, inner []protoreflect.MessageDescriptor) {
	var fields []protoreflect.FieldDescriptor
	for i := range m.Fields().Len() {
		fields = append(fields, m.Fields().Get(i))
	}
	types.RangeExtensionsByMessage(m.FullName(), func(t protoreflect.ExtensionType) bool {
		fields = append(fields, t.TypeDescriptor())
		return true
	})
	slices.SortFunc(fields, func(a, b protoreflect.FieldDescriptor) int { return cmp.Compare(a.Number(), b.Number()) })
	known := &wire.KnownMessage{Name: string(m.FullName())}
	for _, field := range fields {
		contains := ""
		if contained := MessageOf(field); contained != nil {
			contains = string(contained.FullName())
			inner = append(inner, contained)
		}
		known.Numbers = append(known.Numbers, int32(field.Number()))
		known.Contains = append(known.Contains, contains)
	}
	for i := range m.ReservedRanges().Len() {
		reserved := m.ReservedRanges().Get(i)
		known.Reserved = append(known.Reserved, int32(reserved[0]), int32(reserved[1]))
	}
	return known, inner
}

// DigestOf returns the digest of an encoded vocabulary.
func DigestOf(encoded []byte) uint64 { return max(xxhash.Sum64(encoded), 1) }

// Decode reads the vocabulary of another node.
func Decode(encoded []byte) (*Vocabulary, error) {
	if len(encoded) > MaxBytes {
		return nil, fmt.Errorf("a vocabulary has %d bytes, want at most %d", len(encoded), MaxBytes)
	}
	list := &wire.Vocabulary{}
	if err := proto.Unmarshal(encoded, list); err != nil {
		return nil, err
	}
	v := &Vocabulary{Digest: DigestOf(encoded), Encoded: slices.Clone(encoded), messages: map[protoreflect.FullName]*wire.KnownMessage{}}
	for _, m := range list.GetMessages() {
		if len(m.GetNumbers()) != len(m.GetContains()) || len(m.GetReserved())%2 != 0 {
			return nil, errors.New("a message of a vocabulary is malformed")
		}
		v.messages[protoreflect.FullName(m.GetName())] = m
	}
	return v, nil
}

// Used reports whether a group has applied a field of a message. The number 0 stands for the message as a command.
type Used func(message protoreflect.FullName, number protoreflect.FieldNumber) bool

// Lacks names the command or one of its fields if the program would halt at it, and returns "" otherwise. As in decoding, only
// the command's name matters, and inner messages are found by their numbers. What is used already doesn't count, because the
// program has to halt at that anyway.
func (v *Vocabulary) Lacks(command proto.Message, isUsed Used) string {
	m := command.ProtoReflect()
	name := m.Descriptor().FullName()
	if v.messages[name] == nil && !isOurs(name) && !isUsed(name, 0) {
		return "the command " + string(name)
	}
	return v.lacksField(m, v.messages[name], isUsed)
}

// lacksField returns the lowest of several texts, because the order of fields is random.
func (v *Vocabulary) lacksField(m protoreflect.Message, known *wire.KnownMessage, isUsed Used) (lacking string) {
	if known == nil {
		return ""
	}
	note := func(text string) {
		if text != "" && (lacking == "" || text < lacking) {
			lacking = text
		}
	}
	name := m.Descriptor().FullName()
	m.Range(func(field protoreflect.FieldDescriptor, value protoreflect.Value) bool {
		number := field.Number()
		if i, found := slices.BinarySearch(known.GetNumbers(), int32(number)); found {
			inner := v.messages[protoreflect.FullName(known.GetContains()[i])]
			EachMessage(field, value, func(m protoreflect.Message) { note(v.lacksField(m, inner, isUsed)) })
		} else if !isReserved(known, number) && !isUsed(name, number) {
			note(fmt.Sprintf("field %d (%s) of %s", number, field.Name(), name))
		}
		return true
	})
	return lacking
}

// HasNews reports whether a command, or any of its fields, isn't used yet.
func HasNews(command proto.Message, isUsed Used) bool {
	m := command.ProtoReflect()
	return !isUsed(m.Descriptor().FullName(), 0) || hasNewField(m, isUsed)
}

func hasNewField(m protoreflect.Message, isUsed Used) (has bool) {
	m.Range(func(field protoreflect.FieldDescriptor, value protoreflect.Value) bool {
		has = !isUsed(m.Descriptor().FullName(), field.Number())
		EachMessage(field, value, func(inner protoreflect.Message) { has = has || hasNewField(inner, isUsed) })
		return !has
	})
	return has
}

func isReserved(m *wire.KnownMessage, number protoreflect.FieldNumber) bool {
	for bounds := range slices.Chunk(m.GetReserved(), 2) {
		if bounds[0] <= int32(number) && int32(number) < bounds[1] {
			return true
		}
	}
	return false
}

// EachMessage visits the messages that the value of a field contains.
func EachMessage(field protoreflect.FieldDescriptor, value protoreflect.Value, visit func(protoreflect.Message)) {
	switch {
	case MessageOf(field) == nil:
	case field.IsMap():
		value.Map().Range(func(_ protoreflect.MapKey, v protoreflect.Value) bool {
			visit(v.Message())
			return true
		})
	case field.IsList():
		for i := range value.List().Len() {
			visit(value.List().Get(i).Message())
		}
	default:
		visit(value.Message())
	}
}
