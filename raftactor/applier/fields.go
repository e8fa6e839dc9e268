package applier

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/internal/disk/stored"
	"github.com/hupe1980/rivven-cluster/raftactor/internal/vocabulary"
	"github.com/hupe1980/rivven-cluster/raftactor/wire"
)

// Protobuf ignores a field that a program doesn't know, so an old replica would apply a newer command differently, and
// differ for good. It halts instead. A field that its .proto has reserved is one that the app has retired, and passes.
//
// A replica can also skip the command, by restoring a snapshot from after it. Say that a deposit has gained a currency,
// and the new machine keeps a sum for each. The old Restore drops those sums, and the old replica's next snapshot makes
// that permanent. We can't look into a machine's data, so each snapshot lists the fields of all commands that have led
// to it, and a replica restores it only if it could have applied them all.

// RunsApp reports whether a group's machine is an app's. The runtime's own have feature levels, and check their own commands.
func RunsApp(group string, machine consensus.Machine) bool {
	_, isDurableKind := machine.(stored.Machine)
	return !isDurableKind && group != actors.GroupMeta
}

func (a *applier) runsApp() bool { return RunsApp(a.group, a.machine) }

// UsedFields is a copy of the set of the commands and fields that a group has applied. It may be nil.
type UsedFields struct {
	set map[usedField]struct{}
	// copied is the size of the original.
	copied int
}

// Has reports whether the set has a field of a message. The number 0 stands for the message as a command.
func (u *UsedFields) Has(message protoreflect.FullName, number protoreflect.FieldNumber) bool {
	if u == nil {
		return false
	}
	_, has := u.set[usedField{message: message, number: number}]
	return has
}

// copyUsed makes a new copy only if the set has grown.
func (a *applier) copyUsed() *UsedFields {
	if last := a.measured.Fields; len(a.used) == 0 || last != nil && last.copied == len(a.used) {
		return last
	}
	u := &UsedFields{set: map[usedField]struct{}{}, copied: len(a.used)}
	for _, f := range a.used.sorted() {
		u.set[usedField{message: cmp.Or(f.message, f.contains), number: f.number}] = struct{}{}
	}
	return u
}

func newFieldError(message protoreflect.MessageDescriptor, number protoreflect.FieldNumber) error {
	return fmt.Errorf("this program doesn't know field %d of %s: upgrade it, or reserve the number in the .proto "+
		"if you have removed the field", number, message.FullName())
}

// checkFields returns an error if a command has a field that this program neither knows nor has reserved.
func checkFields(command proto.Message) error {
	if !consensus.HasUnknownFields(command) {
		return nil
	}
	return findNewField(command.ProtoReflect())
}

func findNewField(m protoreflect.Message) (err error) {
	for unknown := m.GetUnknown(); len(unknown) > 0; {
		number, _, size := protowire.ConsumeField(unknown)
		if size < 0 || !m.Descriptor().ReservedRanges().Has(number) {
			return newFieldError(m.Descriptor(), number)
		}
		unknown = unknown[size:]
	}
	m.Range(func(field protoreflect.FieldDescriptor, value protoreflect.Value) bool {
		vocabulary.EachMessage(field, value, func(inner protoreflect.Message) {
			if err == nil {
				err = findNewField(inner)
			}
		})
		return err == nil
	})
	return err
}

// usedFields is the set of the fields that any applied command has had. The app's .proto files bound its size.
type usedFields map[usedField]struct{}

// usedField is a [wire.UsedField] that can be the key of a map.
type usedField struct {
	message  protoreflect.FullName
	number   protoreflect.FieldNumber
	contains protoreflect.FullName
}

// addCommand takes a command together with its encoding. Nearly all commands have only fields that are in the set
// already, and the encoding shows that without reflection over the values, which allocates.
func (u usedFields) addCommand(command proto.Message, encoded []byte) {
	m := command.ProtoReflect()
	used := usedField{contains: m.Descriptor().FullName()}
	if _, has := u[used]; has && u.hasAll(m.Descriptor(), encoded) {
		return
	}
	u[used] = struct{}{}
	u.addMessage(m)
}

