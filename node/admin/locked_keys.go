package admin

import (
	"cmp"
	"context"
	"net/http"

	"github.com/hupe1980/rivven-cluster/node/access"
	"github.com/hupe1980/rivven-cluster/ringactor"
)

func (s inspectHandlers) listLockedKeys(ctx context.Context, n ringactor.Node, name string, r *http.Request, q *parameters) (any, error) {
	limit := q.count("limit")
	inDoubt := q.flag("in_doubt")
	kind, err := ringactor.Inspect(ctx, n, name)
	if err = cmp.Or(q.err, err); err != nil {
		return nil, err
	}
	page, err := kind.Locks(ctx, inDoubt, q.Get("after"), limit)
	if err != nil {
		return nil, err
	}
	mayRead := s.readableKinds(r)
	for i := range page.Locks {
		page.Locks[i].Conceal(mayRead)
	}
	return page, nil
}

// readableKinds tells for which kinds the sender of a request may see keys. A lock names those of other kinds, and
// the key of a unique value contains that value.
func (s inspectHandlers) readableKinds(r *http.Request) func(kind string) bool {
	known := map[string]bool{}
	return func(kind string) bool {
		if _, asked := known[kind]; !asked {
			known[kind] = s.mayUse(r, access.ReadStates, kind)
		}
		return known[kind]
	}
}

func (inspectHandlers) decide(commit bool) inspection {
	return func(ctx context.Context, n ringactor.Node, name string, _ *http.Request, q *parameters) (any, error) {
		kind, err := ringactor.Inspect(ctx, n, name)
		if err != nil {
			return nil, err
		}
		return nil, kind.Decide(ctx, q.Get("key"), q.Get("transaction"), commit)
	}
}
