package entry

import (
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/backupholds"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/epochs"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/events"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/messages"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/storage/store"
)

// Begin returns the change that begins an epoch.
func Begin(e *epochs.Epoch) *Change { return &Change{Change: &Change_Begin{Begin: e}} }

// Put returns the change that stores a pending message or activity, replacing any record with the same number.
func Put(it *messages.Pending) *Change { return &Change{Change: &Change_Put{Put: it}} }

// Remove returns the change that removes the pending message or activity with the given number.
func Remove(number uint64) *Change { return &Change{Change: &Change_Remove{Remove: number}} }

// Advance returns the change that records how far messages have been delivered between this partition and another.
func Advance(x *messages.Stream) *Change { return &Change{Change: &Change_Stream{Stream: x}} }

// Publish returns the change that adds an event.
func Publish(e *events.Event) *Change { return &Change{Change: &Change_Publish{Publish: e}} }

// DropEvents returns the change that removes the events up to a number.
func DropEvents(upTo uint64) *Change { return &Change{Change: &Change_DropEvents{DropEvents: upTo}} }

// RemoveEvent returns the change that removes an event whose key is erased, or belongs to another partition after a split.
func RemoveEvent(number uint64) *Change {
	return &Change{Change: &Change_RemoveEvent{RemoveEvent: number}}
}

// EndHold returns the change that removes a backup's hold on the partition's messages.
func EndHold(id uint64) *Change { return &Change{Change: &Change_EndHold{EndHold: id}} }

// Inherit returns the change that copies a splitting partition's message and event counters to the new partition.
func Inherit(parent *store.Tx) *Change {
	return &Change{Change: &Change_Inherit{Inherit: CountersOf(parent)}}
}

// History returns the changes that copy a splitting partition's epochs, streams (its progress in delivering and
// receiving messages) and counters to the new partition.
func History(parent *store.Tx) (all []*Change) {
	for e := range epochs.All(parent) {
		all = append(all, Begin(e))
	}
	for x := range messages.Streams.From(parent, "") {
		all = append(all, Advance(x))
	}
	return append(all, Inherit(parent))
}

// Forget returns the change that undoes [History]: it removes all epochs and streams, and sets the message and event
// counters to 0.
func Forget() *Change { return &Change{Change: &Change_Forget{Forget: true}} }

// CountersOf returns the counters with which a state numbers its messages, activities and events. It leaves Digest unset.
func CountersOf(tx *store.Tx) *Counters {
	return &Counters{Last: epochs.Last.Get(tx), LastEvent: events.Last.Get(tx), Dropped: events.Dropped.Get(tx)}
}

// ApplyTo sets the message and event counters of a state to the values in x.
func (x *Counters) ApplyTo(tx *store.Tx) {
	epochs.Last.Set(tx, x.GetLast())
	events.Last.Set(tx, x.GetLastEvent())
	events.Dropped.Set(tx, x.GetDropped())
}

// ApplyTo applies the change to a state.
func (x *Change) ApplyTo(tx *store.Tx) {
	switch c := x.GetChange().(type) {
	case *Change_Begin:
		epochs.Begin(tx, c.Begin)
	case *Change_Put:
		messages.Put(tx, c.Put)
	case *Change_Remove:
		messages.Remove(tx, c.Remove)
	case *Change_Stream:
		messages.Streams.Put(tx, c.Stream)
	case *Change_Publish:
		events.Publish(tx, c.Publish)
	case *Change_DropEvents:
		events.Drop(tx, c.DropEvents)
	case *Change_EndHold:
		backupholds.End(tx, c.EndHold)
	case *Change_RemoveEvent:
		events.Remove(tx, c.RemoveEvent)
	case *Change_Inherit:
		c.Inherit.ApplyTo(tx)
	case *Change_Forget:
		epochs.Table.Clear(tx)
		messages.Streams.Clear(tx)
		(&Counters{}).ApplyTo(tx)
	}
}

// Prefetch queues the disk reads that applying the change will need, if the change names its records.
func (x *Change) Prefetch(p *store.Prefetch) {
	switch c := x.GetChange().(type) {
	case *Change_Put:
		messages.TableOf(c.Put).PrefetchPut(p, c.Put)
	case *Change_Remove:
		messages.OutboxTable.PrefetchDelete(p, epochs.KeyOfNumber(c.Remove))
		messages.KeptTable.PrefetchDelete(p, epochs.KeyOfNumber(c.Remove))
	case *Change_Publish:
		events.Table.PrefetchPut(p, c.Publish)
	case *Change_RemoveEvent:
		events.Table.PrefetchDelete(p, epochs.KeyOfNumber(c.RemoveEvent))
	}
}

// Valid reports whether the change is well-formed: it isn't empty, and the record that it stores has its required fields.
func (x *Change) Valid() bool {
	switch c := x.GetChange().(type) {
	case *Change_Begin:
		return c.Begin.GetId() != 0
	case *Change_Put:
		return c.Put.Valid()
	case *Change_Stream:
		return c.Stream.GetEpoch() != 0
	case *Change_Publish:
		return c.Publish.GetNumber() != 0
	}
	return x.GetChange() != nil
}
