package client

import (
	"context"
	"net/url"
)

// EraseOptions are the options of [Durable.EraseKey].
type EraseOptions struct {
	// Waiting is called about once a second while something holds the erasure up, and is told what. It may be nil.
	Waiting func(what string)
}

// EraseKey makes all that is stored for a key or a workflow's run unreadable, as ringactor.Erase describes. It waits
// until that is complete or ctx ends. After an error the erasure may go on, but only a call that returns nil has completed it.
func (d Durable) EraseKey(ctx context.Context, key string, o EraseOptions) error {
	if key == "" {
		return errNoKey()
	}
	query := url.Values{}
	for {
		at, err := Invoke(ctx, d.client, Operations.EraseKey(), nil, query, d.kind, key)
		if query.Has("after") {
			err = afterEarlierPages(err)
		}
		if err != nil || at.Next == "" {
			return err
		}
		if o.Waiting != nil && at.WaitsFor != "" {
			o.Waiting(at.WaitsFor)
		}
		query.Set("after", at.Next)
	}
}
