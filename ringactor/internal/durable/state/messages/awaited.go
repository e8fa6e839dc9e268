package messages

import (
	"cmp"
	"iter"
	"time"

	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/storage/store"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/storage/table"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/keymap"
)

// This file stores what the keys of a durable partition are waiting for: every call until its answer arrives, and
// those activities that have a name, a deadline or progress.
//
// The code that removes a record also delivers the outcome to the waiting key. An answer that finds no record comes too
// late, and is dropped. That is why a key gets exactly one of an answer and a timeout.
//
// A workflow must also know when work that it has given up can no longer take effect. The records of such work
// therefore stay ("linger") until then, although the key has already received a Failure.

// Limits, in bytes.
const (
	// MaxName limits the name of a call or an activity, and the name of a tenant.
	MaxName     = 256
	MaxProgress = 256 << 10
)

var (
	// AwaitedTable stores the awaited calls and activities, ordered by key and name.
	AwaitedTable = store.Declare(store.Spec[*Awaited]{ID: 129, Key: (*Awaited).Position, OwnerAt: table.Text, Indexes: []*store.Index[*Awaited]{byDeadline}})

	byDeadline = &store.Index[*Awaited]{ID: 130, Key: func(x *Awaited) (string, bool) {
		if x.GetDeadlineMs() == 0 {
			return "", false
		}
		return table.AtTime(x.GetDeadlineMs(), x.Position()), true
	}}
)

// Position returns where the record is in AwaitedTable.
func (x *Awaited) Position() string { return awaitedPosition(x.GetKey(), x.GetName(), x.GetId()) }

func awaitedPosition(key, name string, id uint64) string {
	return table.Prefix(key).Text(name).Uint(id).String()
}

// IsCall reports whether the key waits for a call to another key, as opposed to an activity.
func (x *Awaited) IsCall() bool { return x.GetOtherKind() != "" }

// Lingers reports whether the work was given up, but may still take effect.
func (x *Awaited) Lingers() bool { return x.GetLingering() != nil }

// TimeLeft returns the time until the deadline, and 0 if there is none. nowMs is the partition's elapsed time.
func (x *Awaited) TimeLeft(nowMs int64) time.Duration {
	if x.GetDeadlineMs() == 0 {
		return 0
	}
	return time.Duration(x.GetDeadlineMs()-nowMs) * time.Millisecond
}

// IsOverdue reports whether the deadline has come. nowMs is the partition's elapsed time.
func (x *Awaited) IsOverdue(nowMs int64) bool {
	return x.GetDeadlineMs() != 0 && x.GetDeadlineMs() <= nowMs
}

// IsOrphan reports whether a call has left the outbox for a kind that has been deleted since. No answer will come, and
// only this record is left of the call.
func (x *Awaited) IsOrphan(tx *store.Tx, directory keymap.Directory) bool {
	current := directory.Kind(x.GetOtherKind()).ID
	deleted := x.GetKindId() != 0 && (current > x.GetKindId() || current == 0 && directory.Index() >= x.GetKindId())
	return deleted && Get(tx, cmp.Or(x.GetBoundNumber(), x.GetId())).GetPlace() != Outbox
}

// AwaitedPositionFor returns the position in AwaitedTable that belongs to a pending activity, an outgoing call, or the
// answer to a call.
func AwaitedPositionFor(it *Pending) string {
	if it.GetPlace() == Activities {
		return awaitedPosition(it.GetKey(), it.GetName(), it.GetNumber())
	}
	return awaitedPosition(it.GetKey(), it.GetName(), it.GetAwaited())
}

// AwaitedFor returns the record with which a key waits for the given pending work, or nil if there is none.
func AwaitedFor(tx *store.Tx, it *Pending) *Awaited {
	if AwaitedTable.Len(tx) == 0 {
		return nil
	}
	return AwaitedTable.Get(tx, AwaitedPositionFor(it))
}

// AwaitedBy iterates over the calls and activities that a key is waiting for.
func AwaitedBy(tx *store.Tx, key string) iter.Seq[*Awaited] {
	return AwaitedTable.Range(tx, table.Prefix(key).String(), "")
}

// AwaitedByName iterates over a key's awaited calls and activities with the given name.
func AwaitedByName(tx *store.Tx, key, name string) iter.Seq[*Awaited] {
	return AwaitedTable.Range(tx, table.Prefix(key).Text(name).String(), "")
}

// Deadlines iterates over the deadlines and the positions of their records, the earliest first.
func Deadlines(tx *store.Tx) iter.Seq2[int64, string] { return byDeadline.Rows(tx).Times("") }

// AwaitingKeyAt returns the actor's key with which a position in AwaitedTable begins.
func AwaitingKeyAt(position string) string { return table.Text(position) }
