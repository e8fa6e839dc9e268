package durable

import (
	"cmp"
	"fmt"
	"math"
	"time"
	"unicode/utf8"

	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/internal/lowered"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/effects"
)

const (
	// maxExportRecord is the size beyond which a key's reminders and items continue in another
	// record. So each record fits a request and a turn.
	maxExportRecord = 512 << 10
	// reminderRecordBytes is about what a reminder adds to a line beside the application's data.
	reminderRecordBytes = 128
	// maxImportedAtOnce leaves room for the other requests of an entry. A record can be several
	// times as large as its JSON.
	maxImportedAtOnce = maxTurnBytes / 2
)

func (b *batch) exportKeys(m *effects.ExportKeys) *effects.ExportPage {
	page, size, from := &effects.ExportPage{}, 0, m.GetFrom()
	add := func(from *effects.Bookmark) {
		record, next := b.recordOf(from)
		if record.State != nil || len(record.Reminders)+len(record.Collections) > 0 {
			page.Records = append(page.Records, record)
		}
		size += record.SizeVT()
		page.Next = cmp.Or(next, &effects.Bookmark{Key: from.GetKey()})
	}
	if from.GetAfter() != nil && b.base.share.Owns(from.GetKey()) {
		add(from)
		return page
	}
	for key := range b.base.usedKeys(m.GetPrefix(), from.GetKey()) {
		if len(page.Records) == b.around.low.Int(lowered.PageKeys, maxPageKeys) || size > shownPageBytes {
			return page
		}
		if add(&effects.Bookmark{Key: key}); page.Next.After != nil {
			return page
		}
	}
	page.Next = nil
	return page
}

// recordOf returns the first record of a bookmark's key, or the one that continues there. next is
// where the key continues, and nil if nothing is left of it.
func (b *batch) recordOf(from *effects.Bookmark) (record *effects.KeyRecord, next *effects.Bookmark) {
	key, after := from.GetKey(), from.GetAfter()
	record, rest := &effects.KeyRecord{Key: key, Continues: after != nil}, &effects.Ref{}
	if from.GetCollection() != "" {
		return record, b.exportItems(record, 0, from)
	}
	size := 0
	if state := b.base.Get(key); len(state) > 0 && after == nil {
		record.State = exactly(b.showState(state))
		size = max(record.State.SizeVT(), len(state))
	}
	for r := range b.base.remindersAfter(key, after) {
		added := &effects.ReminderRecord{
			Name: r.GetName(), DueMs: r.wallMs(), Relative: r.GetId().GetRelative(), EveryMs: r.GetEveryMs(), Cron: r.GetCron(),
			Message: exactly(b.showMessage(r.GetMessage())),
		}
		grown := size + max(added.SizeVT(), r.SizeVT()) + reminderRecordBytes
		if size > 0 && grown > b.around.low.Int(lowered.ExportRecordBytes, maxExportRecord) {
			return record, &effects.Bookmark{Key: key, After: rest}
		}
		record.Reminders = append(record.Reminders, added)
		size, rest = grown, pending{reminder: r}.ref()
	}
	return record, b.exportItems(record, size, nil)
}

func (b *batch) importKeys(m *effects.ImportKeys) *effects.ImportedKeys {
	switch {
	case !m.GetCheck():
		return importEach(m, b.decoder(m, false), b.store)
	case !m.GetThenStore():
		return importEach(m, b.decoder(m, true), b.checkImported)
	}
	return b.checkAndStore(m)
}

// checkAndStore stores the records if all are valid and fit into one entry. So they are sent to the
// leader only once, and most are decoded only once.
func (b *batch) checkAndStore(m *effects.ImportKeys) *effects.ImportedKeys {
	// The effect of a record that has only a state doesn't depend on the records before it, so it can
	// be kept. Reminders and items take their numbers from the batch.
	kept, size, decode := make([]*effect, len(m.GetRecords())), 0, b.decoder(m, true)
	checked := importEach(m, func(i int) (effect, error) {
		e, err := decode(i)
		size += len(m.Records[i].GetKey()) + recordBytes + len(e.after) + e.draft.Written()
		for _, r := range e.added {
			size += r.SizeVT()
		}
		if len(e.added)+len(e.draft.Changes()) == 0 && size <= maxImportedAtOnce {
			kept[i] = &e
		}
		return e, err
	}, b.checkImported)
	if int(checked.GetDone()) < len(kept) || size > maxImportedAtOnce {
		return checked
	}
	decode = b.decoder(m, false)
	stored := importEach(m, func(i int) (effect, error) {
		if kept[i] != nil {
			return *kept[i], nil
		}
		return decode(i)
	}, b.store)
	stored.Stored = true
	return stored
}

