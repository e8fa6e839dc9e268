package client

import (
	"context"
	"encoding/json"
	"strconv"
)

// Collection describes the items that a key has under one name.
type Collection struct {
	Name     string `json:"name"`
	Type     string `json:"type"`     // the full protobuf name of the values
	Numbered bool   `json:"numbered"` // the names of the items are numbers, not strings
	Count    uint64 `json:"count"`
	Bytes    uint64 `json:"bytes"` // of their names and encoded values
}

// Item is a value in a collection. Value and Base64 are those of a [Payload].
type Item struct {
	Name   string          `json:"name"` // a number is decimal
	Value  json.RawMessage `json:"value,omitempty"`
	Base64 []byte          `json:"base64,omitzero"`
}

// Items is a page of a collection, in the order of the names.
type Items struct {
	Collection Collection `json:"collection"`
	Items      []Item     `json:"items"`
	More       bool       `json:"more"`
}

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
	return get[Items](ctx, d.client, d.path+"/keys/"+segment(key)+"/items/"+segment(collection), query)
}
