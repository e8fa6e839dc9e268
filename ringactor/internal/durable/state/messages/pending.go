// Package messages stores the work that turns of a durable partition leave for after their commit:
// messages between keys, and activities. Each is a [Pending] record in one of four places: the outbox,
// the inbox, the activities or the dead letters. An [Awaited] record says that a key waits for the outcome.
//
// The functions here only store what a log entry says, and decide nothing. The leader decides, so its rules can change
// without a feature level.
package messages

import (
	"cmp"
	"iter"
	"slices"

	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/epochs"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/storage/store"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/storage/table"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/storage/records"
)

// The places, or queues, in which a pending message or activity can be.
const (
	Outbox      = Place_PLACE_OUTBOX
	Inbox       = Place_PLACE_INBOX
	Activities  = Place_PLACE_ACTIVITIES
	DeadLetters = Place_PLACE_DEAD_LETTERS
)

// Places lists all places in which a pending record can be, in order.
var Places = [...]Place{Outbox, Inbox, Activities, DeadLetters}

// PlaceReminders is the name under which operators see reminders, beside the outbox and the other places of pending work.
const PlaceReminders = "reminders"

// PlaceNames lists the names that operators see for the places, in order, followed by PlaceReminders.
var PlaceNames = [...]string{"outbox", "inbox", "activities", "dead_letters", PlaceReminders}

// The names under which operators see a key's unanswered calls, and the requests whose replies it has deferred.
const (
	PlaceCalls    = "calls"
	PlaceDeferred = "deferred"
)

// AllPlaceNames is PlaceNames followed by PlaceCalls and PlaceDeferred.
var AllPlaceNames = slices.Concat(PlaceNames[:], []string{PlaceCalls, PlaceDeferred})

// IndexOfPlace returns where a name is in AllPlaceNames, or -1.
func IndexOfPlace(name string) int { return slices.Index(AllPlaceNames, name) }

// Name returns the name that operators see for the place, such as "outbox". x must be one of [Places].
func (x Place) Name() string { return PlaceNames[x-Outbox] }

func (x Place) valid() bool { return x >= Outbox && x <= DeadLetters }

const (
	kind     = 17
	overhead = 320
)

// Both tables of pending records are ordered by the records' numbers.
var (
	// OutboxTable stores the outgoing messages. It is copied whole to both halves of a split, because a receiver takes
	// the messages of an epoch only in the order of their numbers. The receiver drops the duplicates.
	OutboxTable = store.Declare(store.Spec[*Pending]{
		ID:    32,
		Key:   keyOf,
		Split: store.Both,
		Format: &store.Format[*Pending]{
			Kind: kind, Rank: 7, Family: store.Effects, Overhead: overhead, Tally: tally,
			Takes: func(it *Pending) bool { return it.GetPlace() == Outbox },
		},
	})
	// KeptTable stores the inbox, the activities and the dead letters.
	KeptTable = store.Declare(store.Spec[*Pending]{
		ID:      33,
		Key:     keyOf,
		Indexes: []*store.Index[*Pending]{byKey, schedule},
		Owner:   (*Pending).GetKey,
		Format:  &store.Format[*Pending]{Kind: kind, Rank: 8, Family: store.Effects, Overhead: overhead, Tally: tally},
	})
	byKey = &store.Index[*Pending]{ID: 34, Key: func(it *Pending) (string, bool) {
		return prefixOfPair(it, it.GetPlace()).Uint(it.GetNumber()).String(), true
	}}
)

func keyOf(it *Pending) string { return epochs.KeyOfNumber(it.GetNumber()) }

// prefixOfPair returns the index prefix that all messages between the same two keys share in a place.
func prefixOfPair(it *Pending, place Place) table.Key {
	return table.Prefix(it.GetKey()).Byte(byte(place)).Text(it.GetOtherKind()).Text(it.GetOtherKey())
}

// TableOf returns the table in which a pending record belongs.
func TableOf(it *Pending) *store.Table[*Pending] {
	if it.GetPlace() == Outbox {
		return OutboxTable
	}
	return KeptTable
}

// Put stores a pending message or activity. It replaces any record with the same number, in whichever place that is.
func Put(tx *store.Tx, it *Pending) {
	if it.GetNumber() <= epochs.Last.Get(tx) {
		Remove(tx, it.GetNumber())
	}
	TableOf(it).Put(tx, it)
}

// Remove removes the pending message or activity with the given number, if there is one.
func Remove(tx *store.Tx, number uint64) {
	at := epochs.KeyOfNumber(number)
	if _, had := OutboxTable.Delete(tx, at); !had {
		KeptTable.Delete(tx, at)
	}
}

// Get returns the pending message or activity with the given number, nil if there is none.
func Get(tx *store.Tx, number uint64) *Pending {
	at := epochs.KeyOfNumber(number)
	if it := OutboxTable.Get(tx, at); it != nil {
		return it
	}
	return KeptTable.Get(tx, at)
}

