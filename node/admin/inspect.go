package admin

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"net/http"

	"github.com/hupe1980/rivven-cluster/node/access"
	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
)

// maxImportBody fits the longest line of an export.
const maxImportBody = 4 << 20

// inspectHandlers let operators look into durable kinds.
type inspectHandlers struct{ *Server }

func (s inspectHandlers) routes() []kindRoute {
	const kind = kindsPath + "{name}"
	return []kindRoute{
		{route{http.MethodGet, kind + "/stats", s.serving(s.getStats)}, access.Describe},
		{route{http.MethodGet, kind + "/hot-keys", s.serving(s.getHotKeys)}, access.ReadStates},
		{route{http.MethodGet, kind + "/keys", s.serving(s.listKeys)}, access.ReadStates},
		{route{http.MethodGet, kind + "/keys/{key}", s.serving(s.getKey)}, access.ReadStates},
		{route{http.MethodDelete, kind + "/keys/{key}", s.serving(s.deleteKey)}, adminOnly},
		{route{http.MethodGet, kind + "/keys/{key}/items/{collection}", s.serving(s.listItems)}, access.ReadStates},
		{route{http.MethodGet, kind + "/keys/{key}/history", s.serving(s.getHistory)}, access.ReadStates},
		{route{http.MethodGet, kind + "/keys/{key}/published", s.serving(s.listPublished)}, access.ReadStates},
		{route{http.MethodGet, kind + "/indexes", s.serving(s.listIndexes)}, access.Describe},
		{route{http.MethodGet, kind + "/indexes/{index}/entries", s.serving(s.listEntries)}, access.ReadStates},
		{route{http.MethodGet, kind + "/indexes/{index}/count", s.serving(s.countEntries)}, access.ReadStates},
		{route{http.MethodGet, kind + "/indexes/{index}/verify", s.serving(s.verifyIndex)}, access.ReadStates},
		{route{http.MethodPost, kind + "/indexes/{index}/rebuild", s.serving(s.rebuildIndex)}, adminOnly},
		{route{http.MethodDelete, kind + "/uniques/{index}", s.serving(s.dropUnique)}, adminOnly},
		{route{http.MethodGet, kind + "/uniques/{index}/owner", s.serving(s.getOwner)}, access.ReadStates},
		{route{http.MethodGet, kind + "/uniques/{index}/duplicates", s.serving(s.listDuplicates)}, access.ReadStates},
		{route{http.MethodGet, kind + "/uniques/{index}/verify", s.serving(s.checkUnique(false))}, access.ReadStates},
		{route{http.MethodPost, kind + "/uniques/{index}/rebuild", s.serving(s.checkUnique(true))}, adminOnly},
		{route{http.MethodGet, kind + "/locks", s.serving(s.listLockedKeys)}, access.ReadStates},
		{route{http.MethodPost, kind + "/locks/commit", s.serving(s.decide(true))}, adminOnly},
		{route{http.MethodPost, kind + "/locks/abort", s.serving(s.decide(false))}, adminOnly},
		{route{http.MethodGet, kind + "/pauses", s.serving(s.listPauses)}, access.ReadStates},
		{route{http.MethodPost, kind + "/pause", s.serving(s.setPause(true))}, adminOnly},
		{route{http.MethodPost, kind + "/resume", s.serving(s.setPause(false))}, adminOnly},
		{route{http.MethodPost, kind + "/purge", s.serving(s.purge)}, adminOnly},
		{route{http.MethodGet, kind + "/pending", s.serving(s.listPending)}, access.ReadStates},
		{route{http.MethodPost, kind + "/pending/retry", s.serving(s.resolvePending(false))}, adminOnly},
		{route{http.MethodPost, kind + "/pending/drop", s.serving(s.resolvePending(true))}, adminOnly},
		{route{http.MethodGet, kind + "/export", s.serving(s.export)}, access.ReadStates},
		{route{http.MethodPost, kind + "/import", s.serving(s.importLines)}, adminOnly},
	}
}

// inspection returns the body of an answer, or nil if that has none.
type inspection func(ctx context.Context, n ringactor.Node, name string, r *http.Request, q *parameters) (any, error)

// serving writes the answer without the escapes for HTML, which would change states in an export.
func (s inspectHandlers) serving(inspect inspection) handler {
	return func(w http.ResponseWriter, r *http.Request) error {
		name := r.PathValue("name")
		if err := metadata.ValidKindName(name); err != nil {
			return err
		}
		body, err := inspect(r.Context(), systemNode{s.cfg.System}, name, r, parametersOf(r))
		if err != nil {
			return err
		}
		if body == nil {
			w.WriteHeader(http.StatusNoContent)
			return nil
		}
		var b bytes.Buffer
		e := json.NewEncoder(&b)
		e.SetEscapeHTML(false)
		if err := e.Encode(body); err != nil {
			return fmt.Errorf("encoding the answer: %w", err)
		}
		w.Header().Set("Content-Type", "application/json")
		w.Header().Set("X-Content-Type-Options", "nosniff")
		w.Header().Set("Cache-Control", "no-store")
		w.WriteHeader(http.StatusOK)
		_, _ = w.Write(b.Bytes()) // the client may have closed the connection
		return nil
	}
}

