// Package history stores the last turns of each key, for operators. Nothing else reads it, so a missing
// record harms no guarantee.
package history

import (
	"iter"
	"math"

	"google.golang.org/protobuf/types/known/anypb"

	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/storage/store"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/storage/table"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/protocol"
)

const (
	// MaxMessage is the largest message or answer that the history stores in full, in bytes.
	MaxMessage = 4 << 10
	// MaxEffects is how many effects of a turn its record lists.
	MaxEffects = 16
)

// numberBytes is the length of the turn's number, with which a position in Table ends.
const numberBytes = 8

var (
	// Table stores the past turns, ordered by key and number.
	Table = store.Declare(store.Spec[*PastTurn]{
		ID: 132, Key: (*PastTurn).position, OwnerAt: table.Text, Indexes: []*store.Index[*PastTurn]{byTime},
		Reads: func(key string, _ []byte) (string, bool) { return table.Prefix(key).String(), true },
		Fetch: store.FetchEnds,
	})

	byTime = &store.Index[*PastTurn]{ID: 133, Key: func(x *PastTurn) (string, bool) {
		return table.AtTime(x.GetElapsedMs(), x.position()), true
	}}
)

func (x *PastTurn) position() string { return positionOf(x.GetKey(), x.GetNumber()) }

func positionOf(key string, number uint64) string { return table.Prefix(key).Uint(number).String() }

func numberAt(position string) uint64 { return table.Uint(position[len(position)-numberBytes:]) }

// Add numbers a turn and appends it to its key's history, which it trims to the last keep turns.
func Add(tx *store.Tx, x *PastTurn, keep int) {
	prefix := table.Prefix(x.GetKey()).String()
	x.Number = 1
	for at := range Table.Rows(tx).Backward(prefix, positionOf(x.GetKey(), math.MaxUint64)) {
		x.Number = numberAt(at) + 1
		break
	}
	for at := range Table.Rows(tx).Range(prefix, "") {
		if x.Number-numberAt(at) < uint64(keep) {
			break
		}
		Table.Delete(tx, at)
	}
	Table.Put(tx, x)
}

// Clear removes the history of a key.
func Clear(tx *store.Tx, key string) {
	for at := range Table.Rows(tx).Range(table.Prefix(key).String(), "") {
		Table.Delete(tx, at)
	}
}

// Has reports whether a key has any history.
func Has(tx *store.Tx, key string) bool {
	for range Table.Rows(tx).Range(table.Prefix(key).String(), "") {
		return true
	}
	return false
}

// Before iterates over the past turns of a key with numbers below end, the newest first.
func Before(tx *store.Tx, key string, end uint64) iter.Seq[*PastTurn] {
	all := Table.Rows(tx).Backward(table.Prefix(key).String(), positionOf(key, end))
	return func(yield func(*PastTurn) bool) {
		all(func(_ string, encoded []byte) bool { return yield(Table.Decode(encoded)) })
	}
}

// Until iterates over the positions in Table of the turns that ran at or before elapsedMs on the partition's clock, the
// oldest first.
func Until(tx *store.Tx, elapsedMs int64) iter.Seq[string] {
	all := byTime.Rows(tx).Times("")
	return func(yield func(string) bool) {
		all(func(timeMs int64, position string) bool { return timeMs <= elapsedMs && yield(position) })
	}
}

// OldestMs returns when the oldest stored turn ran, in the partition's elapsed time.
func OldestMs(tx *store.Tx) (elapsedMs int64, exists bool) {
	if Table.Len(tx) > 0 {
		for timeMs := range byTime.Rows(tx).Times("") {
			return timeMs, true
		}
	}
	return 0, false
}

// ExcerptOf returns what the history keeps of a message: all of it, or only its type and size if it exceeds MaxMessage.
// message may be nil.
func ExcerptOf(message *anypb.Any) *Excerpt {
	if message == nil {
		return nil
	}
	message = protocol.Bare(message)
	x := &Excerpt{Message: message, Bytes: uint32(len(message.GetValue()))}
	if x.Bytes > MaxMessage {
		x.Message = &anypb.Any{TypeUrl: message.GetTypeUrl()}
	}
	return x
}

// IsWhole reports whether the excerpt contains the whole message, and not only its type and size.
func (x *Excerpt) IsWhole() bool { return len(x.GetMessage().GetValue()) == int(x.GetBytes()) }