// Outgoing iterates over the messages in the outbox with numbers above after.
func Outgoing(tx *store.Tx, after uint64) iter.Seq[*Pending] {
	return OutboxTable.Range(tx, "", epochs.KeyOfNumber(after+1))
}

// Kept iterates over the inbox's messages, the activities and the dead letters with numbers above after.
func Kept(tx *store.Tx, after uint64) iter.Seq[*Pending] {
	return KeptTable.Range(tx, "", epochs.KeyOfNumber(after+1))
}

// KeptFor iterates over a key's messages in the inbox, its activities and its dead letters.
func KeptFor(tx *store.Tx, key string) iter.Seq[*Pending] { return keptWith(tx, table.Prefix(key)) }

func keptWith(tx *store.Tx, prefix table.Key) iter.Seq[*Pending] {
	rows, index := KeptTable.Rows(tx), byKey.Rows(tx).Range(prefix.String(), "")
	return func(yield func(*Pending) bool) {
		index(func(at string, _ []byte) bool {
			encoded, _ := rows.Get(epochs.KeyOfNumber(epochs.NumberAtEnd(at)))
			return yield(KeptTable.Decode(encoded))
		})
	}
}

// InInbox iterates over the inbox's messages with the same sender and receiver as the given message, the oldest first.
func InInbox(tx *store.Tx, it *Pending) iter.Seq[*Pending] {
	return keptWith(tx, prefixOfPair(it, Inbox))
}

// FirstInInbox returns the oldest message in the inbox with the same sender and receiver as the given message, or nil.
func FirstInInbox(tx *store.Tx, it *Pending) *Pending {
	if UsageOf(tx, Inbox).Count > 0 {
		for first := range keptWith(tx, prefixOfPair(it, Inbox)) {
			return first
		}
	}
	return nil
}

// Valid reports whether the record is well-formed: it has a number, a known place and a message with a type.
func (x *Pending) Valid() bool {
	return x.GetNumber() != 0 && x.GetPlace().valid() && x.GetMessage().GetTypeUrl() != ""
}

// IsFromKey reports whether a key has sent the message. The result of an activity has no sender.
func (x *Pending) IsFromKey() bool { return x.GetOtherKind() != "" }

// IsAnswer reports whether a message is known to be the answer to a call.
func (x *Pending) IsAnswer() bool { return !x.GetCall() && x.GetAwaited()|x.GetCallNumber() != 0 }

// Origin returns the record's original number, which stays the same if the record is renumbered.
func (x *Pending) Origin() uint64 { return cmp.Or(x.GetFirstNumber(), x.GetNumber()) }

// IsForDeleted reports whether an outgoing message is addressed to a deleted kind. kindID identifies the kind that has
// the same name now.
func (x *Pending) IsForDeleted(kindID uint64) bool {
	return x.GetKindId() != 0 && x.GetKindId() < kindID
}

// Memory estimates the bytes that the record takes in a state.
func (x *Pending) Memory() int64 { return overhead + records.HeapBytes(x.SizeVT()) }

// Moved returns a copy of the record for another place, such as the dead letters. It leaves out the number, and the
// fields that apply only to the old place, such as the due time and the count of failures.
func (x *Pending) Moved(to Place) *Pending {
	return &Pending{
		Place: to, Key: x.GetKey(), OtherKind: x.GetOtherKind(), OtherKey: x.GetOtherKey(), Message: x.GetMessage(),
		Call: x.GetCall(), CallNumber: x.GetCallNumber(), SinceMs: x.GetSinceMs(), Trace: x.GetTrace(), Name: x.GetName(), Awaited: x.GetAwaited(),
		IsHop: x.GetIsHop(), EarlierAttempts: x.GetEarlierAttempts(), EarlierError: x.GetEarlierError(),
	}
}

// FailedAttempts returns the number of failures that count towards an activity's maximum of attempts.
func (x *Pending) FailedAttempts() int { return max(int(x.GetFailures())-int(x.GetMisfits()), 0) }

// SetAsideMs is the due time of work that waits for an operator. It is a stored format. It lies 150 years ahead, so no
// release ever runs such work, and it still fits a time.Duration.
const SetAsideMs = 150 * 365 * 24 * 3_600_000

// IsSetAside reports whether a message or an activity waits for an operator to retry or drop it.
func (x *Pending) IsSetAside() bool { return x.GetDueMs() == SetAsideMs }

// Rescheduled returns a copy of a record that is due at another time.
func (x *Pending) Rescheduled(dueMs int64) *Pending {
	it := x.Moved(x.GetPlace())
	it.Number, it.Id, it.DueMs = x.GetNumber(), x.GetId(), dueMs
	it.FirstNumber, it.Misfits, it.Layout = x.GetFirstNumber(), x.GetMisfits(), x.GetLayout()
	it.Failures, it.Error, it.Tenant, it.Policy = x.GetFailures(), x.GetError(), x.GetTenant(), x.GetPolicy()
	return it
}
