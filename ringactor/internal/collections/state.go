package collections

import (
	"iter"
	"slices"
	"strings"

	"github.com/hupe1980/rivven-cluster/ringactor/internal/records"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/table"
)

// Limits. All replicas must have the same.
const (
	MaxName  = 1 << 10 // bytes of the name of an item, and of a type
	MaxValue = 1 << 20 // bytes of an encoded value
	// MaxPerKey is how many collections a key may have.
	MaxPerKey = 64

	// An entry removes so many items of cleared collections, or bytes, beyond as many as it writes.
	// So they become fewer under any load. These are rules of Apply.
	sweptItems = 512
	sweptBytes = 1 << 20
)

// A State is the collections of one partition. It is a value: a copy is cheap, and doesn't change
// with its original. The zero value is empty.
type State struct {
	collections table.Table // by key and name
	cleared     table.Table // of Collection, by id: those whose items are being removed
	items       table.Table // by the id of their collection, and name

	digest uint64
	memory int64 // see memoryOf
}

// The keys of the tables are a stored format.

func prefixOfKey(key string) table.Key { return make(table.Key, 0, 64).Text(key) }

func prefixOfID(id uint64) table.Key { return make(table.Key, 0, 8).Uint(id) }

// overhead is what a record takes beside its data and its key. Checkpoints store the sum, so it is
// a format.
const overhead = 80

func memoryOf(key string, encoded []byte) int64 {
	return overhead + records.HeapBytes(len(key)) + records.HeapBytes(len(encoded))
}

// Digest is the sum of the hashes of all records, 0 without any.
func (s *State) Digest() uint64 { return s.digest }

// Memory estimates the bytes of all records.
func (s *State) Memory() int64 { return s.memory }

// Len returns the number of items, with those of cleared collections that are not removed yet.
func (s *State) Len() int { return s.items.Len() }

// Sweeps reports whether further entries would remove items of cleared collections.
func (s *State) Sweeps() bool { return s.cleared.Len() > 0 }

// Collection returns a collection of a key, nil if it has no items.
func (s *State) Collection(key, name string) *Collection {
	encoded, ok := s.collections.Get(prefixOfKey(key).With(name))
	if !ok {
		return nil
	}
	return records.Decode(encoded, &Collection{})
}

// Of returns the collections of a key, by name.
func (s *State) Of(key string) (all []*Collection) {
	if s.collections.Len() == 0 {
		return nil
	}
	for _, encoded := range s.collections.Range(prefixOfKey(key).String(), "") {
		all = append(all, records.Decode(encoded, &Collection{}))
	}
	return all
}

// NextKey returns the first key that has items and is not below from, and "" if there is none.
func (s *State) NextKey(from string) string {
	if k, _, ok := s.collections.From(prefixOfKey(from).String()); ok {
		return table.Text(k)
	}
	return ""
}

// Warm reports whether the first collection of a key would be read without waiting for the disk.
func (s *State) Warm(key string) bool {
	return s.collections.Len() == 0 || s.collections.Warm(prefixOfKey(key).String())
}

// Fetch reads what most turns of a key need: its collections, and the last item of each.
func (s *State) Fetch(key string) {
	for _, c := range s.Of(key) {
		s.items.Before(prefixOfID(c.GetId() + 1).String())
	}
}

// Get returns the value of an item, and false if there is none. c may be nil.
func (s *State) Get(c *Collection, name string) ([]byte, bool) {
	if c == nil {
		return nil, false
	}
	encoded, ok := s.items.Get(prefixOfID(c.GetId()).With(name))
	return records.BytesField(encoded, valueField), ok
}

// valueField is the number of Item.Value.
const valueField = 3

// A Range is the items from a name on, or backward those before a name.
type Range struct {
	Name     string
	Backward bool
}

// AboveAll is above every name: it is no UTF-8, and longer than a number.
const AboveAll = "\xff\xff\xff\xff\xff\xff\xff\xff\xff"

// Range iterates over names and values as they were when it was called. c may be nil.
func (s *State) Range(c *Collection, r Range) iter.Seq2[string, []byte] {
	prefix := prefixOfID(c.GetId()).String() // no collection has the id 0
	all := s.items.Range(prefix, prefix+r.Name)
	if r.Backward {
		all = s.items.Backward(prefix, prefix+r.Name)
	}
	return func(yield func(string, []byte) bool) {
		all(func(k string, encoded []byte) bool {
			return yield(k[len(prefix):], records.BytesField(encoded, valueField))
		})
	}
}

