package store

import (
	"iter"

	"github.com/hupe1980/rivven-cluster/internal/disk/prefetch"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/storage/table"
)

// Warm reports whether a turn of a key would probably run without waiting for the disk. requestID may
// be empty.
func (tx *Tx) Warm(key string, requestID []byte) bool {
	if tx.base == nil {
		return true
	}
	for d, at := range tx.reads(key, requestID) {
		if rows := d.Rows(tx); d.fetch == nil && !rows.Warm(at) || d.fetch != nil && !rows.WarmRange(at) {
			return false
		}
	}
	return true
}

// Fetch loads the records that a turn of the key will probably read into the caches. It blocks on the disk.
func (tx *Tx) Fetch(key string, requestID []byte) {
	for d, at := range tx.reads(key, requestID) {
		if d.fetch != nil {
			d.fetch(tx, d.Rows(tx), at)
		} else {
			d.Rows(tx).Get(at)
		}
	}
}

// FetchEnds is a [Spec.Fetch] that reads the first and the last record with a prefix.
func FetchEnds(_ *Tx, rows *table.Table, prefix string) {
	rows.From(prefix)
	rows.Before(prefix + "\xff")
}

// reads iterates over the tables that a turn will probably read, with the position in each.
func (tx *Tx) reads(key string, requestID []byte) iter.Seq2[*Declaration, string] {
	return func(yield func(*Declaration, string) bool) {
		for _, d := range schema.tables {
			if d.reads == nil || d.Len(tx) == 0 {
				continue
			}
			if at, ok := d.reads(key, requestID); ok && !yield(d, at) {
				return
			}
		}
	}
}

// Prefetch collects the disk reads that applying a log entry will need, so that a follower can make them in parallel
// before it applies the entry. It never waits for the disk itself.
type Prefetch struct {
	// Tx is the state to read from. It must not change while the reads run.
	Tx    *Tx
	Reads []prefetch.Read
}

// Row adds the read of a position in a table or an index, unless the row is already in memory.
func (p *Prefetch) Row(rows *table.Table, at string) {
	if !rows.Warm(at) {
		p.Reads = append(p.Reads, func() { rows.Get(at) })
	}
}

// Later adds a read that has to wait for the disk before it knows what else is needed. It calls find,
// and then makes the reads that find has added, one after the other.
func (p *Prefetch) Later(find func(*Prefetch)) {
	tx := p.Tx
	p.Reads = append(p.Reads, func() {
		then := Prefetch{Tx: tx}
		find(&then)
		for _, read := range then.Reads {
			read()
		}
	})
}

// PrefetchPut queues the disk reads that [Table.Put] will need: the record that it replaces, and the new
// positions in the indexes.
func (t *Table[R]) PrefetchPut(p *Prefetch, r R) {
	t.PrefetchDelete(p, t.key(r))
	t.prefetchIndexes(p, r)
}

// PrefetchDelete queues the disk reads that [Table.Delete] will need. A record's positions in the indexes follow from
// its content, so they are read after the record itself.
func (t *Table[R]) PrefetchDelete(p *Prefetch, at string) {
	switch rows := t.Rows(p.Tx); {
	case len(t.indexes) == 0: // changing a list reads nothing
		p.Row(rows, at)
	case rows.Warm(at):
		t.prefetchStored(p, at)
	default:
		p.Later(func(then *Prefetch) { t.prefetchStored(then, at) })
	}
}

// PrefetchRecord is like PrefetchDelete, but takes a record. Only the fields that make up its position need to be set.
func (t *Table[R]) PrefetchRecord(p *Prefetch, r R) { t.PrefetchDelete(p, t.key(r)) }

func (t *Table[R]) prefetchStored(p *Prefetch, at string) {
	if encoded, ok := t.Rows(p.Tx).Get(at); ok {
		t.prefetchIndexes(p, t.Decode(encoded))
	}
}

func (t *Table[R]) prefetchIndexes(p *Prefetch, r R) {
	for _, x := range t.indexes {
		if at, ok := x.Key(r); ok {
			p.Row(x.Rows(p.Tx), at)
		}
	}
}

// Change queues the disk reads that [Tx.Apply] will need. It ignores a change that this version can't apply.
func (p *Prefetch) Change(c *Change) {
	if d := c.table(); d != nil {
		d.prefetch(p, c)
	}
}

func (t *Table[R]) prefetchChange(p *Prefetch, c *Change) {
	switch change := c.GetChange().(type) {
	case *Change_Put:
		if r := t.empty(); r.UnmarshalVT(change.Put) == nil {
			t.PrefetchPut(p, r)
		}
	case *Change_Delete:
		t.PrefetchDelete(p, string(change.Delete))
	}
}
