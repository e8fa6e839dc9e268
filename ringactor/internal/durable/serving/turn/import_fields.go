package turn

import (
	"fmt"
	"slices"

	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/serving/views"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/protocol"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/values/plain"
)

// withUnknownFields lists, in the answer to an import, the fields of the valid records that the kind's Go types don't have.
func (im *importer) withUnknownFields(m *protocol.ImportKeys, out *protocol.ImportedKeys) *protocol.ImportedKeys {
	s, checked := &im.p.Settings, m.GetRecords()
	if !out.GetStored() {
		checked = checked[:out.GetDone()]
	}
	out.FieldsCompared = true
	for i, record := range checked {
		if _, isSkipped := slices.BinarySearch(out.GetSkipped(), uint32(i)); isSkipped {
			continue
		}
		add := func(p *protocol.Payload, t protoreflect.MessageType, place, name string) {
			if typed, isPlain := t.(*plain.Type); isPlain && p != nil {
				typed.VisitUnknown(views.TextOf(p), func(path string) { addUnknownField(out, i, path, place+name) })
			}
		}
		add(record.GetState(), s.State, "the state", "")
		for _, r := range record.GetReminders() {
			add(r.GetMessage(), views.MessageType(s, r.GetMessage().GetType()), "the reminder ", r.GetMessage().GetType())
		}
		for _, c := range record.GetCollections() {
			for _, it := range c.GetItems() {
				add(it.GetValue(), views.ItemType(s, c), "the collection ", c.GetName())
			}
		}
	}
	return out
}

func addUnknownField(out *protocol.ImportedKeys, record int, path, place string) {
	if len(out.UnknownFields) == protocol.MaxUnknownFields {
		return
	}
	field := fmt.Sprintf("%.200q in %s", path, place)
	if !slices.ContainsFunc(out.UnknownFields, func(f *protocol.UnknownField) bool { return f.GetField() == field }) {
		out.UnknownFields = append(out.UnknownFields, &protocol.UnknownField{Field: field, Record: uint32(record)})
	}
}
