package table

import (
	"fmt"

	"github.com/hupe1980/rivven-cluster/internal/disk/stored"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/storage/records"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/storage/tree"
)

// A Set is the tables of one state, in the order of their ids.
type Set []Member

// A Member is a table with its id, 1 to 254. The id is a stored format: it is the first byte of the
// table's keys in a checkpoint.
type Member struct {
	ID    byte
	Table *Table
}

func (m Member) prefix() string { return string([]byte{m.ID}) }

// Unwritten returns the memory of the changes that are in no checkpoint yet, and the number of changes
// since the last Freeze.
func (s Set) Unwritten() (bytes uint64, changes int) {
	for _, m := range s {
		t := m.Table
		bytes += uint64(t.bytes)
		changes += tree.Of(t.puts).Len() + tree.Of(t.hidden).Len()
		if t.below != nil && t.below.frozen != nil {
			bytes += uint64(t.below.frozen.bytes)
		}
	}
	return bytes, changes
}

// Freeze returns all changes since the last checkpoint, and keeps later changes apart from them.
func (s Set) Freeze() stored.Changes {
	frozen, growth := make(Set, len(s)), int64(0)
	for i, m := range s {
		f := m.Table.merged()
		frozen[i], growth = Member{m.ID, f}, growth+f.growth
		*m.Table = Table{below: &lower{frozen: f}, count: f.count}
	}
	return stored.Changes{Growth: growth, Sorted: func(yield func(stored.Change) bool) {
		for _, m := range frozen {
			if !m.Table.changes(m.prefix(), yield) {
				return
			}
		}
	}}
}

// merged returns a table with the same records, in which the frozen and the newer changes form a single
// layer above the checkpoint.
func (t *Table) merged() *Table {
	if t.below == nil || t.below.frozen == nil {
		return new(*t)
	}
	m := *t.below.frozen // the checkpoint for these changes was never written
	for k := range tree.Of(t.hidden).All() {
		m.Delete(string(k))
	}
	for k, v := range tree.Of(t.puts).All() {
		m.Put(string(k), v)
	}
	return &m
}

// changes yields the table's puts and deletes in key order, with prefix before each key. It returns false if yield stops it.
func (t *Table) changes(prefix string, yield func(stored.Change) bool) bool {
	hidden := make([]key, 0, tree.Of(t.hidden).Len())
	for k := range tree.Of(t.hidden).All() {
		hidden = append(hidden, k)
	}
	remove := func(k key) bool { return yield(stored.Change{Key: prefix + string(k), Deleted: true}) }
	for k, v := range tree.Of(t.puts).All() {
		for ; len(hidden) > 0 && hidden[0] <= k; hidden = hidden[1:] {
			if hidden[0] < k && !remove(hidden[0]) {
				return false
			}
		}
		if !yield(stored.Change{Key: prefix + string(k), Value: v}) {
			return false
		}
	}
	for _, k := range hidden {
		if !remove(k) {
			return false
		}
	}
	return true
}

// Rebase drops the frozen changes from memory once they are written, and reads from the new checkpoint instead.
func (s Set) Rebase(base *stored.Version) {
	for _, m := range s {
		if t := m.Table; t.below != nil { // otherwise the table was made after the Freeze
			t.below = m.onto(base, t.below.frozen.count)
		}
	}
}

func (m Member) onto(base *stored.Version, count int) *lower {
	if count == 0 {
		return nil
	}
	return &lower{base: base, prefix: m.prefix()}
}

// Write adds the values of a table to a snapshot, and returns the sum of their hashes.
func (t *Table) Write(out *records.Writer, kind byte) (digest uint64) {
	t.values(func(v []byte) bool {
		digest += records.HashEncoded(kind, v)
		return out.WriteEncoded(kind, v)
	})
	return digest
}

// values visits all values in order. If the table is unchanged since the checkpoint, it bypasses the cache.
func (t *Table) values(yield func([]byte) bool) {
	if l := t.below; l != nil && l.base != nil && t.bytes == 0 {
		l.base.Scan(stored.Prefixed(l.prefix), func(_, v []byte) bool { return yield(v) })
		return
	}
	t.Range("", "")(func(_ string, v []byte) bool { return yield(v) })
}

// Counts encodes the sizes of the tables, for Open. Stored format: id and number of records of each table, as varints.
func (s Set) Counts() (encoded []byte) {
	for _, m := range s {
		encoded = records.AppendNumbers(encoded, uint64(m.ID), uint64(m.Table.count))
	}
	return encoded
}

// Open attaches the tables, which must be empty, to a checkpoint. counts comes from [Set.Counts]. Errors wrap
// records.ErrInvalid.
func (s Set) Open(base *stored.Version, counts []byte) error {
	for len(counts) > 0 {
		var id, count uint64
		var err error
		if counts, err = records.Numbers(counts, &id, &count); err != nil {
			return err
		}
		known := false
		for _, m := range s {
			if uint64(m.ID) == id {
				*m.Table, known = Table{below: m.onto(base, int(count)), count: int(count)}, true
			}
		}
		if !known && count > 0 {
			return fmt.Errorf("%w: it has records in the unknown table %d: run a newer version", records.ErrInvalid, id)
		}
	}
	return nil
}
