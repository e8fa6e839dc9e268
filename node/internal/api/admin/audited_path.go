package admin

import (
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/hupe1980/rivven-cluster/node/internal/api/operation"
)

// redacted stands for users' data in the audit stream, which no erasure reaches.
const redacted = "REDACTED"

// auditedPath returns the path and the query of a request, without the values that it looks up. It also leaves out
// parameters that the route doesn't have, because a misspelt one may contain the same.
func (s *Server) auditedPath(r *http.Request) string {
	path, query, hasQuery := strings.Cut(r.URL.RequestURI(), "?")
	if !hasQuery {
		return path
	}
	var declared []operation.Parameter
	if spec := s.router.find(r).Spec; spec != nil {
		declared = spec.Parameters
	}
	pairs := strings.Split(query, "&")
	for i, pair := range pairs {
		sent, _, _ := strings.Cut(pair, "=")
		name, _ := url.QueryUnescape(sent) // no parameter has the empty name
		switch at := slices.IndexFunc(declared, func(p operation.Parameter) bool { return p.In == operation.Query && p.Name == name }); {
		case at < 0:
			pairs[i] = redacted
		case declared[at].Private:
			pairs[i] = sent + "=" + redacted
		}
	}
	return path + "?" + strings.Join(pairs, "&")
}
