package client

import (
	"context"
	"strconv"

	"github.com/hupe1980/rivven-cluster/actors/inspection"
)

// Collection describes the items that a key has under one name.
// For its fields, see [inspection.Collection].
type Collection = inspection.Collection

// Item is a value in a collection. Value and Base64 are those of a [Payload].
// For its fields, see [inspection.Item].
type Item = inspection.Item

// Items is a page of a collection, in the order of the names.
// For its fields, see [inspection.Items].
type Items = inspection.Items

// ItemOptions are the options of [Durable.Items].
type ItemOptions struct {
	After string // the last name of the page before
	Limit int    // default 100, at most 1,000
}

// Items returns a page of the items that a key has in a collection. It fails with CodeNotFound if
// the collection has none.
func (d Durable) Items(ctx context.Context, key, collection string, o ItemOptions) (*Items, error) {
	if key == "" {
		return nil, errNoKey()
	}
	if collection == "" {
		return nil, &Error{Code: CodeInvalid, Message: "the name of the collection is empty"}
	}
	query := valuesOf(map[string]string{"after": o.After, "limit": strconv.Itoa(o.Limit)})
	return Invoke(ctx, d.client, Operations.ListItems(), nil, query, d.kind, key, collection)
}
