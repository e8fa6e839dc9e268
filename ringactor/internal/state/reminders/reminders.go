// Package reminders has the messages that keys have left for themselves at a later time, and the
// calendars of those that repeat.
//
// A reminder stays in the state until the entry that has the effects of its turn removes it. So it
// takes effect once, whichever leader delivers it.
package reminders

import (
	"cmp"
	"iter"

	"github.com/hupe1980/rivven-cluster/ringactor/internal/storage/store"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/storage/table"
)

const (
	// Max is the number of reminders of one partition.
	Max = 1_000_000
	// MaxName is the longest name of a reminder, in bytes.
	MaxName = 256
	// HeldMs is the time in the id of a reminder that is due while its key is paused or locked. It is later than any
	// that a turn can set, and is a stored format.
	HeldMs = 1 << 62
)

var (
	// Table has the reminders by time. The relative ones, which go by another clock, come last.
	Table = store.Declare(store.Spec[*Reminder]{
		ID:      2,
		Key:     func(r *Reminder) string { return keyOf(r.GetId()) },
		Indexes: []*store.Index[*Reminder]{byKey, ByName},
		Owner:   (*Reminder).GetKey,
		Format:  &store.Format[*Reminder]{Kind: 3, Rank: 4, Family: store.Keys, Overhead: 208, Tally: tally},
	})
	byKey = &store.Index[*Reminder]{ID: 3, Key: func(r *Reminder) (string, bool) {
		return table.Prefix(r.GetKey()).With(keyOf(r.GetId())), true
	}}
	// ByName has the reminders that have a name.
	ByName = &store.Index[*Reminder]{
		ID: 4,
		Key: func(r *Reminder) (string, bool) {
			return table.Prefix(r.GetKey()).With(r.GetName()), r.GetName() != ""
		},
		Value: func(r *Reminder) []byte { return []byte(keyOf(r.GetId())) },
	}

	// Last is the highest number that a reminder has had.
	Last = store.NewCounter()
	// Failing counts the reminders on which the handler has failed.
	Failing = store.NewCounter()
)

func tally(tx *store.Tx, r *Reminder, sign int64) {
	Last.Raise(tx, r.GetId().GetNumber())
	if r.GetFailures() > 0 {
		Failing.Add(tx, sign)
	}
}

// keyOf returns a reminder's position in Table, and "" for nil, which is before all.
func keyOf(id *ReminderID) string {
	if id == nil {
		return ""
	}
	clock := byte(0)
	if id.GetRelative() {
		clock = 1
	}
	return make(table.Key, 0, 24).Byte(clock).Int(id.GetDueMs()).Uint(id.GetNumber()).String()
}

func idAt(key string) *ReminderID {
	return &ReminderID{Relative: key[0] == 1, DueMs: table.Int(key[1:]), Number: table.Uint(key[9:])}
}

// Get returns a reminder, nil if there is none.
func Get(tx *store.Tx, id *ReminderID) *Reminder { return Table.Get(tx, keyOf(id)) }

// Named returns the reminder of a key that has a name, nil if there is none.
func Named(tx *store.Tx, key, name string) *Reminder {
	at, ok := ByName.Rows(tx).Get(table.Prefix(key).With(name))
	if !ok {
		return nil
	}
	return Table.Get(tx, string(at))
}

// From iterates over the reminders from an id on, or over all if that is nil.
func From(tx *store.Tx, from *ReminderID) iter.Seq[*Reminder] {
	return Table.Range(tx, "", keyOf(from))
}

// ByTime iterates over the relative reminders, or over the others.
func ByTime(tx *store.Tx, relative bool) iter.Seq[*Reminder] {
	return Table.Range(tx, keyOf(&ReminderID{Relative: relative})[:1], "")
}

// Held iterates over those of them that are held and have numbers above after, in the order of the numbers.
func Held(tx *store.Tx, relative bool, after uint64) iter.Seq[*Reminder] {
	from := keyOf(&ReminderID{Relative: relative, DueMs: HeldMs, Number: after + 1})
	return Table.Range(tx, from[:1], from)
}

// FirstHeld returns the reminder of a key that has been held for longest, or nil.
func FirstHeld(tx *store.Tx, key string) (first *Reminder) {
	if Table.Len(tx) == 0 {
		return nil
	}
	for _, relative := range [...]bool{false, true} {
		for range Held(tx, relative, 0) { // mostly no key has one, and that end of the table is in memory
			for id := range OfKey(tx, key, &ReminderID{Relative: relative, DueMs: HeldMs}) {
				if id.GetDueMs() == HeldMs && (first == nil || id.GetNumber() < first.GetId().GetNumber()) {
					first = Get(tx, id)
				}
				break
			}
			break
		}
	}
	return first
}

// Origin returns the number that the reminder had first.
func (x *Reminder) Origin() uint64 { return cmp.Or(x.GetFirstNumber(), x.GetId().GetNumber()) }

// Next returns the first of the relative reminders or of the others, nil if there is none.
func Next(tx *store.Tx, relative bool) *Reminder {
	for r := range ByTime(tx, relative) {
		return r
	}
	return nil
}

// OfKey iterates over the ids of a key's reminders, from one on, or over all if that is nil.
func OfKey(tx *store.Tx, key string, from *ReminderID) iter.Seq[*ReminderID] {
	prefix := table.Prefix(key).String()
	all := byKey.Rows(tx).Range(prefix, prefix+keyOf(from))
	return func(yield func(*ReminderID) bool) {
		all(func(at string, _ []byte) bool { return yield(idAt(at[len(prefix):])) })
	}
}

// NextKey returns the first key that has reminders and is not below from, and "" if there is none.
func NextKey(tx *store.Tx, from string) string { return byKey.Rows(tx).NextText(from) }

// Remove removes a reminder, if it is there.
func Remove(tx *store.Tx, id *ReminderID) { Table.Delete(tx, keyOf(id)) }

// Cancel removes all reminders of a key.
func Cancel(tx *store.Tx, key string) {
	for id := range OfKey(tx, key, nil) {
		Remove(tx, id)
	}
}

// PrefetchCancel adds the reads of Cancel. A key's reminders may fill many pages of the index, so the
// search for them counts as cold.
func PrefetchCancel(p *store.Prefetch, key string) {
	if Table.Len(p.Tx) == 0 {
		return
	}
	p.Later(func(then *store.Prefetch) {
		for id := range OfKey(then.Tx, key, nil) {
			Table.PrefetchDelete(then, keyOf(id))
		}
	})
}

// WallMs returns the time that a reminder was set for, in Unix milliseconds.
func WallMs(r *Reminder) int64 {
	if r.GetId().GetRelative() {
		return r.GetExpectedMs()
	}
	if r.GetId().GetDueMs() == HeldMs {
		return r.GetHeldDueMs()
	}
	return r.GetId().GetDueMs()
}

// Memory estimates what a reminder takes. It leaves out number and time, so that setting a reminder
// again is never growth.
func Memory(r *Reminder) int64 {
	return Table.MemoryOf(len(r.GetKey()) + len(r.GetName()) + len(r.GetMessage().GetTypeUrl()) + len(r.GetMessage().GetValue()))
}