// Apply applies the changes of an entry, which must be valid. Then it removes a bounded number of
// the items of cleared collections.
func (s *State) Apply(changes []*Change) {
	count, bytes := sweptItems, sweptBytes
	for _, c := range changes {
		s.change(c)
		count += len(c.GetWrites())
		for _, w := range c.GetWrites() {
			bytes += len(w.GetName()) + len(w.GetValue())
		}
	}
	for s.Sweeps() {
		prefix, _, _ := s.cleared.From("")
		k, _, ok := s.items.From(prefix)
		switch {
		case !ok || !strings.HasPrefix(k, prefix):
			s.take(&s.cleared, kindCleared, prefix)
		case count <= 0 || bytes <= 0:
			return
		default:
			old, _ := s.take(&s.items, kindItem, k)
			count--
			bytes -= len(k) - len(prefix) + len(records.BytesField(old, valueField))
		}
	}
}

func (s *State) change(change *Change) {
	c := s.Collection(change.GetKey(), change.GetCollection())
	if c != nil && change.GetClear() {
		s.putCleared(&Collection{Id: c.GetId()})
		c = nil
	}
	if c == nil {
		c = &Collection{Key: change.GetKey(), Name: change.GetCollection(), Id: s.freeID(), Type: change.GetType(), Numbered: change.GetNumbered()}
	}
	for _, w := range change.GetWrites() {
		var old []byte
		var had bool
		if w.GetDeleted() {
			old, had = s.take(&s.items, kindItem, prefixOfID(c.Id).With(string(w.GetName())))
		} else {
			old, had = s.putItem(&Item{CollectionId: c.Id, Name: w.GetName(), Value: w.GetValue()})
			c.Count++
			c.Bytes += uint64(len(w.GetName()) + len(w.GetValue()))
		}
		if had {
			c.Count--
			c.Bytes -= uint64(len(w.GetName()) + len(records.BytesField(old, valueField)))
		}
	}
	if c.Count == 0 {
		s.take(&s.collections, kindCollection, prefixOfKey(c.Key).With(c.Name))
		return
	}
	s.putCollection(c)
}

// freeID needs no counter, because each collection has an item, also a cleared one. So nothing
// stays in a state whose items are all gone.
func (s *State) freeID() uint64 {
	if last, _, ok := s.items.Before(AboveAll); ok {
		return table.Uint(last) + 1
	}
	return 1
}

func (s *State) putCollection(c *Collection) {
	s.store(&s.collections, kindCollection, prefixOfKey(c.GetKey()).With(c.GetName()), c)
}

func (s *State) putCleared(c *Collection) {
	s.store(&s.cleared, kindCleared, prefixOfID(c.GetId()).String(), c)
}

func (s *State) putItem(it *Item) (old []byte, had bool) {
	return s.store(&s.items, kindItem, prefixOfID(it.GetCollectionId()).With(string(it.GetName())), it)
}

func (s *State) store(t *table.Table, kind byte, key string, r records.Record) (old []byte, had bool) {
	encoded := records.Encode(r)
	if old, had = t.Put(key, encoded); had {
		s.count(-1, kind, key, old)
	}
	s.count(1, kind, key, encoded)
	return old, had
}

func (s *State) take(t *table.Table, kind byte, key string) (old []byte, had bool) {
	if old, had = t.Delete(key); had {
		s.count(-1, kind, key, old)
	}
	return old, had
}

// count adds a record to the sums, or with the sign -1 takes it out.
func (s *State) count(sign int64, kind byte, key string, encoded []byte) {
	s.digest += uint64(sign) * records.HashEncoded(kind, encoded)
	s.memory += sign * memoryOf(key, encoded)
}

// Valid reports whether a change is within the limits. Its key is the caller's to check.
func (x *Change) Valid() bool {
	return validCollection(x.GetCollection()) && len(x.GetType()) <= MaxName && !slices.ContainsFunc(x.GetWrites(), func(w *Write) bool {
		return !validName(string(w.GetName()), x.GetNumbered()) || len(w.GetValue()) > MaxValue
	})
}

// HasUnknownFields reports whether a newer version has written the change.
func (x *Change) HasUnknownFields() bool {
	return x != nil && (len(x.unknownFields) > 0 || slices.ContainsFunc(x.Writes, func(w *Write) bool { return w != nil && len(w.unknownFields) > 0 }))
}
