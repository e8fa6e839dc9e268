// Package reminders stores the messages that keys have left for themselves at a later time.
//
// A reminder stays in the state until the entry that has the effects of its turn removes it. So it
// takes effect once, whichever leader delivers it.
package reminders

import (
	"cmp"
	"iter"

	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/storage/store"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/storage/table"
)

const (
	// Max is the maximum number of reminders of one partition.
	Max = 1_000_000
	// MaxName is the longest name of a reminder, in bytes.
	MaxName = 256
	// HeldMs replaces the due time in the id of a reminder that comes due while its key is paused or locked. It is
	// later than any time that a turn can set, and is a stored format.
	HeldMs = 1 << 62
)

var (
	// Table stores the reminders in order of due time. Relative reminders use another clock, and come last.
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
	// ByName finds a named reminder by its key and name.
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

// keyOf returns a reminder's position in Table, and "" for nil, which sorts before all positions.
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

// Named returns the key's reminder with the given name, or nil.
func Named(tx *store.Tx, key, name string) *Reminder {
	at, ok := ByName.Rows(tx).Get(table.Prefix(key).With(name))
	if !ok {
		return nil
	}
	return Table.Get(tx, string(at))
}

// From iterates over the reminders in the order of Table, starting at the id from, or at the beginning if from is nil.
func From(tx *store.Tx, from *ReminderID) iter.Seq[*Reminder] {
	return Table.Range(tx, "", keyOf(from))
}

// ByTime iterates in order of due time over either the relative reminders or the reminders for a wall-clock time.
func ByTime(tx *store.Tx, relative bool) iter.Seq[*Reminder] {
	return Table.Range(tx, keyOf(&ReminderID{Relative: relative})[:1], "")
}

// Held iterates over the reminders that came due while their key was paused or locked, in order of number, starting
// above after. relative selects the clock, as for [ByTime].
func Held(tx *store.Tx, relative bool, after uint64) iter.Seq[*Reminder] {
	from := keyOf(&ReminderID{Relative: relative, DueMs: HeldMs, Number: after + 1})
	return Table.Range(tx, from[:1], from)
}

// FirstHeld returns the oldest of the reminders that came due while the key was paused or locked, or nil.
func FirstHeld(tx *store.Tx, key string) (first *Reminder) {
	if Table.Len(tx) == 0 {
		return nil
	}
	for _, relative := range [...]bool{false, true} {
		for range Held(tx, relative, 0) { // a cheap check first: usually no reminder is held, and that end of the table is in memory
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

// Origin returns the reminder's original number, which stays the same if the reminder is renumbered.
func (x *Reminder) Origin() uint64 { return cmp.Or(x.GetFirstNumber(), x.GetId().GetNumber()) }

// Next returns the earliest relative reminder or the earliest wall-clock reminder, or nil if there is none.
func Next(tx *store.Tx, relative bool) *Reminder {
	for r := range ByTime(tx, relative) {
		return r
	}
	return nil
}

// OfKey iterates over the ids of a key's reminders, starting at from, or at the beginning if from is nil.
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

// PrefetchCancel queues the disk reads that Cancel will need. A key's reminders may fill many pages of the index, so
// the search for them is assumed to need the disk.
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

// Memory estimates the bytes of memory that a reminder takes. It ignores the number and the due time, so that setting
// the same reminder again never counts as growth of the state.
func Memory(r *Reminder) int64 {
	return Table.MemoryOf(len(r.GetKey()) + len(r.GetName()) + len(r.GetMessage().GetTypeUrl()) + len(r.GetMessage().GetValue()))
}
