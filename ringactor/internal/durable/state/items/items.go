package items

import (
	"iter"
	"slices"

	"github.com/hupe1980/rivven-cluster/internal/disk/stored"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/storage/store"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/storage/table"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/storage/records"
)

// Limits of items. All replicas must use the same values.
const (
	MaxName  = 1 << 10 // bytes of the name of an item, and of a type
	MaxValue = 1 << 20 // bytes of an encoded value
	// MaxPerKey is how many collections a key may have.
	MaxPerKey = 64

	// Each log entry removes as many items of cleared collections as it writes items, plus this many items or bytes. So
	// the cleanup keeps up under any load. These numbers affect the result of Apply, and must not change.
	clearedItems = 512
	clearedBytes = 1 << 20
)

// overhead is the memory that a record takes, in bytes, beside its data and its position.
const overhead = 80

var (
	// Collections stores the summary of each collection that has items, by key and name.
	Collections = store.Declare(store.Spec[*Collection]{
		ID:      64,
		Key:     func(c *Collection) string { return table.Prefix(c.GetKey()).With(c.GetName()) },
		OwnerAt: table.Text,
		Reads:   func(key string, _ []byte) (string, bool) { return table.Prefix(key).String(), true },
		Fetch:   fetch,
		Format:  &store.Format[*Collection]{Kind: 32, Rank: 13, Family: store.Items, Overhead: overhead, CountsKey: true},
	})
	// cleared stores the ids of the collections whose items are being removed.
	cleared = store.Declare(store.Spec[*Collection]{
		ID:     65,
		Key:    func(c *Collection) string { return prefixOfID(c.GetId()).String() },
		Split:  store.Stays,
		Format: &store.Format[*Collection]{Kind: 33, Rank: 14, Family: store.Items, Overhead: overhead, CountsKey: true},
	})
	// Table stores the items, ordered by collection id and name. A split doesn't copy these records: it writes the
	// items of each collection again, because the child gives out ids of its own.
	Table = store.Declare(store.Spec[*Item]{
		ID:     stored.StemTable, // 66; the stem of an item is the id of its collection
		Key:    func(it *Item) string { return prefixOfID(it.GetCollectionId()).With(string(it.GetName())) },
		Split:  store.Stays,
		Format: &store.Format[*Item]{Kind: 34, Rank: 15, Family: store.Items, Overhead: overhead, CountsKey: true},
	})
)

func prefixOfID(id uint64) table.Key { return make(table.Key, 0, 8).Uint(id) }

// Clearing reports whether cleared collections still have items, which later log entries will remove.
func Clearing(tx *store.Tx) bool { return cleared.Len(tx) > 0 }

// TotalsOf returns the counts and the digest of the items for the last record of a snapshot, or nil if
// there are no items.
func TotalsOf(tx *store.Tx) *Totals {
	if Collections.Len(tx)+cleared.Len(tx)+Table.Len(tx) == 0 {
		return nil
	}
	return &Totals{Collections: uint64(Collections.Len(tx)), Cleared: uint64(cleared.Len(tx)), Items: uint64(Table.Len(tx)), Digest: tx.Sum(store.Items).Digest}
}

// CollectionOf returns a collection of a key, nil if it has no items.
func CollectionOf(tx *store.Tx, key, name string) *Collection {
	return Collections.Get(tx, table.Prefix(key).With(name))
}

// fetch reads what most turns of a key need: its collections, and the last item of each.
func fetch(tx *store.Tx, collections *table.Table, prefix string) {
	for _, encoded := range collections.Range(prefix, "") {
		last := In(tx, records.Decode(encoded, &Collection{}), Range{Name: AboveAll, Backward: true})
		last(func(string, []byte) bool { return false })
	}
}

// Of returns the collections of a key, by name.
func Of(tx *store.Tx, key string) []*Collection {
	if Collections.Len(tx) == 0 {
		return nil
	}
	return slices.Collect(Collections.Range(tx, table.Prefix(key).String(), ""))
}

// NextKey returns the first key that has items and is not below from, and "" if there is none.
func NextKey(tx *store.Tx, from string) string { return Collections.Rows(tx).NextText(from) }

// Get returns the value of an item, and false if there is none. c may be nil.
func Get(tx *store.Tx, c *Collection, name string) ([]byte, bool) {
	if c == nil {
		return nil, false
	}
	encoded, ok := Table.Rows(tx).Get(prefixOfID(c.GetId()).With(name))
	return records.BytesField(encoded, valueField), ok
}

// valueField is the protobuf field number of Item.Value.
const valueField = 3

// A Range selects the items from Name on. With Backward, it selects the items before Name, in descending order.
type Range struct {
	Name     string
	Backward bool
}

