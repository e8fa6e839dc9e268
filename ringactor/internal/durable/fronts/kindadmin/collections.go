package kindadmin

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"

	"github.com/hupe1980/rivven-cluster/actors/inspection"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/protocol"
)

func collectionOf(v *protocol.CollectionView) inspection.Collection {
	return inspection.Collection{Name: v.GetName(), Type: v.GetType(), Numbered: v.GetNumbered(), Count: v.GetCount(), Bytes: v.GetBytes()}
}

func itemOf(v *protocol.NamedValue) inspection.Item {
	return inspection.Item{Name: v.GetName(), Value: v.GetValue().GetJson(), Base64: v.GetValue().GetBinary()}
}

// Items returns the next page of a key's collection, in order. It fails with partition.ErrNotFound if the collection
// has no items.
func (k Kind) Items(ctx context.Context, key, collection, after string, limit uint32) (*inspection.Items, error) {
	if err := cmp.Or(checkText("key", key), checkText("collection", collection), checkText("after", after)); err != nil {
		return nil, err
	}
	request := &protocol.ReadCollection{Key: key, Collection: collection, After: after, Limit: pageLimit(limit)}
	page, err := readAt[*protocol.CollectionView](ctx, &k, key, request)
	if err != nil {
		return nil, err
	}
	return &inspection.Items{Collection: collectionOf(page), Items: listOf(page.GetItems(), itemOf), More: page.GetMore()}, nil
}

func lineCollections(to *[]*protocol.CollectionView) field {
	return array(func(text json.RawMessage) error {
		c := &protocol.CollectionView{}
		*to = append(*to, c)
		err := object(text, fields{
			"name":     str(&c.Name),
			"type":     str(&c.Type),
			"numbered": plain(&c.Numbered, "true or false"),
			"items":    lineItems(&c.Items),
		})
		if err == nil && (c.Name == "" || c.Type == "" || len(c.Items) == 0) {
			return errors.New("it needs name, type and items")
		}
		return err
	})
}

func lineItems(to *[]*protocol.NamedValue) field {
	return array(func(text json.RawMessage) error {
		it := &protocol.NamedValue{Value: &protocol.Payload{}}
		*to = append(*to, it)
		err := encoding(text, it.Value, fields{"name": str(&it.Name)})
		if err == nil && it.Name == "" {
			return errors.New("it needs a name")
		}
		return err
	})
}
