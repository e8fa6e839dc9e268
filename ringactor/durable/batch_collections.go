package durable

import (
	"fmt"

	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/internal/lowered"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/collections"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/effects"
)

// itemRecordBytes is about what an item adds to a line beside its name and its value.
const itemRecordBytes = 2 * collections.ItemBytes

func (b *batch) showCollections(key string) *effects.CollectionList {
	list := &effects.CollectionList{}
	for _, c := range b.base.collections.Of(key) {
		view := b.viewOfCollection(c)
		view.Count, view.Bytes = c.GetCount(), c.GetBytes()
		list.Collections = append(list.Collections, view)
	}
	return list
}

func (b *batch) viewOfCollection(c *collections.Collection) *effects.CollectionView {
	return &effects.CollectionView{Name: c.GetName(), Type: string(b.currentName(c.GetType())), Numbered: c.GetNumbered()}
}

func showItem(c *effects.CollectionView, name string, value []byte) *effects.NamedValue {
	shown := show(&effects.Payload{}, knownType(protoreflect.FullName(c.GetType())), value)
	return &effects.NamedValue{Name: collections.Text(name, c.GetNumbered()), Value: shown}
}

// behind returns the range behind a stored name, or of all items if that is empty.
func behind(name string) collections.Range {
	if name == "" {
		return collections.Range{}
	}
	return collections.Range{Name: name + "\x00"}
}

func (b *batch) readCollection(m *effects.ReadCollection) (*effects.CollectionView, *partition.Failed) {
	c := b.base.collections.Collection(m.GetKey(), m.GetCollection())
	if c == nil {
		return nil, failedf(partition.CodeNotFound, "key %.100q has no items %.100q", m.GetKey(), m.GetCollection())
	}
	var after string
	if m.GetAfter() != "" {
		var ok bool
		if after, ok = collections.ParseText(m.GetAfter(), c.GetNumbered()); !ok {
			return nil, failedf(partition.CodeInvalid, "after is %.50q, and the names of these items are numbers", m.GetAfter())
		}
	}
	page, size := b.viewOfCollection(c), 0
	page.Count, page.Bytes = c.GetCount(), c.GetBytes()
	for name, value := range b.base.collections.Range(c, behind(after)) {
		if page.More = len(page.Items) == pageLimit(m.GetLimit()) || size > shownPageBytes; page.More {
			break
		}
		shown := showItem(page, name, value)
		page.Items = append(page.Items, shown)
		size += max(shown.SizeVT(), len(value))
	}
	return page, nil
}

// exportItems adds the items behind a bookmark to a record that has a size so far. It returns where
// they continue, and nil if none is left.
func (b *batch) exportItems(record *effects.KeyRecord, size int, from *effects.Bookmark) (rest *effects.Bookmark) {
	for _, c := range b.base.collections.Of(record.GetKey()) {
		if c.GetName() < from.GetCollection() {
			continue
		}
		after, view := "", b.viewOfCollection(c)
		if c.GetName() == from.GetCollection() {
			after = string(from.GetItem())
		}
		heading := view.SizeVT()
		for name, value := range b.base.collections.Range(c, behind(after)) {
			shown := showItem(view, name, value)
			exactly(shown.Value)
			grown := size + heading + max(shown.SizeVT(), len(name)+len(value)) + itemRecordBytes
			if size > 0 && grown > b.around.low.Int(lowered.ExportRecordBytes, maxExportRecord) {
				return &effects.Bookmark{Key: record.GetKey(), After: &effects.Ref{}, Collection: c.GetName(), Item: []byte(after)}
			}
			if len(view.Items) == 0 {
				record.Collections = append(record.Collections, view)
			}
			view.Items = append(view.Items, shown)
			size, heading, after = grown, 0, name
		}
	}
	return nil
}

// importItems returns the draft that gives a key the items of a record.
func (b *batch) importItems(record *effects.KeyRecord, check bool) (*collections.Draft, error) {
	draft := b.newDraft(record.GetKey())
	// A check has not stored the record that this one continues, which replaces all items.
	if !record.GetContinues() || check {
		if err := draft.Try(draft.ClearAll); err != nil {
			return nil, err
		}
	}
	seen := map[string]bool{}
	for _, c := range record.GetCollections() {
		if seen[c.GetName()] {
			return nil, invalidTurn("the collection %.100q occurs twice", c.GetName())
		}
		seen[c.GetName()] = true
		if err := draft.Try(func() { b.importCollection(draft, c) }); err != nil {
			return nil, err
		}
	}
	return draft, b.checkItemLevel(draft)
}

func (b *batch) importCollection(draft *collections.Draft, c *effects.CollectionView) {
	fail := func(format string, args ...any) { draft.Fail(partition.CodeInvalid, c.GetName(), format, args...) }
	if !protoreflect.FullName(c.GetType()).IsValid() {
		fail("their type is %.200q, want a full name such as chat.Said", c.GetType())
	}
	current := b.currentName(c.GetType())
	spec, known := collections.Spec{Name: c.GetName(), Type: string(current), Numbered: c.GetNumbered()}, knownType(current)
	seen := map[string]bool{}
	for _, it := range c.GetItems() {
		name, ok := collections.ParseText(it.GetName(), spec.Numbered)
		value, err := encodingOf(it.GetValue(), known)
		switch {
		case !ok:
			fail("they are numbered, and one has the name %.100q", it.GetName())
		case seen[name]:
			fail("the name %.100q occurs twice", it.GetName())
		case err != nil:
			fail("%s", failure("", prefixed(fmt.Sprintf("item %.100q can't be read as %.200s", it.GetName(), current), err)).GetMessage())
		}
		seen[name] = true
		draft.Put(spec, name, value)
	}
}
