package durable

import (
	"testing"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/hupe1980/rivven-cluster/actors/consensus"
)

// The test follows the descriptors, so it fails if a new field of an entry is not checked.
func TestUnknownFieldsAreFoundInEveryPartOfAnEntry(t *testing.T) {
	entry := &Entry{}
	var visit func(path string, m protoreflect.Message)
	visit = func(path string, m protoreflect.Message) {
		if m.SetUnknown(protowire.AppendVarint(protowire.AppendTag(nil, 99, protowire.VarintType), 1)); !consensus.HasUnknownFields(entry) {
			t.Errorf("an unknown field of %s is not found", path)
		}
		if m.SetUnknown(nil); consensus.HasUnknownFields(entry) {
			t.Fatalf("%s counts as unknown", path)
		}
		for i := range m.Descriptor().Fields().Len() {
			switch f := m.Descriptor().Fields().Get(i); {
			case f.Message() == nil, f.TextName() == "parts" && path != "entry":
			case f.IsList():
				visit(path+"."+f.TextName(), m.Mutable(f).List().AppendMutable().Message())
			default:
				visit(path+"."+f.TextName(), m.Mutable(f).Message())
			}
		}
	}
	visit("entry", entry.ProtoReflect())
}
