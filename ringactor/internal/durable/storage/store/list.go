package store

import (
	"slices"

	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/storage/table"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/storage/records"
)

// List is an [Index] in which a record has any number of positions, without values. When a record is replaced, only the
// positions that differ are written.
type List[R Record] struct {
	// ID identifies the list in checkpoints. Like the id of its table, it must be at least FirstPlainID.
	ID byte
	// Keys returns the positions of a record in ascending order, and none for an empty record. No two
	// records may share a position.
	Keys func(R) []string

	slot int
}

// Rows returns the list for reading.
func (x *List[R]) Rows(tx *Tx) *table.Table { return tx.rows(x.slot) }

// relist updates the table's lists when r replaces the encoded record, which is nil if r is new.
func (t *Table[R]) relist(tx *Tx, encoded []byte, r R) {
	if len(t.lists) == 0 {
		return
	}
	old := t.Decode(encoded)
	for _, x := range t.lists {
		x.replace(tx, x.Keys(old), x.Keys(r))
	}
}

// unlist removes an encoded record from the table's lists.
func (t *Table[R]) unlist(tx *Tx, encoded []byte) {
	if len(t.lists) > 0 {
		t.relist(tx, encoded, t.empty())
	}
}

func (x *List[R]) replace(tx *Tx, before, after []string) {
	if slices.Equal(before, after) {
		return
	}
	rows, sum := tx.edit(x.slot), &tx.sums[Plain]
	for len(before)+len(after) > 0 {
		switch {
		case len(after) == 0 || len(before) > 0 && before[0] < after[0]:
			rows.Drop(before[0])
			sum.Bytes -= plainOverhead + records.HeapBytes(len(before[0]))
			before = before[1:]
		case len(before) == 0 || after[0] < before[0]:
			rows.Add(after[0])
			sum.Bytes += plainOverhead + records.HeapBytes(len(after[0]))
			after = after[1:]
		default:
			before, after = before[1:], after[1:]
		}
	}
}
