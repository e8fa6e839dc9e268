package durable

import (
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/effects"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/footprint"
)

// decodeRecord returns the turn that imports a record, unless decoding it would take too much
// memory, by itself or together with what the node's other partitions are importing.
func (b *batch) decodeRecord(record *effects.KeyRecord, check bool) (e effect, err error) {
	switch size, decoding := int64(b.footprintOf(record)), &b.around.cluster.Decoding; {
	case size > footprint.Max:
		return e, tooLarge("decoding it would take more than %d MiB: it has too many values, or too many levels of messages or of Any", footprint.Max>>20)
	case size > footprint.Small:
		defer decoding.Add(-size)
		if decoding.Add(size) > footprint.MaxTotal {
			return e, &partition.Error{Code: partition.CodeBusy, Message: "the leader is decoding too many large lines at once: try again"}
		}
	}
	if e, err = b.effectOf(record); err != nil {
		return e, err
	}
	e.draft, err = b.importItems(record, check)
	return e, err
}

// footprintOf sums the payloads of a record. Those of unknown types aren't decoded.
func (b *batch) footprintOf(record *effects.KeyRecord) (total int) {
	add := func(p *effects.Payload, t protoreflect.MessageType) {
		switch {
		case p == nil || t == nil || total > footprint.Max:
		case p.Binary != nil:
			total += footprint.OfBinary(t.Descriptor(), p.GetBinary())
		default:
			total += footprint.OfJSON(t.Descriptor(), p.GetJson(), protowire.DefaultRecursionLimit)
		}
	}
	add(record.GetState(), b.around.settings.State)
	for _, r := range record.GetReminders() {
		add(r.GetMessage(), knownType(b.currentName(r.GetMessage().GetType())))
	}
	for _, c := range record.GetCollections() {
		t := knownType(b.currentName(c.GetType()))
		for _, it := range c.GetItems() {
			add(it.GetValue(), t)
		}
	}
	return total
}
