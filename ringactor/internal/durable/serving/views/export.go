package views

import (
	"cmp"

	"github.com/hupe1980/rivven-cluster/internal/testhooks/lowered"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/items"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/reminders"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/protocol"
)

const (
	// maxExportRecord is the size beyond which a key's reminders and items continue in another export record, so that
	// each record can be imported with one request and one turn.
	maxExportRecord = 512 << 10
	// reminderRecordBytes estimates what a reminder adds to a line of an export, beside the app's data.
	reminderRecordBytes = 128
)

func (v *Partition) exportKeys(m *protocol.ExportKeys) *protocol.ExportPage {
	page, size, from := &protocol.ExportPage{}, 0, m.GetFrom()
	add := func(from *protocol.Bookmark, state []byte) {
		record, next := v.recordOf(from, state)
		if record.State != nil || len(record.Reminders)+len(record.Collections) > 0 {
			page.Records = append(page.Records, record)
		}
		size += record.SizeVT()
		page.Next = cmp.Or(next, &protocol.Bookmark{Key: from.GetKey()})
	}
	if from.GetAfter() != nil && v.State.Share.Owns(from.GetKey()) {
		add(from, nil)
		return page
	}
	for key, state := range v.usedKeys(m.GetPrefix(), from.GetKey()) {
		if len(page.Records) == v.Low.Int(lowered.PageKeys, MaxPageKeys) || size > shownPageBytes {
			return page
		}
		add(&protocol.Bookmark{Key: key}, state)
		if page.Next.After != nil {
			return page
		}
	}
	page.Next = nil
	return page
}

// recordOf returns the next export record for a bookmark's key. A key's first record contains its state, and further
// records continue its reminders and items. next is where the key continues, or nil if it is complete.
func (v *Partition) recordOf(from *protocol.Bookmark, state []byte) (record *protocol.KeyRecord, next *protocol.Bookmark) {
	key, after := from.GetKey(), from.GetAfter()
	record, rest := &protocol.KeyRecord{Key: key, Continues: after != nil}, &protocol.Ref{}
	if from.GetCollection() != "" {
		return record, v.exportItems(record, 0, from)
	}
	size := 0
	if len(state) > 0 {
		record.State = exactly(v.showState(state))
		size = max(record.State.SizeVT(), len(state))
	}
	for r := range v.remindersAfter(key, after) {
		added := &protocol.ReminderRecord{
			Name: r.GetName(), DueMs: reminders.WallMs(r), Relative: r.GetId().GetRelative(), EveryMs: r.GetEveryMs(), Cron: r.GetCron(),
			Message: exactly(v.exportMessage(r.GetMessage())), Writer: string(protocol.WriterOf(r.GetMessage())),
		}
		grown := size + max(added.SizeVT(), r.SizeVT()) + reminderRecordBytes
		if size > 0 && grown > v.Low.Int(lowered.ExportRecordBytes, maxExportRecord) {
			return record, &protocol.Bookmark{Key: key, After: rest}
		}
		record.Reminders = append(record.Reminders, added)
		size, rest = grown, Waiting{Reminder: r}.Ref()
	}
	return record, v.exportItems(record, size, nil)
}

// itemRecordBytes estimates what an item adds to a line of an export, beside its name and its value.
const itemRecordBytes = 2 * items.ItemBytes

// exportItems adds a key's items after the bookmark from to an export record that already has size bytes. It returns
// the bookmark for the next record, or nil if no item is left.
func (v *Partition) exportItems(record *protocol.KeyRecord, size int, from *protocol.Bookmark) (rest *protocol.Bookmark) {
	for _, c := range items.Of(v.tx(), record.GetKey()) {
		if c.GetName() < from.GetCollection() {
			continue
		}
		after, view := "", v.viewOfCollection(c)
		if c.GetName() == from.GetCollection() {
			after = string(from.GetItem())
		}
		heading := view.SizeVT()
		for name, value := range items.In(v.tx(), c, rangeAfter(after)) {
			shown := showItem(view, name, value)
			exactly(shown.Value)
			grown := size + heading + max(shown.SizeVT(), len(name)+len(value)) + itemRecordBytes
			if size > 0 && grown > v.Low.Int(lowered.ExportRecordBytes, maxExportRecord) {
				return &protocol.Bookmark{Key: record.GetKey(), After: &protocol.Ref{}, Collection: c.GetName(), Item: []byte(after)}
			}
			if len(view.Items) == 0 {
				record.Collections = append(record.Collections, view)
			}
			view.Items = append(view.Items, shown)
			size, heading, after = grown, 0, name
		}
	}
	return nil
}
