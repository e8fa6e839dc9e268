package admin

import (
	"cmp"
	"context"
	"net/http"

	"github.com/hupe1980/rivven-cluster/ringactor"
)

func (inspectHandlers) listIndexes(ctx context.Context, n ringactor.Node, name string, _ *http.Request, _ *parameters) (any, error) {
	kind, err := ringactor.Inspect(ctx, n, name)
	if err != nil {
		return nil, err
	}
	return kind.Indexes(ctx)
}

func (inspectHandlers) listEntries(ctx context.Context, n ringactor.Node, name string, r *http.Request, q *parameters) (any, error) {
	limit := q.count("limit")
	descending := q.flag("descending")
	kind, err := ringactor.Inspect(ctx, n, name)
	if err = cmp.Or(q.err, err); err != nil {
		return nil, err
	}
	return kind.Query(r.PathValue("index"), q.Values, descending).Entries(ctx, limit)
}

func (inspectHandlers) countEntries(ctx context.Context, n ringactor.Node, name string, r *http.Request, q *parameters) (any, error) {
	kind, err := ringactor.Inspect(ctx, n, name)
	if err != nil {
		return nil, err
	}
	return kind.Query(r.PathValue("index"), q.Values, false).Count(ctx)
}

func (inspectHandlers) verifyIndex(ctx context.Context, n ringactor.Node, name string, r *http.Request, q *parameters) (any, error) {
	kind, err := ringactor.Inspect(ctx, n, name)
	if err != nil {
		return nil, err
	}
	return kind.VerifyIndex(ctx, r.PathValue("index"), q.Get("after"))
}

func (inspectHandlers) rebuildIndex(ctx context.Context, n ringactor.Node, name string, r *http.Request, _ *parameters) (any, error) {
	kind, err := ringactor.Inspect(ctx, n, name)
	if err != nil {
		return nil, err
	}
	return nil, kind.RebuildIndex(ctx, r.PathValue("index"))
}

func (inspectHandlers) getOwner(ctx context.Context, n ringactor.Node, name string, r *http.Request, q *parameters) (any, error) {
	kind, err := ringactor.Inspect(ctx, n, name)
	if err != nil {
		return nil, err
	}
	return kind.Owner(ctx, r.PathValue("index"), q.Get("value"))
}

func (inspectHandlers) listDuplicates(ctx context.Context, n ringactor.Node, name string, r *http.Request, q *parameters) (any, error) {
	limit := q.count("limit")
	kind, err := ringactor.Inspect(ctx, n, name)
	if err = cmp.Or(q.err, err); err != nil {
		return nil, err
	}
	return kind.Duplicates(ctx, r.PathValue("index"), q.Get("after"), limit)
}

func (inspectHandlers) checkUnique(repair bool) inspection {
	return func(ctx context.Context, n ringactor.Node, name string, r *http.Request, q *parameters) (any, error) {
		kind, err := ringactor.Inspect(ctx, n, name)
		if err != nil {
			return nil, err
		}
		return kind.CheckUnique(ctx, r.PathValue("index"), repair, q.Get("after"))
	}
}

func (inspectHandlers) dropUnique(ctx context.Context, n ringactor.Node, name string, r *http.Request, _ *parameters) (any, error) {
	kind, err := ringactor.Inspect(ctx, n, name)
	if err != nil {
		return nil, err
	}
	return nil, kind.RetireUnique(ctx, r.PathValue("index"))
}