// decoder returns a function that returns the effect of one of the records.
func (b *batch) decoder(m *effects.ImportKeys, check bool) func(i int) (effect, error) {
	return func(i int) (effect, error) {
		record := m.Records[i]
		e, err := b.decodeRecord(record, check)
		e.cancelled = !record.GetContinues() && b.isUsed(record.GetKey())
		return e, err
	}
}

func (b *batch) checkImported(key string, e effect) error {
	return b.checkLimits(&request{key: key}, e)
}

// importEach gives take the effect of each record that is not skipped, up to the first failure.
func importEach(m *effects.ImportKeys, decode func(i int) (effect, error), take func(key string, e effect) error) *effects.ImportedKeys {
	out := &effects.ImportedKeys{}
	for i, record := range m.GetRecords() {
		key := record.GetKey()
		e, err := decode(i)
		switch {
		case err != nil:
		case e.cancelled && m.GetExisting() == effects.ImportKeys_EXISTING_SKIP:
			out.Skipped = append(out.Skipped, out.Done)
		case e.cancelled && m.GetExisting() != effects.ImportKeys_EXISTING_OVERWRITE:
			err = &partition.Error{Code: partition.CodeAlreadyExists, Message: fmt.Sprintf("key %.100q exists", key)}
		default:
			err = take(key, e)
		}
		if err != nil {
			failed := failure(key, err)
			out.Code, out.Reason, out.Text = int32(failed.GetCode()), failed.GetReason(), failed.GetMessage()
			break
		}
		out.Done++
	}
	return out
}

// effectOf returns the turn that gives a key what a record has.
func (b *batch) effectOf(record *effects.KeyRecord) (e effect, err error) {
	key := record.GetKey()
	if key == "" || len(key) > MaxKey || !utf8.ValidString(key) {
		return e, invalidTurn("the key has %d bytes, want 1 to %d bytes of UTF-8", len(key), MaxKey)
	}
	e.before = b.state(key)
	if e.after, err = b.parseState(record.GetState()); err != nil {
		return e, err
	}
	if len(e.after) > MaxState {
		return e, tooLarge("the state has %d bytes, allowed are %d", len(e.after), MaxState)
	}
	if record.GetContinues() {
		e.after = e.before
	}
	named := map[string]bool{}
	for i, r := range record.GetReminders() {
		added, err := b.reminderOf(key, r)
		if err == nil && named[r.GetName()] {
			err = invalidTurn("an earlier one has the name %q too", r.GetName())
		}
		if err != nil {
			return e, prefixed(fmt.Sprint("reminder ", i+1), err)
		}
		if r.GetName() != "" {
			named[r.GetName()] = true
			e.names = append(e.names, r.GetName())
		}
		e.added = append(e.added, added)
	}
	return e, nil
}

func (b *batch) reminderOf(key string, r *effects.ReminderRecord) (*Reminder, error) {
	const maxEveryMs = math.MaxInt64 / int64(time.Millisecond)
	switch every, cron := r.GetEveryMs(), r.GetCron(); {
	case len(r.GetName()) > maxReminderName || !utf8.ValidString(r.GetName()):
		return nil, invalidTurn("the name has %d bytes, allowed are %d bytes of UTF-8", len(r.GetName()), maxReminderName)
	case r.GetName() != "" && b.entry.Clock == nil:
		return nil, &partition.Error{Code: partition.CodeUnavailable, Message: "names need feature level 3: upgrade or remove all older nodes"}
	case every < 0 || every > maxEveryMs:
		return nil, invalidTurn("every_ms is %d, want 1 to %d", every, maxEveryMs)
	case every > 0 && (cron != "" || !r.GetRelative()):
		return nil, invalidTurn(`with every_ms it needs "relative": true, and can't have cron`)
	case (every > 0 || cron != "") && r.GetName() == "":
		return nil, invalidTurn("it repeats, and so needs a name")
	case cron != "":
		if _, err := nextCron(cron, time.UnixMilli(b.entry.TimeMs)); err != nil {
			return nil, invalidTurn("%v", err)
		}
	}
	message, err := b.parseMessage(r.GetMessage())
	if err != nil {
		return nil, err
	}
	added := b.newReminder(key, message, r.GetDueMs(), r.GetRelative())
	added.Name, added.EveryMs, added.Cron = r.GetName(), r.GetEveryMs(), r.GetCron()
	return added, nil
}

// store changes the state, items and reminders of a key for an operator, within the limits of a turn.
func (b *batch) store(key string, e effect) error {
	r := &request{key: key}
	if err := b.checkLimits(r, e); err != nil {
		return err
	}
	if err := b.admit(r, e); err != nil {
		return err
	}
	b.addTurn(key, e)
	return nil
}
