package admin

import (
	"context"
	"net/http"

	"github.com/hupe1980/rivven-cluster/node/internal/access"
)

// publicKey marks the context of a request whose answer others will read than its sender.
type publicKey struct{}

func isForThePublic(r *http.Request) bool { return r.Context().Value(publicKey{}) != nil }

func forThePublic(ctx context.Context) context.Context {
	return context.WithValue(ctx, publicKey{}, true)
}

// mayReadStates returns for which kinds the answer to a request may contain users' data: keys, states
// and the texts of handlers' errors. The routes of the health address must never ask it, because
// they are open to anybody even where the API has no tokens.
func (s *Server) mayReadStates(r *http.Request) func(kind string) bool {
	return func(kind string) bool {
		return !isForThePublic(r) && s.mayUse(r, access.ReadStates, kind)
	}
}
