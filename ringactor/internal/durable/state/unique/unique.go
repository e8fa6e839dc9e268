// Package unique keeps the values of unique indexes unique across all partitions.
//
// Each value is a key of a hidden kind, whose state names its owner. A turn that changes a value becomes a
// transaction with those keys. The owner's partition stores a [Claim] in the same transaction, so it can
// release the value later without the code that has computed it.
package unique

import (
	"iter"

	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/storage/store"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/storage/table"
)

// Limits of unique indexes.
const (
	// MaxIndexes is the maximum number of unique indexes of a kind.
	MaxIndexes = 4
	// MaxValue is the maximum length of a unique value, in bytes.
	MaxValue = 256
	// MaxChanges is how many unique values one transaction may claim or release.
	MaxChanges = 32
)

var (
	// Declarations stores the unique indexes of a partition by name. A leader may change states only if its program
	// declares all of them.
	Declarations = store.Declare(store.Spec[*Declaration]{ID: 152, Key: (*Declaration).GetIndex, Split: store.Both})

	// Table stores which unique value each key has claimed, ordered by key and index.
	Table = store.Declare(store.Spec[*Claim]{
		ID: 153, Key: (*Claim).Position, OwnerAt: table.Text, Indexes: []*store.Index[*Claim]{conflicts},
		Reads: func(key string, _ []byte) (string, bool) { return positionOf(key, ""), true },
		Fetch: store.FetchEnds,
	})

	conflicts = &store.Index[*Claim]{ID: 154, Key: func(x *Claim) (string, bool) {
		return table.Prefix(x.GetIndex()).With(x.GetKey()), x.GetConflict() != ""
	}}
)

// Position returns where the record is in Table.
func (x *Claim) Position() string { return positionOf(x.GetKey(), x.GetIndex()) }

func positionOf(key, index string) string { return table.Prefix(key).With(index) }

// Get returns the record of the value that a key has claimed in a unique index, or nil.
func Get(tx *store.Tx, key, index string) *Claim { return Table.Get(tx, positionOf(key, index)) }

// Set stores the record of a key's unique value, or deletes it if it has neither a value nor a conflict.
func Set(tx *store.Tx, x *Claim) {
	if x.GetValue() == "" && x.GetConflict() == "" {
		Table.Delete(tx, x.Position())
		return
	}
	Table.Put(tx, x)
}

// Owned returns the unique value that the key owns, or "" if it has none or couldn't claim it. x may be nil.
func (x *Claim) Owned() string {
	if x.GetConflict() != "" {
		return ""
	}
	return x.GetValue()
}

// Declared iterates over the unique indexes that the partition has stored.
func Declared(tx *store.Tx) iter.Seq[*Declaration] { return Declarations.Range(tx, "", "") }

// Conflicts iterates in order over the keys that couldn't claim their value in a unique index, starting after the given key.
func Conflicts(tx *store.Tx, index, after string) iter.Seq[string] {
	prefix := table.Prefix(index).String()
	all := conflicts.Rows(tx).Range(prefix, prefix+after+"\x00")
	return func(yield func(string) bool) {
		all(func(at string, _ []byte) bool { return yield(at[len(prefix):]) })
	}
}

// HasConflicts reports whether any key couldn't claim its unique value, because the value is taken or can't be computed.
func HasConflicts(tx *store.Tx) bool { return conflicts.Rows(tx).Len() > 0 }
