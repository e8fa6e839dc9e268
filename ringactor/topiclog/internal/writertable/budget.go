package writertable

import "sync/atomic"

const (
	// nodeLasting and nodeSingle are the writers that the tables of a node share.
	nodeLasting, nodeSingle = 1 << 17, 1 << 18
	// minShare is how many writers of each sort a table may keep however many tables there are.
	minShare = 16
)

// Budget bounds the tables of a node. A table may use whatever is free, and its equal share in any case, so that one
// partition can't make the others forget their writers. A table above its share gives back the excess when it is next
// used. A Budget is safe for concurrent use.
type Budget struct{ tables, lasting, single atomic.Int64 }

// Update notes that the size of a table has changed.
func (b *Budget) Update(before, after Count) {
	if before == after {
		return
	}
	if before == (Count{}) {
		b.tables.Add(1)
	} else if after == (Count{}) {
		b.tables.Add(-1)
	}
	b.lasting.Add(int64(after.Lasting - before.Lasting))
	b.single.Add(int64(after.Single - before.Single))
}

// Used returns the size of all tables.
func (b *Budget) Used() Count { return Count{int(b.lasting.Load()), int(b.single.Load())} }

// Limit returns the limit for a table of a given size.
func (b *Budget) Limit(own Count) Count {
	used, tables := b.Used(), int(b.tables.Load())+1
	return Count{
		Lasting: max(own.Lasting+nodeLasting-used.Lasting, nodeLasting/tables, minShare),
		Single:  max(own.Single+nodeSingle-used.Single, nodeSingle/tables, minShare),
	}
}
