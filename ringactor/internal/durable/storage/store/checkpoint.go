package store

import (
	"slices"

	"github.com/hupe1980/rivven-cluster/internal/disk/stored"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/storage/table"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/storage/records"
)

// A checkpoint stores the tables and indexes in the state file, and everything else in a header, its head. A Tx keeps
// only the changes since the last checkpoint in memory, and reads the rest from that version of the file.

// Base returns the checkpoint that the tables read from, nil if they are all in memory.
func (tx *Tx) Base() *stored.Version { return tx.base }

// set collects all tables and indexes. Pass Tx.rows to read them, or Tx.edit to change them.
func set(get func(slot int) *table.Table) table.Set {
	all := make(table.Set, len(schema.onDisk))
	for i, s := range schema.onDisk {
		all[i] = table.Member{ID: s.id, Table: get(s.slot)}
	}
	return all
}

// Unwritten returns the memory of the changes that are in no checkpoint yet, and the number of changes
// since the last Freeze.
func (tx *Tx) Unwritten() (bytes uint64, changes int) { return set(tx.rows).Unwritten() }

// Freeze returns all changes since the last checkpoint, and keeps later changes apart from them.
func (tx *Tx) Freeze() stored.Changes { return set(tx.edit).Freeze() }

// Rebase drops the frozen changes from memory once they are written, and reads from the new checkpoint instead.
func (tx *Tx) Rebase(base *stored.Version) {
	set(tx.edit).Rebase(base)
	tx.base = base
}

// WriteResident adds the records of all resident tables to the head of a checkpoint.
func (tx *Tx) WriteResident(out *records.Writer) {
	for _, d := range schema.tables {
		if d.resident {
			tx.writeResident(out, d)
		}
	}
}

// LoadResident adds a record that WriteResident has written. Errors wrap records.ErrInvalid.
func (tx *Tx) LoadResident(kind byte, encoded []byte) error {
	return tx.load(kind, encoded, func(d *Declaration) bool { return d.resident })
}

// SetSum restores the digest and size of a family of tables from the head of a checkpoint.
func (tx *Tx) SetSum(f Family, sum Sum) { tx.sums[f] = sum }

// Counts encodes the number of records in each table, for Open. It leaves out empty plain tables, so that declaring a
// new table doesn't change what checkpoints store.
func (tx *Tx) Counts() []byte {
	return slices.DeleteFunc(set(tx.rows), func(m table.Member) bool { return m.ID >= FirstPlainID && m.Table.Len() == 0 }).Counts()
}

// Open attaches the tables, which must be empty, to a checkpoint without reading any record. counts comes from
// [Tx.Counts]. Errors wrap records.ErrInvalid.
func (tx *Tx) Open(base *stored.Version, counts []byte) error {
	tx.base = base
	return set(tx.edit).Open(base, counts)
}
