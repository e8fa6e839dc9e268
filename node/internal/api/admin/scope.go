package admin

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/node/coord"
	"github.com/hupe1980/rivven-cluster/node/internal/access"
	"github.com/hupe1980/rivven-cluster/node/internal/locks/coordapi"
)

// isScoped reports whether a path belongs to the routes that admit tokens for prefixes. Such a token is then
// told that the method or the rest of the path is unknown, and not that it lacks a role.
func (all router) isScoped(path string) bool {
	return slices.ContainsFunc(all, func(r parsedRoute) bool {
		_, pattern, _ := strings.Cut(r.Route, " ")
		folder, _, hasWildcard := strings.Cut(pattern, "{")
		return r.Scoped && (path == pattern || hasWildcard && strings.HasPrefix(path, folder))
	})
}

// scope is what the sender of a request may see and change. The zero value allows everything.
type scope struct {
	principal access.Principal
	limited   bool
	keys      access.Keys
}

type scopeKey struct{}

func withScope(r *http.Request, p access.Principal) *http.Request {
	keys, limited := p.Role.Keys()
	return r.WithContext(context.WithValue(r.Context(), scopeKey{}, scope{principal: p, limited: limited, keys: keys}))
}

func scopeOf(r *http.Request) scope {
	s, _ := r.Context().Value(scopeKey{}).(scope)
	return s
}

func (s scope) contains(name string) bool { return !s.limited || s.keys.Contains(name) }

// check refuses a key, the name of a lock, or a prefix of these that is not within the scope.
func (s scope) check(name string) error {
	if s.contains(name) {
		return nil
	}
	return &client.Error{
		Code:    client.CodeForbidden,
		Message: fmt.Sprintf("%s may use only names and prefixes that begin with one of %.100q, not %.260q", s.principal.Name, s.keys.Prefixes, name),
	}
}

// stillAllowed refuses a request whose token was revoked or changed while it waited.
func (s *Server) stillAllowed(r *http.Request) *client.Error {
	if !s.cfg.Tokens.AreRequired() {
		return nil
	}
	principal, refusal := s.identify(r, s.needOf(r))
	if _, limited := principal.Role.Keys(); refusal == nil && limited && principal != scopeOf(r).principal {
		return &client.Error{Code: client.CodeUnavailable, Message: "the role of the token has changed: send the request again"}
	}
	return refusal
}

// detailKey is the key of a *string in the context of an audited request.
type detailKey struct{}

// auditDetail adds what the path of a request doesn't tell to its record, if it has one.
func auditDetail(r *http.Request, describe func() string) {
	if detail, audited := r.Context().Value(detailKey{}).(*string); audited {
		*detail = describe()
	}
}

func auditChanges(r *http.Request, ops []coord.Op) {
	auditDetail(r, func() string {
		verbs := map[coordapi.OpType]string{coordapi.OpPut: "put", coordapi.OpDelete: "delete", coordapi.OpDeletePrefix: "delete_prefix"}
		words := make([]string, len(ops))
		for i, op := range ops {
			words[i] = fmt.Sprintf("%s %.260q", verbs[op.Type], op.Key)
		}
		return strings.Join(words, ", ")
	})
}
