package applier

import (
	"fmt"
	"maps"
	"strings"
	"testing"

	"google.golang.org/protobuf/encoding/prototext"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protodesc"
	"google.golang.org/protobuf/reflect/protoregistry"
	"google.golang.org/protobuf/types/descriptorpb"
	"google.golang.org/protobuf/types/dynamicpb"
	"google.golang.org/protobuf/types/known/structpb"
	"google.golang.org/protobuf/types/known/wrapperspb"
)

// orderProgram returns the types of a program whose command Order has a list of lines, which have parts that are lines.
func orderProgram(t *testing.T, line, inOrder, inLine string) (*protoregistry.Types, proto.Message) {
	t.Helper()
	source := fmt.Sprintf(`name: "shop.proto" syntax: "proto3" message_type { name: "Order" %[2]s }
		message_type { name: %[1]q %[3]s
			field { name: "parts" number: 1 type: TYPE_MESSAGE type_name: %[1]q label: LABEL_REPEATED } }`,
		line, strings.ReplaceAll(inOrder, "LINE", line), inLine)
	described := &descriptorpb.FileDescriptorProto{}
	if err := prototext.Unmarshal([]byte(source), described); err != nil {
		t.Fatal(err)
	}
	file, err := protodesc.NewFile(described, nil)
	if err != nil {
		t.Fatal(err)
	}
	types, order := &protoregistry.Types{}, dynamicpb.NewMessageType(file.Messages().Get(0))
	if err := types.RegisterMessage(order); err != nil {
		t.Fatal(err)
	}
	return types, order.New().Interface()
}

func TestCommandsAndSnapshotsHaltAtTheSameFields(t *testing.T) {
	const (
		lines = `field { name: "lines" number: 1 type: TYPE_MESSAGE type_name: "LINE" label: LABEL_REPEATED }`
		count = `field { name: "count" number: 2 type: TYPE_INT64 label: LABEL_OPTIONAL }`
		note  = `field { name: "note" number: 3 type: TYPE_STRING label: LABEL_OPTIONAL }`
	)
	_, order := orderProgram(t, "Line", lines, count+note)
	if err := prototext.Unmarshal([]byte(`lines {} lines { parts { count: 2 } }`), order); err != nil {
		t.Fatal(err)
	}
	encoded, err := proto.Marshal(order)
	if err != nil {
		t.Fatal(err)
	}
	used := usedFields{}
	used.addCommand(order, encoded)
	used = decodeUsedFields(used.encode())

	for name, c := range map[string]struct{ line, inOrder, inLine, want string }{
		"lacks only an unused field":  {"Line", lines, count, ""},
		"lacks an inner field":        {"Line", lines, note, "field 2 of Line"},
		"lacks an outer field":        {"Line", "", count, "field 1 of Order"},
		"reserves the inner field":    {"Line", lines, `reserved_range { start: 2 end: 3 }`, ""},
		"reserves another field":      {"Line", lines, `reserved_range { start: 3 end: 4 }`, "field 2 of Line"},
		"reserves the outer field":    {"Line", `reserved_range { start: 1 end: 2 }`, "", ""},
		"has another name":            {"Item", lines, count, ""},
		"has another name and a lack": {"Item", lines, "", "field 2 of Item"},
	} {
		types, command := orderProgram(t, c.line, c.inOrder, c.inLine)
		if err := proto.Unmarshal(encoded, command); err != nil {
			t.Fatal(err)
		}
		for what, err := range map[string]error{"command": checkFields(command), "snapshot": used.check(types)} {
			if (err == nil) != (c.want == "") || !strings.Contains(fmt.Sprint(err), c.want) {
				t.Errorf("a program that %s: the %s gives %v, want %q", name, what, err, c.want)
			}
		}
	}
	if err := used.check(&protoregistry.Types{}); !strings.Contains(fmt.Sprint(err), "the command Order") {
		t.Errorf("a program that lacks the command: the snapshot gives %v", err)
	}
}

// Each command has one field that no earlier one has, at some depth.
func TestTheShortcutListsTheSameFields(t *testing.T) {
	list := func(v *structpb.Value) *structpb.ListValue { return &structpb.ListValue{Values: []*structpb.Value{v}} }
	object := func(v *structpb.Value) *structpb.Struct {
		return &structpb.Struct{Fields: map[string]*structpb.Value{"k": v}}
	}
	used, want := usedFields{}, usedFields{}
	for _, command := range []proto.Message{
		wrapperspb.Int64(0),
		wrapperspb.Int64(1),
		&structpb.ListValue{},
		list(&structpb.Value{}),
		list(structpb.NewNumberValue(0)),
		list(structpb.NewListValue(&structpb.ListValue{})),
		list(structpb.NewListValue(list(structpb.NewBoolValue(true)))),
		&structpb.Value{},
		object(&structpb.Value{}),
		object(structpb.NewStringValue("tea")),
	} {
		encoded, err := proto.Marshal(command)
		if err != nil {
			t.Fatal(err)
		}
		before := len(want)
		want[usedField{contains: proto.MessageName(command)}] = struct{}{}
		want.addMessage(command.ProtoReflect())
		used.addCommand(command, encoded)
		if len(want) == before || !maps.Equal(used, want) {
			t.Fatalf("after %T{%v}, the fields are %v, want %v", command, command, used.sorted(), want.sorted())
		}
		_, hasMap := command.(*structpb.Struct)
		if !hasMap && !used.hasAll(command.ProtoReflect().Descriptor(), encoded) {
			t.Errorf("%T{%v} would be walked again", command, command)
		}
	}
}
