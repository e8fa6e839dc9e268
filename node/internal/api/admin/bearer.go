package admin

import (
	"context"
	"errors"
	"net/http"
	"strings"

	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/node/internal/access"
	"github.com/hupe1980/rivven-cluster/node/internal/access/oauth"
)

// bearer is the result of checking a request's token.
type bearer struct {
	proof   access.Proof
	refusal error
	// doubt is that of the node before the check. A refusal may be due to it.
	doubt error
}

type bearerKey struct{}

// checkBearer verifies a request's token once, however often its line is looked up later. It comes before the limits on
// requests, because anybody can send a token that has to wait for its issuer's keys.
func (s *Server) checkBearer(next http.Handler) http.Handler {
	if s.cfg.Tokens == nil {
		return next
	}
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var b bearer
		scheme, token, _ := strings.Cut(r.Header.Get("Authorization"), " ")
		s.awaitUsers(r, token)
		b.doubt = s.cfg.Tokens.Doubt()
		if strings.EqualFold(scheme, "bearer") {
			b.proof, b.refusal = s.cfg.Tokens.Bearer(r.Context(), token)
		}
		if b.refusal != nil && b.doubt == nil && s.cfg.Tokens.AreRequired() {
			s.cfg.Tokens.LogRefusal(s.log, r.RemoteAddr, b.proof, b.refusal)
		}
		next.ServeHTTP(w, r.WithContext(context.WithValue(r.Context(), bearerKey{}, b)))
	})
}

// principalOf returns whom a request's token names at this moment.
func (s *Server) principalOf(r *http.Request, needed need) (access.Principal, *client.Error) {
	b, _ := r.Context().Value(bearerKey{}).(bearer)
	switch doubt := s.cfg.Tokens.Doubt(); {
	case doubt != nil:
		return s.principalDespite(doubt, r, needed)
	case b.refusal != nil && b.doubt != nil:
		return access.Principal{}, &client.Error{Code: client.CodeUnavailable, Message: b.doubt.Error()}
	case errors.Is(b.refusal, oauth.ErrIssuerDown): // another node may know the key
		return access.Principal{}, &client.Error{Code: client.CodeUnavailable, Message: b.refusal.Error()}
	case b.refusal != nil:
		return access.Principal{}, &client.Error{Code: client.CodeUnauthorized, Message: b.refusal.Error()}
	case b.proof.HasExpired():
		return access.Principal{}, &client.Error{Code: client.CodeUnauthorized, Message: oauth.ErrExpired.Error()}
	}
	principal, hasLine := s.cfg.Tokens.Lookup(b.proof)
	if !hasLine {
		return principal, &client.Error{Code: client.CodeUnauthorized, Message: "the bearer token is missing or wrong"}
	}
	return principal, nil
}
