package store

import (
	"cmp"

	"github.com/hupe1980/rivven-cluster/internal/disk/stored"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/storage/table"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/storage/records"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/storage/tree"
)

// Tx holds all records of a partition at one moment. Tables are read and changed through it.
//
// All tables are persistent: a change makes a new version and leaves the old one as it is. So a copy
// of a Tx is a cheap snapshot that any goroutine may read, and a transaction that fails needs no undo.
// It is simply dropped. The zero value is empty.
type Tx struct {
	tables   [maxTables]*table.Table // nil while empty; never changed in place
	resident [maxResident]tree.Root[position, Record]
	counters [maxCounters]uint64
	sums     [families]Sum
	base     *stored.Version // the checkpoint below the tables, nil if they are all in memory

	journal *journal // nil unless this is a fork
}

// Sum is the digest and the size of all records in a family of tables.
type Sum struct {
	// Digest is the sum of the records' hashes, so it doesn't depend on the order in which they were added.
	Digest uint64
	// Bytes estimates the memory that the records take.
	Bytes int64
}

// journal records the changes that a fork has made to plain tables, so that the leader can put them into a log entry.
type journal struct {
	began    int64 // the result of Tx.Bytes when the fork was made
	freed    int64 // bytes that later log entries will free; see WillFree
	changes  []*Change
	written  int
	observer Observer // may be nil
}

// An Observer is told whenever a fork records changes to plain tables, and how many bytes they add to the log entry.
type Observer interface{ Wrote(bytes int) }

// Fork returns a transaction whose changes reach tx only through [Tx.Join]. It collects its changes to plain tables,
// for the log entry.
func (tx *Tx) Fork() *Tx {
	fork := *tx
	fork.journal = &journal{began: tx.Bytes()}
	return &fork
}

// Observe sets the observer of a fork. Nested forks don't inherit it: their changes are reported when they are joined.
func (tx *Tx) Observe(o Observer) { tx.journal.observer = o }

// Join takes over the changes of a fork. tx must be a fork itself, and must not have changed since fork was made. A nil
// fork counts as empty, as it does for Changes, Written and Growth.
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

// Result returns the state that a fork has reached, as an ordinary Tx that no longer collects its changes.
func (tx *Tx) Result() Tx {
	result := *tx
	result.journal = nil
	return result
}

// Changes returns the puts and deletes that a fork has made in plain tables, for the log entry.
func (tx *Tx) Changes() []*Change {
	if tx == nil {
		return nil
	}
	return tx.journal.changes
}

// Written returns how many bytes the fork's [Tx.Changes] add to a log entry.
func (tx *Tx) Written() int {
	if tx == nil {
		return 0
	}
	return tx.journal.written
}

// Growth returns by how many bytes the state has grown in a fork. The node's budget must have room for that amount.
func (tx *Tx) Growth() int64 {
	if tx == nil {
		return 0
	}
	return tx.Bytes() - tx.journal.began - tx.journal.freed
}

// WillFree notes that the fork's changes, such as clearing a collection, make later log entries free this many bytes.
// [Tx.Growth] subtracts them.
func (tx *Tx) WillFree(bytes int64) { tx.journal.freed += bytes }

// Sum returns the digest and size of a family of tables.
func (tx *Tx) Sum(f Family) Sum { return tx.sums[f] }

// A Summary is a comparable fingerprint of a Tx. Equal records and counters give equal summaries, and different ones
// hardly ever do.
type Summary struct {
	rows     [maxTables]int
	resident [maxResident]int
	counters [maxCounters]uint64
	sums     [families]Sum
}

// Summary returns a fingerprint of the state. It is cheap, because it reads no record.
func (tx *Tx) Summary() Summary {
	s := Summary{counters: tx.counters, sums: tx.sums}
	for slot := range s.rows {
		s.rows[slot] = tx.rows(slot).Len()
	}
	for slot := range s.resident {
		s.resident[slot] = tx.residentLen(slot)
	}
	return s
}

// Bytes estimates the memory of all records, including the records that are only on disk.
func (tx *Tx) Bytes() (bytes int64) {
	for _, sum := range tx.sums[:Derived] {
		bytes += sum.Bytes
	}
	return bytes
}

// count adds a record to the digest and size of its family of tables, or with the sign -1 takes it out.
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

// edit returns a table or an index for writing. It makes a cheap copy first, so that no other Tx sees the changes.
func (tx *Tx) edit(slot int) *table.Table {
	tx.tables[slot] = new(*tx.rows(slot))
	return tx.tables[slot]
}

// journals reports whether the changes of a table are collected for a log entry.
func (tx *Tx) journals(d *Declaration) bool { return tx.journal != nil && d.family == Plain }

// changeBytes is the overhead of a change in a log entry, in addition to its own encoding.
const changeBytes = 8

func (j *journal) add(c *Change) { j.extend(c.SizeVT()+changeBytes, c) }

func (j *journal) extend(bytes int, changes ...*Change) {
	j.changes = append(j.changes, changes...)
	j.written += bytes
	if j.observer != nil && bytes > 0 {
		j.observer.Wrote(bytes)
	}
}