func (inspectHandlers) getStats(ctx context.Context, n ringactor.Node, name string, _ *http.Request, _ *parameters) (any, error) {
	kind, err := ringactor.Inspect(ctx, n, name)
	if err != nil {
		return nil, err
	}
	return kind.Stats(ctx)
}

func (inspectHandlers) getHotKeys(ctx context.Context, n ringactor.Node, name string, _ *http.Request, _ *parameters) (any, error) {
	kind, err := ringactor.Inspect(ctx, n, name)
	if err != nil {
		return nil, err
	}
	return kind.HotKeys(ctx)
}

func (inspectHandlers) listKeys(ctx context.Context, n ringactor.Node, name string, _ *http.Request, q *parameters) (any, error) {
	limit := q.count("limit")
	kind, err := ringactor.Inspect(ctx, n, name)
	if err = cmp.Or(q.err, err); err != nil {
		return nil, err
	}
	return kind.Keys(ctx, q.Get("prefix"), q.Get("after"), limit)
}

func (s inspectHandlers) getKey(ctx context.Context, n ringactor.Node, name string, r *http.Request, _ *parameters) (any, error) {
	kind, err := ringactor.Inspect(ctx, n, name)
	if err != nil {
		return nil, err
	}
	key, err := kind.Key(ctx, r.PathValue("key"))
	if err != nil {
		return nil, err
	}
	key.Lock.Conceal(s.readableKinds(r))
	return key, nil
}

func (inspectHandlers) deleteKey(ctx context.Context, n ringactor.Node, name string, r *http.Request, _ *parameters) (any, error) {
	kind, err := ringactor.Inspect(ctx, n, name)
	if err != nil {
		return nil, err
	}
	return nil, kind.Delete(ctx, r.PathValue("key"))
}

func (inspectHandlers) listItems(ctx context.Context, n ringactor.Node, name string, r *http.Request, q *parameters) (any, error) {
	limit := q.count("limit")
	kind, err := ringactor.Inspect(ctx, n, name)
	if err = cmp.Or(q.err, err); err != nil {
		return nil, err
	}
	return kind.Items(ctx, r.PathValue("key"), r.PathValue("collection"), q.Get("after"), limit)
}

func (inspectHandlers) listPending(ctx context.Context, n ringactor.Node, name string, _ *http.Request, q *parameters) (any, error) {
	limit := q.count("limit")
	stuck := q.flag("stuck")
	kind, err := ringactor.Inspect(ctx, n, name)
	if err = cmp.Or(q.err, err); err != nil {
		return nil, err
	}
	return kind.Select(q.Get("key"), q.Get("place"), q.Get("type")).Pending(ctx, stuck, q.Get("after"), limit)
}

func (inspectHandlers) resolvePending(drop bool) inspection {
	return func(ctx context.Context, n ringactor.Node, name string, _ *http.Request, q *parameters) (any, error) {
		if err := checkSelection(q); err != nil {
			return nil, err
		}
		kind, err := ringactor.Inspect(ctx, n, name)
		if err != nil {
			return nil, err
		}
		if q.Has("id") {
			return kind.ResolveOne(ctx, drop, q.Get("id"))
		}
		return kind.Select(q.Get("key"), q.Get("place"), q.Get("type")).Resolve(ctx, drop, q.Get("after"))
	}
}

// checkSelection refuses a request that might select more than its sender means.
func checkSelection(q *parameters) error {
	for _, name := range [...]string{"id", "key", "place", "type"} {
		if q.Has(name) && q.Get(name) == "" {
			return invalid("parameter %s is empty: give a value, or leave it out", name)
		}
	}
	all := q.flag("all")
	if q.err != nil {
		return q.err
	}
	ways := 0
	for _, used := range [...]bool{q.Has("id"), q.Has("key") || q.Has("place") || q.Has("type"), all} {
		if used {
			ways++
		}
	}
	if ways != 1 {
		return invalid("select in one way: by id, by key, place and type, or with all")
	}
	return nil
}

func (inspectHandlers) export(ctx context.Context, n ringactor.Node, name string, _ *http.Request, q *parameters) (any, error) {
	kind, err := ringactor.Inspect(ctx, n, name)
	if err != nil {
		return nil, err
	}
	return kind.Export(ctx, q.Get("prefix"), q.Get("after"))
}

func (inspectHandlers) importLines(ctx context.Context, n ringactor.Node, name string, r *http.Request, q *parameters) (any, error) {
	lines, err := readBody(nil, r, maxImportBody, ": send fewer lines at once")
	if err != nil {
		return nil, err
	}
	first := q.count("first_line")
	check := q.flag("check")
	kind, err := ringactor.Inspect(ctx, n, name)
	if err = cmp.Or(q.err, err); err != nil {
		return nil, err
	}
	return kind.Import(ctx, lines, int(max(first, 1)), q.Get("existing"), check)
}
