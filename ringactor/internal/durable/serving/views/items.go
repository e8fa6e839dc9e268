package views

import (
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/items"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/protocol"
)

func (v *Partition) showCollections(key string) *protocol.CollectionList {
	list := &protocol.CollectionList{}
	for _, c := range items.Of(v.tx(), key) {
		view := v.viewOfCollection(c)
		view.Count, view.Bytes = c.GetCount(), c.GetBytes()
		list.Collections = append(list.Collections, view)
	}
	return list
}

func (v *Partition) viewOfCollection(c *items.Collection) *protocol.CollectionView {
	return &protocol.CollectionView{Name: c.GetName(), Type: string(v.Settings.Renames.CurrentName(c.GetType())), Numbered: c.GetNumbered()}
}

func showItem(c *protocol.CollectionView, name string, value []byte) *protocol.NamedValue {
	shown := show(&protocol.Payload{}, KnownType(protoreflect.FullName(c.GetType())), value)
	return &protocol.NamedValue{Name: items.Text(name, c.GetNumbered()), Value: shown}
}

// rangeAfter returns the range of the items that sort after a name, or of all items if the name is empty.
func rangeAfter(name string) items.Range {
	if name == "" {
		return items.Range{}
	}
	return items.Range{Name: name + "\x00"}
}

func (v *Partition) readCollection(m *protocol.ReadCollection) (*protocol.CollectionView, *partition.Failed) {
	c := items.CollectionOf(v.tx(), m.GetKey(), m.GetCollection())
	if c == nil {
		return nil, protocol.Failedf(partition.CodeNotFound, "key %.100q has no items %.100q", m.GetKey(), m.GetCollection())
	}
	var after string
	if m.GetAfter() != "" {
		var ok bool
		if after, ok = items.ParseText(m.GetAfter(), c.GetNumbered()); !ok {
			return nil, protocol.Failedf(partition.CodeInvalid, "after is %.50q, and the names of these items are numbers", m.GetAfter())
		}
	}
	page, size := v.viewOfCollection(c), 0
	page.Count, page.Bytes = c.GetCount(), c.GetBytes()
	for name, value := range items.In(v.tx(), c, rangeAfter(after)) {
		if len(page.Items) == pageLimit(m.GetLimit()) || size > shownPageBytes {
			page.More = true
			break
		}
		shown := showItem(page, name, value)
		page.Items = append(page.Items, shown)
		size += max(shown.SizeVT(), len(value))
	}
	return page, nil
}
