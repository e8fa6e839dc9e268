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
func keyOrAll(r *http.Request) (string, error) {
	all, err := flag(r, "all")
	key := r.URL.Query().Get("key")
	if err == nil && (all == r.URL.Query().Has("key") || !all && key == "") {
		err = invalid("give either a key that is not empty, or all for the whole kind")
	}
	return key, err
}

func (inspectHandlers) setPause(paused bool) inspection {
	return func(ctx context.Context, n ringactor.Node, name string, r *http.Request) (any, error) {
		key, badKey := keyOrAll(r)
		kind, err := ringactor.Inspect(ctx, n, name)
		if err = cmp.Or(badKey, err); err != nil {
			return nil, err
		}
		return kind.SetPause(ctx, key, paused)
	}
}

func (inspectHandlers) listPauses(ctx context.Context, n ringactor.Node, name string, r *http.Request) (any, error) {
	limit, badLimit := number(r, "limit")
	kind, err := ringactor.Inspect(ctx, n, name)
	if err = cmp.Or(badLimit, err); err != nil {
		return nil, err
	}
	return kind.Pauses(ctx, r.URL.Query().Get("after"), limit)
}

func (s inspectHandlers) purge(ctx context.Context, n ringactor.Node, name string, r *http.Request) (any, error) {
	key, badKey := keyOrAll(r)
	keepReminders, badFlag := flag(r, "keep_reminders")
	kind, err := ringactor.Inspect(ctx, n, name)
	if err = cmp.Or(badKey, badFlag, err); err != nil {
		return nil, err
	}
	senders := func() ([]string, error) { return s.durableKinds(ctx) }
	return kind.Purge(key, keepReminders, senders).Continue(ctx, r.URL.Query().Get("after"))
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

func (inspectHandlers) getHistory(ctx context.Context, n ringactor.Node, name string, r *http.Request) (any, error) {
	q := numbers{query: r.URL.Query()}
	before := q.optional("before")
	limit, badLimit := number(r, "limit")
	kind, err := ringactor.Inspect(ctx, n, name)
	if err = cmp.Or(q.err, badLimit, err); err != nil {
		return nil, err
	}
	return kind.History(ctx, r.PathValue("key"), before, limit)
}

func (inspectHandlers) listPublished(ctx context.Context, n ringactor.Node, name string, r *http.Request) (any, error) {
	q := numbers{query: r.URL.Query()}
	before := q.optional("before")
	limit, badLimit := number(r, "limit")
	kind, err := ringactor.Inspect(ctx, n, name)
	if err = cmp.Or(q.err, badLimit, err); err != nil {
		return nil, err
	}
	return kind.Published(ctx, r.PathValue("key"), before, limit)
}
