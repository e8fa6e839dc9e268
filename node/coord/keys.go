package coord

import (
	"context"
	"errors"
	"iter"
	"maps"
	"slices"

	"github.com/hupe1980/rivven-cluster/node/internal/locks/coordapi"
)

// Entry is a key with its value.
type Entry struct {
	Key      string
	Value    []byte
	Revision uint64 // of the last write
	Lease    uint64 // the id of the lease with which the key ends, or 0
}

// Update lists the changes of one revision, in the order in which they were made.
type Update struct {
	Revision uint64
	Changes  []Change
}

// Change is a write or the deletion of a key. For a deletion, only Key and Revision of the entry are set.
type Change struct {
	Entry
	Deleted bool
}

// listAttempts is how often List begins before it gives up on keys that change too fast.
const listAttempts = 3

var errRestored = coordapi.Errorf(ErrHistoryLost, "the cluster was restored: list the keys again")

// Get returns a key, or [ErrNotFound].
func (c *Client) Get(ctx context.Context, key string) (Entry, error) { return c.backend.Get(ctx, key) }

// List returns all keys with a prefix in order, as they were at one revision. [Client.Watch]
// continues from that revision. It fails with [ErrHistoryLost] if the keys take several requests,
// and more changes happen between these than a node keeps.
func (c *Client) List(ctx context.Context, prefix string) (entries []Entry, revision uint64, err error) {
	for range listAttempts {
		if entries, revision, err = c.list(ctx, prefix); !errors.Is(err, ErrHistoryLost) {
			break
		}
	}
	return entries, revision, err
}

// list reads page after page, and then applies what has changed since the first one. So no node has
// to keep an old state, and each page may come from another node.
func (c *Client) list(ctx context.Context, prefix string) ([]Entry, uint64, error) {
	first, err := c.backend.List(ctx, prefix, "", 0)
	if err != nil {
		return nil, 0, err
	}
	entries, revision := first.Entries, first.Revision
	for page := first; page.More; {
		if page, err = c.backend.List(ctx, prefix, entries[len(entries)-1].Key, 0); err != nil {
			return nil, 0, err
		}
		if page.Cluster != first.Cluster {
			return nil, 0, errRestored
		}
		entries, revision = append(entries, page.Entries...), max(revision, page.Revision)
	}
	var updates []Update
	r := coordapi.ChangesRequest{Prefix: prefix, After: first.Revision, Until: revision, Wait: pollWait}
	for r.After < revision {
		changes, err := c.backend.Changes(ctx, r)
		if err != nil {
			return nil, 0, err
		}
		if changes.Cluster != first.Cluster {
			return nil, 0, errRestored
		}
		updates, r.After = append(updates, changes.Updates...), changes.Revision
	}
	c.handedOut.note(first.Cluster, r.After)
	return patch(entries, updates), r.After, nil
}

func patch(entries []Entry, updates []Update) []Entry {
	if len(updates) == 0 {
		return entries
	}
	byKey := make(map[string]Entry, len(entries))
	for _, e := range entries {
		byKey[e.Key] = e
	}
	for _, update := range updates {
		for _, change := range update.Changes {
			if change.Deleted {
				delete(byKey, change.Key)
			} else {
				byKey[change.Key] = change.Entry
			}
		}
	}
	entries = entries[:0]
	for _, key := range slices.Sorted(maps.Keys(byKey)) {
		entries = append(entries, byKey[key])
	}
	return entries
}

// Watch returns the changes of the keys with a prefix after a revision, in order and without a gap.
// It waits while the cluster is unavailable. The last value is an error: that of ctx, or
// [ErrHistoryLost] if the node no longer has the changes or the cluster was restored meanwhile.
// Take the revision from [Client.List] or an update of the same Client, and don't store it: a restore uses revisions again.
func (c *Client) Watch(ctx context.Context, prefix string, after uint64) iter.Seq2[Update, error] {
	return func(yield func(Update, error) bool) {
		r := coordapi.ChangesRequest{Prefix: prefix, After: after}
		cluster := c.handedOut.clusterOf(after)
		// The first request doesn't wait, so that the id of the cluster is known from the start.
		for ; ; r.Wait = pollWait {
			var changes coordapi.Changes[Update]
			err := c.persist(ctx, func() (err error) {
				if changes, err = c.backend.Changes(ctx, r); err != nil {
					r.Wait = 0 // the cluster that answers next may be a restored one
				}
				return err
			})
			if err == nil && cluster != "" && changes.Cluster != cluster {
				err = errRestored
			}
			if err != nil {
				yield(Update{}, err)
				return
			}
			for _, update := range changes.Updates {
				c.handedOut.note(changes.Cluster, update.Revision)
				if !yield(update, nil) {
					return
				}
			}
			cluster, r.After = changes.Cluster, changes.Revision
		}
	}
}
