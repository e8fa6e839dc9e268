package admin

import (
	"context"
	"errors"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/node/internal/access"
)

// A node doubts its users until it has read them from a majority, and after a restore until they are confirmed.
// Meanwhile it answers 503 to all but the admins of its token file.
//
// A starting node may have missed the revocation of such an admin too. So it lets them see and repair the cluster,
// which they couldn't do anywhere else without a majority, but gives them no users' data and no backup.

// A request waits for a starting node, which usually catches up within milliseconds. A node without tokens then serves
// its own user anyway, who can read its files, so it waits less.
const catchUpWait, catchUpWaitWithoutTokens = 3 * time.Second, time.Second

// repairPaths are the paths, with all below them, that a node serves while it catches up.
var repairPaths = []string{
	"/livez", "/readyz", "/metrics", "/debug/bundle", "/v1/status", "/v1/whoami", "/v1/members", "/v1/peers",
	"/v1/programs", "/v1/blocked", "/v1/raft", "/v1/repair", "/v1/certificate", "/v1/log/level", "/v1/performance", "/v1/dev",
}

func (s *Server) isRepair(r *http.Request) bool {
	found := s.router.find(r)
	if found.Spec == nil {
		return false
	}
	_, path, _ := strings.Cut(found.Route, " ")
	return slices.ContainsFunc(repairPaths, func(repair string) bool { return strings.HasPrefix(path+"/", repair+"/") })
}

// awaitUsers returns at once for a request that a starting node serves anyway.
func (s *Server) awaitUsers(r *http.Request, token string) {
	tokens := s.cfg.Tokens
	if !errors.Is(tokens.Doubt(), access.ErrCatchingUp) || s.router.find(r).Spec == nil {
		return
	}
	if needed := s.needOf(r); needed == (need{}) || needed.isProbe {
		return
	}
	wait, isAdmin := catchUpWaitWithoutTokens, true
	if tokens.AreRequired() {
		wait = catchUpWait
		_, isAdmin = tokens.Authenticate(token)
	}
	if !isAdmin || !s.isRepair(r) {
		ctx, cancel := context.WithTimeout(r.Context(), wait)
		defer cancel()
		tokens.AwaitCatchUp(ctx)
	}
}

// principalDespite is principalOf for a node that doubts its users.
func (s *Server) principalDespite(doubt error, r *http.Request, needed need) (access.Principal, *client.Error) {
	b, _ := r.Context().Value(bearerKey{}).(bearer)
	lookup := s.cfg.Tokens.Lookup
	if needed.isProbe { // the health address shows these to anybody
		lookup = s.cfg.Tokens.LookupDespiteDoubt
	}
	principal, isKnown := lookup(b.proof)
	if isKnown && !b.proof.HasExpired() && (errors.Is(doubt, access.ErrUnconfirmed) || s.isRepair(r)) {
		return principal, nil
	}
	return access.Principal{}, &client.Error{Code: client.CodeUnavailable, Message: doubt.Error()}
}
