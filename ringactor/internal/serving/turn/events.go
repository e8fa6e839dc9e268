package turn

import (
	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/internal/featurelevel"
	"github.com/hupe1980/rivven-cluster/internal/process/lowered"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/replication/entry"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/state/events"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/wire/protocol"
)

// eventsDroppedPerEntry bounds the work of one entry.
const eventsDroppedPerEntry = 32 << 10

func (b *Batch) encodeEvents(turn *Turn) (all []*events.Event, _ error) {
	for _, m := range turn.published {
		message, err := encodeMessage("an event", m)
		if err != nil {
			return nil, err
		}
		all = append(all, &events.Event{Key: turn.key, Message: message, TimeMs: b.Entry.TimeMs, ElapsedMs: b.nowMs()})
	}
	return all, nil
}

func (b *Batch) publish(all []*events.Event) {
	for _, e := range all {
		e.Number = b.nextNumber()
		b.Change(entry.Publish(e))
		b.Published++
	}
}

// DropOldEvents keeps the events within their time and size. It is called before any turn, so an
// event outlasts at least its own entry. A child that is being filled leaves that to its parent.
func (b *Batch) DropOldEvents() {
	if keep := b.p.Settings.Retention(); !b.filling && keep.Exceeded(b.tx, b.nowMs()) {
		upTo := keep.LastToDrop(b.tx, b.nowMs(), b.p.Low.Int(lowered.EventsDroppedPerEntry, eventsDroppedPerEntry))
		if b.level >= featurelevel.Work {
			events.NoteDrop(b.tx, upTo)
		}
		b.Change(entry.DropEvents(upTo))
	}
}

func (b *Batch) readEvents(r *Request, m *events.ReadEvents) (*events.EventPage, *partition.Failed) {
	page, err := events.Read(b.base.Tx(), m, b.base.Share)
	if err != nil {
		return nil, protocol.NewFailed(partition.CodeInvalid, events.ReasonCursorLost, err.Error())
	}
	if m.GetNotify() && !page.GetMore() {
		r.Caller.Watching = true
	}
	for i, e := range page.GetEvents() {
		if current := b.p.Settings.Renames.Current(e.GetMessage()); current != e.GetMessage() {
			page.Events[i] = &events.Event{Number: e.GetNumber(), Key: e.GetKey(), Message: current, TimeMs: e.GetTimeMs()}
		}
	}
	return page, nil
}
