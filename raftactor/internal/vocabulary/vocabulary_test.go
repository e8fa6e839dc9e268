package vocabulary

import (
	"fmt"
	"testing"

	"google.golang.org/protobuf/encoding/prototext"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protodesc"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"
	"google.golang.org/protobuf/types/descriptorpb"
	"google.golang.org/protobuf/types/dynamicpb"
)

const count = `field { name: "count" number: 2 type: TYPE_INT64 label: LABEL_OPTIONAL }`

// shop returns a program with a command that has a list of lines, whose parts are lines.
func shop(t testing.TB, command, line, inLine string) (*Vocabulary, proto.Message) {
	t.Helper()
	source := fmt.Sprintf(`name: "shop.proto" syntax: "proto3"
		message_type { name: %[1]q field { name: "lines" number: 1 type: TYPE_MESSAGE type_name: %[2]q label: LABEL_REPEATED } }
		message_type { name: %[2]q %[3]s field { name: "parts" number: 1 type: TYPE_MESSAGE type_name: %[2]q label: LABEL_REPEATED } }`,
		command, line, inLine)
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
	v, err := Decode(Of(types).Encoded)
	if err != nil {
		t.Fatal(err)
	}
	return v, order.New().Interface()
}

func newOrder(t testing.TB) (*Vocabulary, proto.Message) {
	v, order := shop(t, "Order", "Line", count)
	if err := prototext.Unmarshal([]byte(`lines {} lines { parts { count: 2 } }`), order); err != nil {
		t.Fatal(err)
	}
	return v, order
}

func nothing(protoreflect.FullName, protoreflect.FieldNumber) bool    { return false }
func everything(protoreflect.FullName, protoreflect.FieldNumber) bool { return true }

func TestLacksNamesWhatAProgramWouldHaltAt(t *testing.T) {
	_, order := newOrder(t)
	for name, c := range map[string]struct{ command, line, inLine, want string }{
		"is the same":             {"Order", "Line", count, ""},
		"lacks the command":       {"Sale", "Line", count, "the command Order"},
		"lacks an inner field":    {"Order", "Line", "", "field 2 (count) of Line"},
		"reserves that field":     {"Order", "Line", `reserved_range { start: 2 end: 3 }`, ""},
		"reserves the next field": {"Order", "Line", `reserved_range { start: 3 end: 4 }`, "field 2 (count) of Line"},
		"has another inner name":  {"Order", "Item", count, ""},
	} {
		v, _ := shop(t, c.command, c.line, c.inLine)
		if got := v.Lacks(order, nothing); got != c.want {
			t.Errorf("a program that %s lacks %q, want %q", name, got, c.want)
		}
		if got := v.Lacks(order, everything); got != "" {
			t.Errorf("a program that %s lacks %q, which is in use", name, got)
		}
	}
	allButCount := func(_ protoreflect.FullName, number protoreflect.FieldNumber) bool { return number != 2 }
	if !HasNews(order, allButCount) || HasNews(order, everything) {
		t.Error("HasNews overlooks the inner field, or takes a used one for new")
	}
}

func FuzzDecode(f *testing.F) {
	own, order := newOrder(f)
	f.Add(own.Encoded)
	f.Fuzz(func(t *testing.T, encoded []byte) {
		if v, err := Decode(encoded); err == nil && v.Lacks(order, everything) != "" {
			t.Error("a field that is in use counts as lacking")
		}
	})
}