// AboveAll sorts after the name of every item: it isn't valid UTF-8, and is longer than an encoded number.
const AboveAll = "\xff\xff\xff\xff\xff\xff\xff\xff\xff"

// In iterates over the names and values in a range of a collection, as they were when In was called. c may be nil.
func In(tx *store.Tx, c *Collection, r Range) iter.Seq2[string, []byte] {
	prefix := prefixOfID(c.GetId()).String() // no collection has the id 0
	all := Table.Rows(tx).Range(prefix, prefix+r.Name)
	if r.Backward {
		all = Table.Rows(tx).Backward(prefix, prefix+r.Name)
	}
	return func(yield func(string, []byte) bool) {
		all(func(k string, encoded []byte) bool {
			return yield(k[len(prefix):], records.BytesField(encoded, valueField))
		})
	}
}

// Apply applies the changes of an entry, which must be valid. Then it removes a bounded number of
// the items of cleared collections.
func Apply(tx *store.Tx, changes []*Change) {
	count, bytes := clearedItems, clearedBytes
	for _, c := range changes {
		apply(tx, c)
		count += len(c.GetWrites())
		for _, w := range c.GetWrites() {
			bytes += len(w.GetName()) + len(w.GetValue())
		}
	}
	for Clearing(tx) {
		prefix, _, _ := cleared.Rows(tx).From("")
		for k := range Table.Rows(tx).Range(prefix, "") {
			if count <= 0 || bytes <= 0 {
				return
			}
			old, _ := Table.Delete(tx, k)
			count--
			bytes -= len(k) - len(prefix) + len(records.BytesField(old, valueField))
		}
		cleared.Delete(tx, prefix)
	}
}

func apply(tx *store.Tx, change *Change) {
	c := CollectionOf(tx, change.GetKey(), change.GetCollection())
	if c != nil && change.GetClear() {
		cleared.Put(tx, &Collection{Id: c.GetId()})
		c = nil
	}
	if c == nil {
		c = &Collection{Key: change.GetKey(), Name: change.GetCollection(), Id: freeID(tx), Type: change.GetType(), Numbered: change.GetNumbered()}
	}
	for _, w := range change.GetWrites() {
		var old []byte
		var had bool
		if w.GetDeleted() {
			old, had = Table.Delete(tx, prefixOfID(c.Id).With(string(w.GetName())))
		} else {
			old, had = Table.Put(tx, &Item{CollectionId: c.Id, Name: w.GetName(), Value: w.GetValue()})
			c.Count++
			c.Bytes += uint64(len(w.GetName()) + len(w.GetValue()))
		}
		if had {
			c.Count--
			c.Bytes -= uint64(len(w.GetName()) + len(records.BytesField(old, valueField)))
		}
	}
	if c.Count == 0 {
		Collections.Delete(tx, table.Prefix(c.Key).With(c.Name))
		return
	}
	Collections.Put(tx, c)
}

// Prefetch queues the disk reads that applying a change will need. Its items can be found only through their
// collection. If that is on the disk, each read begins with it, so that the items are still read in parallel.
func Prefetch(p *store.Prefetch, change *Change) {
	collections, at := Collections.Rows(p.Tx), table.Prefix(change.GetKey()).With(change.GetCollection())
	prefetchItems := func(p *store.Prefetch, writes []*Write) {
		c := Collections.Get(p.Tx, at)
		if c == nil || change.GetClear() { // the collection gets a new id, so it has no items to read
			return
		}
		for _, w := range writes {
			p.Row(Table.Rows(p.Tx), prefixOfID(c.GetId()).With(string(w.GetName())))
		}
	}
	switch {
	case collections.Warm(at):
		prefetchItems(p, change.GetWrites())
	case change.GetClear():
		p.Row(collections, at)
	default:
		for one := range slices.Chunk(change.GetWrites(), 1) {
			p.Later(func(then *store.Prefetch) { prefetchItems(then, one) })
		}
	}
}

// freeID returns an unused id for a collection: one above the highest id in Table. That works because every collection,
// even a cleared one, still has an item there. Unlike a counter, it leaves nothing in a state whose items are all gone.
func freeID(tx *store.Tx) uint64 {
	if last, _, ok := Table.Rows(tx).Before(AboveAll); ok {
		return table.Uint(last) + 1
	}
	return 1
}

// Valid reports whether the names and values in a change of items are within the limits. The caller must check the
// actor's key.
func (x *Change) Valid() bool {
	return validCollection(x.GetCollection()) && len(x.GetType()) <= MaxName && !slices.ContainsFunc(x.GetWrites(), func(w *Write) bool {
		return !validName(string(w.GetName()), x.GetNumbered()) || len(w.GetValue()) > MaxValue
	})
}
