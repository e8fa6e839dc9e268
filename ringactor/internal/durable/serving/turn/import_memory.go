package turn

import (
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/serving/views"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/items"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/protocol"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/values/footprint"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/values/plain"
)

// decodeRecord returns the changes that import a record. It fails if decoding would take too much memory, by itself or
// together with what the node's other partitions are importing.
func (im *importer) decodeRecord(record *protocol.KeyRecord, check bool) (e changes, err error) {
	switch size, decoding := int64(im.footprintOf(record)), im.p.Decoding; {
	case size > footprint.Max:
		return e, protocol.TooLarge("decoding it would take more than %d MiB: it has too many values, or too many levels of messages or of Any", footprint.Max>>20)
	case size > footprint.Small:
		defer decoding.Add(-size)
		if decoding.Add(size) > footprint.MaxTotal {
			return e, &partition.Error{Code: partition.CodeBusy, Message: "the leader is decoding too many large lines at once: try again"}
		}
	}
	if e, err = im.changesOf(record); err != nil {
		return e, err
	}
	if len(record.GetCollections()) == 0 && items.Collections.Len(im.tx) == 0 { // there are no items to write or to replace
		return e, nil
	}
	e.tx = im.tx.Fork()
	e.draft, err = im.importItems(e.tx, record, check)
	return e, err
}

// footprintOf estimates the memory needed to decode the state, reminders and items of an imported record. Values of
// unknown types aren't decoded, and don't count.
func (im *importer) footprintOf(record *protocol.KeyRecord) (total int) {
	add := func(p *protocol.Payload, t protoreflect.MessageType) {
		switch typed, isPlain := t.(*plain.Type); {
		case p == nil || t == nil || total > footprint.Max:
		case isPlain:
			total += typed.Footprint(views.TextOf(p))
		case p.Binary != nil:
			total += footprint.OfBinary(t.Descriptor(), p.GetBinary())
		default:
			total += footprint.OfJSON(t.Descriptor(), p.GetJson(), protowire.DefaultRecursionLimit)
		}
	}
	add(record.GetState(), im.p.Settings.State)
	for _, r := range record.GetReminders() {
		add(r.GetMessage(), views.MessageType(&im.p.Settings, r.GetMessage().GetType()))
	}
	for _, c := range record.GetCollections() {
		t := views.ItemType(&im.p.Settings, c)
		for _, it := range c.GetItems() {
			add(it.GetValue(), t)
		}
	}
	return total
}
