package entry_test

import (
	"testing"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/replication/entry"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/replication/fixture"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/storage/store"
)

// The test follows the descriptors, so it fails if a new field of an entry is not checked.
func TestUnknownFieldsAreFoundInEveryPartOfAnEntry(t *testing.T) {
	e := &entry.Entry{}
	var visit func(path string, m protoreflect.Message)
	visit = func(path string, m protoreflect.Message) {
		if c, ok := m.Interface().(*store.Change); ok {
			c.Table = fixture.Notes.DeleteOf("").GetTable() // any other table is unknown
		}
		if m.SetUnknown(protowire.AppendVarint(protowire.AppendTag(nil, 99, protowire.VarintType), 1)); !consensus.HasUnknownFields(e) {
			t.Errorf("an unknown field of %s is not found", path)
		}
		if m.SetUnknown(nil); consensus.HasUnknownFields(e) {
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
	visit("entry", e.ProtoReflect())
}
