package ringactor

import (
	"iter"

	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/ringactor/durable"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/items"
)

// ItemName is the type of the names in a [Collection]. Strings have the order of their bytes.
type ItemName interface{ string | uint64 }

// Collection names ordered items, which each key of a durable kind has beside its state. It holds no
// data: its methods read and change the items of a turn's key. See [Items].
type Collection[N ItemName, V proto.Message] struct{ name string }

// Items returns a collection whose items have names of type N and values of type V. Its own name is
// stored, and has 1 to 64 letters, digits, _ and -.
//
//	var lines = ringactor.Items[uint64, *pb.Line]("lines")
//
//	lines.Put(t, room.Count, &pb.Line{Text: m.Text})
//	for number, line := range lines.Backward(t) {
//
// A turn costs what it touches, however many items its key has. It sees its own changes, which are
// committed with its state; after an error or a panic none of them stays.
//
// A name of type string has 1 to 1,024 bytes of UTF-8, and a value at most 1 MiB. A key has up to
// 64 collections. A turn reads at most 16 MiB of items, with those that it replaces or deletes, and
// those that it writes count in its 3 MiB. Each counts its name, its value and 32 bytes.
//
// A method that can't do its work doesn't return: it panics, and the request fails with [ErrTooLarge]
// or [ErrInvalid], even if the handler recovers. That is so beyond a limit, and for stored items of
// other types than N and V; see [Renamed]. The methods also panic after the handler has returned.
func Items[N ItemName, V proto.Message](name string) Collection[N, V] { return Collection[N, V]{name} }

// Get returns a copy of an item's value, or nil and false if there is no such item.
func (c Collection[N, V]) Get(t *Turn, name N) (value V, ok bool) {
	draft := durable.ItemsOf(t)
	encoded, ok := draft.Get(c.spec(), storedName(name))
	if ok {
		value = c.decode(draft, name, encoded)
	}
	return value, ok
}

// Put adds or replaces an item. It stores the value as it is now. An equal value is no change.
func (c Collection[N, V]) Put(t *Turn, name N, value V) {
	draft := durable.ItemsOf(t)
	encoded, err := proto.MarshalOptions{Deterministic: true}.Marshal(value)
	if err != nil {
		draft.Fail(partition.CodeInvalid, c.name, "item %.100q can't be encoded: %v", textOf(name), err)
	}
	draft.Put(c.spec(), storedName(name), encoded)
}

// Delete removes an item, and reports whether there was one.
func (c Collection[N, V]) Delete(t *Turn, name N) bool {
	return durable.ItemsOf(t).Delete(c.spec(), storedName(name))
}

// Len returns the number of items, without reading them.
func (c Collection[N, V]) Len(t *Turn) int { return durable.ItemsOf(t).Len(c.name) }

// Clear removes all items, whatever their types, without reading them. They leave the disk and the
// budget soon after the turn.
func (c Collection[N, V]) Clear(t *Turn) { durable.ItemsOf(t).Clear(c.name) }

// All iterates over the items in the order of their names. A loop sees them as they were when it
// began, so it may change them.
func (c Collection[N, V]) All(t *Turn) iter.Seq2[N, V] { return c.iterate(t, items.Range{}) }

// From is like [Collection.All], for the items whose names are first or above.
func (c Collection[N, V]) From(t *Turn, first N) iter.Seq2[N, V] {
	return c.iterate(t, items.Range{Name: storedName(first)})
}

// Backward is like [Collection.All], from the last item to the first.
func (c Collection[N, V]) Backward(t *Turn) iter.Seq2[N, V] {
	return c.iterate(t, items.Range{Name: items.AboveAll, Backward: true})
}

// Before is like [Collection.Backward], for the items whose names are below end.
func (c Collection[N, V]) Before(t *Turn, end N) iter.Seq2[N, V] {
	return c.iterate(t, items.Range{Name: storedName(end), Backward: true})
}

func (c Collection[N, V]) iterate(t *Turn, r items.Range) iter.Seq2[N, V] {
	return func(yield func(N, V) bool) {
		draft := durable.ItemsOf(t)
		for stored, encoded := range draft.Range(c.spec(), r) {
			name := nameOf[N](stored)
			if !yield(name, c.decode(draft, name, encoded)) {
				return
			}
		}
	}
}

func (c Collection[N, V]) spec() items.Spec {
	return items.Spec{Name: c.name, Type: string(typeOf[V]{}.Descriptor().FullName()), Numbered: isNumber[N]()}
}

func (c Collection[N, V]) decode(draft *items.Draft, name N, encoded []byte) V {
	value, ok := typeOf[V]{}.New().Interface().(V)
	if !ok {
		draft.Fail(partition.CodeInvalid, c.name, "a new %s is no %T", c.spec().Type, value)
	}
	if err := proto.Unmarshal(encoded, value); err != nil {
		draft.Fail(partition.CodeInvalid, c.name, "item %.100q can't be decoded as %s: %v", textOf(name), c.spec().Type, err)
	}
	return value
}

func isNumber[N ItemName]() bool {
	_, is := any((*N)(nil)).(*uint64)
	return is
}

func textOf[N ItemName](name N) string { return items.Text(storedName(name), isNumber[N]()) }

func storedName[N ItemName](name N) (stored string) {
	switch name := any(name).(type) {
	case uint64:
		stored = items.NameOf(name)
	case string:
		stored = name
	}
	return stored
}

func nameOf[N ItemName](stored string) (name N) {
	switch to := any(&name).(type) {
	case *uint64:
		*to = items.NumberOf(stored)
	case *string:
		*to = stored
	}
	return name
}
