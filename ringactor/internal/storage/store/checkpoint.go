package store

import (
	"slices"

	"github.com/hupe1980/rivven-cluster/internal/disk/stored"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/storage/records"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/storage/table"
)

// A checkpoint has the tables and indexes in a file, and all else in its head. The tables of a Tx are
// the changes since then, above the version of that file.

// Base returns the checkpoint that the tables read from, nil if they are all in memory.
func (tx *Tx) Base() *stored.Version { return tx.base }

// set returns all tables and indexes, from Tx.rows or from Tx.edit.
func set(get func(slot int) *table.Table) table.Set {
	all := make(table.Set, len(schema.onDisk))
	for i, s := range schema.onDisk {
		all[i] = table.Member{ID: s.id, Table: get(s.slot)}
	}
	return all
}

// Unwritten returns the memory of all changes, and how many were made since the last Freeze.
func (tx *Tx) Unwritten() (bytes uint64, changes int) { return set(tx.rows).Unwritten() }

// Freeze returns all changes since the last checkpoint, and keeps later ones apart from them.
func (tx *Tx) Freeze() stored.Changes { return set(tx.edit).Freeze() }

// Rebase replaces the changes of the last Freeze with the checkpoint that has them.
func (tx *Tx) Rebase(base *stored.Version) {
	set(tx.edit).Rebase(base)
	tx.base = base
}

// WriteResident adds the records of all resident tables to a head.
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

// SetSum gives a family the sums that a head has stored.
func (tx *Tx) SetSum(f Family, sum Sum) { tx.sums[f] = sum }

// Counts returns what Open needs. It leaves out empty plain tables, so declaring one changes no head.
func (tx *Tx) Counts() []byte {
	return slices.DeleteFunc(set(tx.rows), func(m table.Member) bool { return m.ID >= FirstPlainID && m.Table.Len() == 0 }).Counts()
}

// Open makes empty tables show the records of a checkpoint. It reads none of them. Errors wrap
// records.ErrInvalid.
func (tx *Tx) Open(base *stored.Version, counts []byte) error {
	tx.base = base
	return set(tx.edit).Open(base, counts)
}
