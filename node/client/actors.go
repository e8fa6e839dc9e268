package client

import (
	"context"
	"net/url"

	"github.com/hupe1980/rivven-cluster/actors/inspection"
)

// Actors looks at one kind of ordinary actors, at a singleton, or at a kind with one actor for each partition. None of its
// requests starts an actor. Keys and Key need the permission to read states.
type Actors struct {
	client *Client
	kind   string
}

// Actors returns the requests about a kind of ordinary actors. For other kinds they fail with CodeInvalid.
func (c *Client) Actors(kind string) Actors { return Actors{c, kind} }

// ActorStats has the figures of a kind of ordinary actors.
// For its fields, see [inspection.ActorStats].
type ActorStats = inspection.ActorStats

// ActorPartition has the figures of one partition of ordinary actors.
// For its fields, see [inspection.ActorPartition].
type ActorPartition = inspection.ActorPartition

// ActiveKeys is a page of the keys that have an ordinary actor or waiting messages, in the order of their bytes.
// For its fields, see [inspection.ActiveKeys].
type ActiveKeys = inspection.ActiveKeys

// ActiveKey describes an ordinary actor. That of a singleton or of a partition is listed by the partition's key.
// For its fields, see [inspection.ActiveKey].
type ActiveKey = inspection.ActiveKey

// Stats returns the figures of the partitions that answer within three seconds.
func (a Actors) Stats(ctx context.Context) (*ActorStats, error) {
	return Invoke(ctx, a.client, Operations.GetActorStats(), nil, nil, a.kind)
}

// Keys returns a page of the active keys: by default up to 100, and at most 1,000.
func (a Actors) Keys(ctx context.Context, o ListOptions) (*ActiveKeys, error) {
	o.Stale = false
	return Invoke(ctx, a.client, Operations.ListActiveKeys(), nil, o.query(), a.kind)
}

// Key describes the actor that gets the messages to a key. It reports false if the key isn't active.
func (a Actors) Key(ctx context.Context, key string) (_ ActiveKey, isActive bool, _ error) {
	if key == "" {
		return ActiveKey{}, false, errNoKey()
	}
	page, err := Invoke(ctx, a.client, Operations.ListActiveKeys(), nil, url.Values{"key": {key}}, a.kind)
	if err != nil || len(page.Keys) == 0 {
		return ActiveKey{}, false, err
	}
	return page.Keys[0], true, nil
}
