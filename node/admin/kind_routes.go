package admin

import (
	"fmt"
	"net/http"
	"slices"
	"strings"

	"github.com/hupe1980/rivven-cluster/internal/urlpath"
	"github.com/hupe1980/rivven-cluster/node/access"
	"github.com/hupe1980/rivven-cluster/node/client"
)

// kindRoute is a route to the data of a kind, which needs a permission for that kind.
//
// These routes are not in the http.ServeMux, which can't match the key "/". The guard and the
// router find them with the same function, so that they can't take a path for different routes.
type kindRoute struct {
	route
	needs access.Permission // adminOnly if no other role may use it
}

// adminOnly is a permission that only the role admin has.
const adminOnly access.Permission = -1

const (
	kindsPath        = "/v1/kinds/"
	documentPath     = kindsPath + "openapi.json"
	callPath         = kindsPath + "{name}/keys/{key}/{message}"
	kindEventsPath   = kindsPath + "{name}/events"
	keyEventsPath    = kindsPath + "{name}/keys/{key}/events"
	transactionsPath = "/v1/transactions"
)

// kindRouteTable returns the routes, of which the first that matches counts. A route without {name}
// is open to every token that has its permission for any kind, and must show or reach only the kinds that mayUse allows.
func (s *Server) kindRouteTable() []kindRoute {
	exposed := s.newExposedHandlers()
	table := []kindRoute{
		{route{http.MethodGet, documentPath, exposed.getDocument}, access.Describe},
		{route{http.MethodGet, kindsPath + "{name}/openapi.json", exposed.getKindDocument}, access.Describe},
		{route{http.MethodGet, kindEventsPath, exposed.getEvents}, access.Watch},
		{route{http.MethodGet, keyEventsPath, exposed.getEvents}, access.Watch},
		{route{http.MethodPost, callPath, exposed.postMessage}, access.Call},
		{route{http.MethodPost, transactionsPath, exposed.postMessage}, access.Call},
	}
	table = append(table, inspectHandlers{s}.routes()...)
	for i, r := range table {
		table[i].serve = s.checked(r.route)
	}
	return table
}

// kindMatch is the result of looking for the route of a request.
type kindMatch struct {
	route   *kindRoute        // nil if there is none
	values  map[string]string // of the route's wildcards
	allowed []string          // if route is nil: the methods that the path has
}

func (s *Server) findKindRoute(r *http.Request) kindMatch {
	if !strings.HasPrefix(r.URL.Path, kindsPath) && r.URL.Path != transactionsPath {
		return kindMatch{}
	}
	sent := urlpath.Segments(r.URL)
	var allowed []string
	for i, candidate := range s.kindRoutes {
		values, ok := matchPath(candidate.path, sent)
		if !ok {
			continue
		}
		allowed = append(allowed, candidate.method)
		if candidate.method == http.MethodGet {
			allowed = append(allowed, http.MethodHead)
		}
		if slices.Contains(allowed, r.Method) {
			return kindMatch{route: &s.kindRoutes[i], values: values}
		}
	}
	return kindMatch{allowed: allowed}
}

// matchPath returns the values of a pattern's wildcards, none of which is empty.
func matchPath(pattern string, sent []string) (map[string]string, bool) {
	if strings.Count(pattern, "/")+1 != len(sent) {
		return nil, false
	}
	values := map[string]string{}
	for i, want := range strings.Split(pattern, "/") {
		if name, wildcard := strings.CutPrefix(want, "{"); wildcard && sent[i] != "" {
			values[strings.TrimSuffix(name, "}")] = sent[i]
		} else if want != sent[i] {
			return nil, false
		}
	}
	return values, true
}

// routeKinds serves the routes of kinds, and passes other requests to next.
func (s *Server) routeKinds(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch found := s.findKindRoute(r); {
		case found.route != nil:
			for name, value := range found.values {
				r.SetPathValue(name, value)
			}
			s.serve(w, r, found.route.route)
		case len(found.allowed) > 0:
			allow := strings.Join(slices.Compact(slices.Sorted(slices.Values(found.allowed))), ", ")
			w.Header().Set("Allow", allow)
			s.fail(w, r, &client.Error{Code: client.CodeMethodNotAllowed, Message: fmt.Sprintf("this path supports only %s", allow)})
		default:
			next.ServeHTTP(w, r)
		}
	})
}

// mayUse reports whether the sender of a request has a permission for a kind.
func (s *Server) mayUse(r *http.Request, p access.Permission, kind string) bool {
	_, refusal := s.identify(r, need{permission: p, kind: kind})
	return refusal == nil
}
