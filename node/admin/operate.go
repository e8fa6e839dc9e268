package admin

import (
	"cmp"
	"context"
	"net/http"

	"github.com/hupe1980/rivven-cluster/node/admin/internal/backend"
	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
)

// keyOrAll returns the key that a request is for, or "" for the whole kind. A missing key must not
// silently mean all of them.
func (q *parameters) keyOrAll() string {
	all, key := q.flag("all"), q.Get("key")
	if all == q.Has("key") || !all && key == "" {
		q.refuse("give either a key that is not empty, or all for the whole kind")
	}
	return key
}

func (inspectHandlers) setPause(paused bool) inspection {
	return func(ctx context.Context, n ringactor.Node, name string, _ *http.Request, q *parameters) (any, error) {
		key := q.keyOrAll()
		kind, err := ringactor.Inspect(ctx, n, name)
		if err = cmp.Or(q.err, err); err != nil {
			return nil, err
		}
		return kind.SetPause(ctx, key, paused)
	}
}

func (inspectHandlers) listPauses(ctx context.Context, n ringactor.Node, name string, _ *http.Request, q *parameters) (any, error) {
	limit := q.count("limit")
	kind, err := ringactor.Inspect(ctx, n, name)
	if err = cmp.Or(q.err, err); err != nil {
		return nil, err
	}
	return kind.Pauses(ctx, q.Get("after"), limit)
}

func (s inspectHandlers) purge(ctx context.Context, n ringactor.Node, name string, _ *http.Request, q *parameters) (any, error) {
	key := q.keyOrAll()
	keepReminders := q.flag("keep_reminders")
	kind, err := ringactor.Inspect(ctx, n, name)
	if err = cmp.Or(q.err, err); err != nil {
		return nil, err
	}
	senders := func() ([]string, error) { return s.durableKinds(ctx) }
	return kind.Purge(key, keepReminders, senders).Continue(ctx, q.Get("after"))
}

// durableKinds reads this node's copy of the metadata, so a purge works while those have no leader.
func (s inspectHandlers) durableKinds(ctx context.Context) (names []string, _ error) {
	for after, more := "", true; more; {
		list, err := backend.Query[*metadata.KindList](ctx, s.backend, &metadata.ListKinds{After: after}, true)
		if err != nil {
			return nil, err
		}
		for _, k := range list.GetKinds() {
			after = k.GetKind().GetName()
			if k.GetKind().GetType() == metadata.KindDurable {
				names = append(names, after)
			}
		}
		more = list.GetMore()
	}
	return names, nil
}

func (inspectHandlers) getHistory(ctx context.Context, n ringactor.Node, name string, r *http.Request, q *parameters) (any, error) {
	before := q.number("before", 64)
	limit := q.count("limit")
	kind, err := ringactor.Inspect(ctx, n, name)
	if err = cmp.Or(q.err, err); err != nil {
		return nil, err
	}
	return kind.History(ctx, r.PathValue("key"), before, limit)
}

func (inspectHandlers) listPublished(ctx context.Context, n ringactor.Node, name string, r *http.Request, q *parameters) (any, error) {
	before := q.number("before", 64)
	limit := q.count("limit")
	kind, err := ringactor.Inspect(ctx, n, name)
	if err = cmp.Or(q.err, err); err != nil {
		return nil, err
	}
	return kind.Published(ctx, r.PathValue("key"), before, limit)
}