// hasAll reports whether the set has every field in an encoded message. It reports false for what is too rare to be
// worth a closer look: extensions, unknown fields, groups, and maps of messages.
func (u usedFields) hasAll(message protoreflect.MessageDescriptor, encoded []byte) bool {
	for len(encoded) > 0 {
		number, wireType, size := protowire.ConsumeField(encoded)
		field := message.Fields().ByNumber(number)
		if size < 0 || field == nil {
			return false
		}
		used := usedField{message: message.FullName(), number: number}
		if inner := vocabulary.MessageOf(field); inner != nil {
			if field.IsMap() || wireType != protowire.BytesType {
				return false
			}
			_, _, tagSize := protowire.ConsumeTag(encoded)
			body, _ := protowire.ConsumeBytes(encoded[tagSize:])
			if !u.hasAll(inner, body) {
				return false
			}
			used.contains = inner.FullName()
		}
		if _, has := u[used]; !has {
			return false
		}
		encoded = encoded[size:]
	}
	return true
}

func (u usedFields) addMessage(m protoreflect.Message) {
	name := m.Descriptor().FullName()
	m.Range(func(field protoreflect.FieldDescriptor, value protoreflect.Value) bool {
		used := usedField{message: name, number: field.Number()}
		if inner := vocabulary.MessageOf(field); inner != nil {
			used.contains = inner.FullName()
			vocabulary.EachMessage(field, value, u.addMessage)
		}
		u[used] = struct{}{}
		return true
	})
}

func (u usedFields) sorted() []usedField {
	return slices.SortedFunc(maps.Keys(u), func(a, b usedField) int {
		return cmp.Or(cmp.Compare(a.message, b.message), cmp.Compare(a.number, b.number), cmp.Compare(a.contains, b.contains))
	})
}

func (u usedFields) encode() (list []*wire.UsedField) {
	for _, f := range u.sorted() {
		list = append(list, &wire.UsedField{Message: string(f.message), Number: int32(f.number), Contains: string(f.contains)})
	}
	return list
}

func decodeUsedFields(list []*wire.UsedField) usedFields {
	u := usedFields{}
	for _, f := range list {
		used := usedField{
			message:  protoreflect.FullName(f.GetMessage()),
			number:   protoreflect.FieldNumber(f.GetNumber()),
			contains: protoreflect.FullName(f.GetContains()),
		}
		u[used] = struct{}{}
	}
	return u
}

// check returns an error if a program with these types would have halted at a command with one of the fields. As in
// decoding, only the name of the command matters. Inner messages are found by their numbers, so they may be renamed.
func (u usedFields) check(types *protoregistry.Types) error {
	c := fieldCheck{types: types, fields: map[protoreflect.FullName][]usedField{}, done: map[[2]protoreflect.FullName]bool{}}
	for _, f := range u.sorted() {
		c.fields[f.message] = append(c.fields[f.message], f)
	}
	for _, command := range c.fields[""] {
		known, err := types.FindMessageByName(command.contains)
		if err != nil {
			return fmt.Errorf("this program doesn't know the command %s: upgrade it, or keep the message in the .proto "+
				"if you have removed it", command.contains)
		}
		if err := c.message(command.contains, known.Descriptor()); err != nil {
			return err
		}
	}
	return nil
}

type fieldCheck struct {
	types  *protoregistry.Types
	fields map[protoreflect.FullName][]usedField // by their message
	done   map[[2]protoreflect.FullName]bool     // the pairs that have been compared, because types can be recursive
}

// message compares the used fields of a message with what this program declares in its place.
func (c fieldCheck) message(used protoreflect.FullName, known protoreflect.MessageDescriptor) error {
	pair := [2]protoreflect.FullName{used, known.FullName()}
	if used == "" || c.done[pair] {
		return nil
	}
	c.done[pair] = true
	for _, f := range c.fields[used] {
		field := known.Fields().ByNumber(f.number)
		if extension, err := c.types.FindExtensionByNumber(known.FullName(), f.number); err == nil {
			field = extension.TypeDescriptor()
		}
		switch {
		case field == nil && !known.ReservedRanges().Has(f.number):
			return newFieldError(known, f.number)
		case field != nil && vocabulary.MessageOf(field) != nil:
			if err := c.message(f.contains, vocabulary.MessageOf(field)); err != nil {
				return err
			}
		}
	}
	return nil
}
