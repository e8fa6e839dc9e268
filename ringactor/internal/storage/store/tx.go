package store

import (
	"cmp"

	"github.com/hupe1980/rivven-cluster/internal/disk/stored"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/storage/records"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/storage/table"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/storage/tree"
)

// Tx is the records of a partition at one moment, and the way to change them.
//
// All tables are persistent: a change makes a new version and leaves the old one as it is. So a copy
// of a Tx is a cheap snapshot that any goroutine may read, and a transaction that fails needs no undo.
// It is simply dropped. The zero value is empty.
type Tx struct {
	tables   [maxTables]*table.Table // nil while empty; never changed in place
	resident [maxResident]tree.Tree[position, Record]
	counters [maxCounters]uint64
	sums     [families]Sum
	base     *stored.Version // the checkpoint below the tables, nil if they are all in memory

	journal *journal // nil unless this is a fork
}

// Sum is what the records of a family add up to.
type Sum struct {
	// Digest is the sum of their hashes, so it doesn't depend on the order in which they were added.
	Digest uint64
	// Bytes estimates their memory.
	Bytes int64
}

// journal is what a fork has done.
type journal struct {
	began    int64 // Bytes at the time of the fork
	freed    int64 // see WillFree
	changes  []*Change
	written  int
	observer Observer // may be nil
}

// An Observer is told whenever the Changes of a fork have grown, and by how many bytes.
type Observer interface{ Wrote(bytes int) }

// Fork returns a transaction whose changes reach tx only through [Tx.Join]. It collects those of
// plain tables for an entry.
func (tx *Tx) Fork() *Tx {
	fork := *tx
	fork.journal = &journal{began: tx.Bytes()}
	return &fork
}

// Observe gives a fork an observer. Its own forks have none, and their changes are reported by Join.
func (tx *Tx) Observe(o Observer) { tx.journal.observer = o }

// Join takes over the changes of a fork. tx must be a fork itself, and must not have changed since
// the other one was made. fork may be nil, also for Changes, Written and Growth.
func (tx *Tx) Join(fork *Tx) {
	if fork == nil {
		return
	}
	own := tx.journal
	own.extend(fork.journal.written, fork.journal.changes...)
	own.freed += fork.journal.freed
	*tx = *fork
	tx.journal = own
}

// Result returns the records of a fork, as a Tx that is no fork.
func (tx *Tx) Result() Tx {
	result := *tx
	result.journal = nil
	return result
}

// Changes returns what an entry needs to repeat a fork's changes of plain tables.
func (tx *Tx) Changes() []*Change {
	if tx == nil {
		return nil
	}
	return tx.journal.changes
}

// Written returns the bytes that Changes add to an entry.
func (tx *Tx) Written() int {
	if tx == nil {
		return 0
	}
	return tx.journal.written
}

// Growth returns by how many bytes a fork has grown. That is what the budget is asked for.
func (tx *Tx) Growth() int64 {
	if tx == nil {
		return 0
	}
	return tx.Bytes() - tx.journal.began - tx.journal.freed
}

// WillFree tells a fork that later entries remove records of this size because of its changes.
func (tx *Tx) WillFree(bytes int64) { tx.journal.freed += bytes }

// Sum returns the sums of a family.
func (tx *Tx) Sum(f Family) Sum { return tx.sums[f] }

// A Summary is equal for two Tx that have the same records and counters, and hardly ever otherwise.
type Summary struct {
	rows     [maxTables]int
	resident [maxResident]int
	counters [maxCounters]uint64
	sums     [families]Sum
}

// Summary reads no record.
func (tx *Tx) Summary() Summary {
	s := Summary{counters: tx.counters, sums: tx.sums}
	for slot := range s.rows {
		s.rows[slot] = tx.rows(slot).Len()
	}
	for slot := range s.resident {
		s.resident[slot] = tx.resident[slot].Len()
	}
	return s
}

// Bytes estimates the memory of all records, wherever they are.
func (tx *Tx) Bytes() (bytes int64) {
	for _, sum := range tx.sums[:Derived] {
		bytes += sum.Bytes
	}
	return bytes
}

// count adds a record to the sums of its family, or with the sign -1 takes it out.
func (tx *Tx) count(d *Declaration, sign int64, at string, hash uint64, size int) {
	memory := d.MemoryOf(size)
	if d.countsKey {
		memory += records.HeapBytes(len(at))
	}
	sum := &tx.sums[d.family]
	sum.Digest += uint64(sign) * hash
	sum.Bytes += sign * memory
}

var noRows = &table.Table{}

// rows returns a table or an index for reading.
func (tx *Tx) rows(slot int) *table.Table { return cmp.Or(tx.tables[slot], noRows) }

// edit returns a table or an index that no other Tx shares.
func (tx *Tx) edit(slot int) *table.Table {
	tx.tables[slot] = new(*tx.rows(slot))
	return tx.tables[slot]
}

// journals reports whether the changes of a table are collected for an entry.
func (tx *Tx) journals(d *Declaration) bool { return tx.journal != nil && d.family == Plain }

// changeBytes is what a change adds to an entry beside its own encoding.
const changeBytes = 8

func (j *journal) add(c *Change) { j.extend(c.SizeVT()+changeBytes, c) }

func (j *journal) extend(bytes int, changes ...*Change) {
	j.changes = append(j.changes, changes...)
	j.written += bytes
	if j.observer != nil && bytes > 0 {
		j.observer.Wrote(bytes)
	}
}
