package admin

import (
	"net/http"
	"slices"
	"strings"

	"github.com/hupe1980/rivven-cluster/internal/web/incoming"
	"github.com/hupe1980/rivven-cluster/node/client"
)

// router finds the route of a request. The guard asks it too, so the two can't take a path for different routes.
//
// An http.ServeMux won't do. It can't match the key "/", and it redirects paths with empty, "." and ".."
// segments, which are valid in keys and in the names of locks.
type router []parsedRoute

type parsedRoute struct {
	route
	methods  []string
	segments []string
}

func newRouter(table []route) (all router) {
	for _, r := range table {
		method, path, _ := strings.Cut(r.Route, " ")
		methods := []string{method}
		if method == http.MethodGet {
			methods = append(methods, http.MethodHead)
		}
		all = append(all, parsedRoute{r, methods, strings.Split(path, "/")})
	}
	return all
}

// match is the result of looking for the route of a request.
type match struct {
	route                     // zero if there is none
	values  map[string]string // of the route's wildcards
	allowed []string          // if there is no route: the methods that the path has
}

func (all router) find(r *http.Request) (found match) {
	sent := incoming.PathSegments(r.URL)
	for i := range all {
		values, ok := matchPath(all[i].segments, sent)
		if !ok {
			continue
		}
		if slices.Contains(all[i].methods, r.Method) {
			return match{route: all[i].route, values: values}
		}
		found.allowed = append(found.allowed, all[i].methods...)
	}
	return found
}

// matchPath returns the values of a pattern's wildcards.
func matchPath(pattern, sent []string) (map[string]string, bool) {
	last := len(pattern) - 1
	takesRest := strings.HasSuffix(pattern[last], "...}")
	if takesRest && len(sent) > len(pattern) {
		sent = append(sent[:last:last], strings.Join(sent[last:], "/"))
	}
	if !slices.EqualFunc(pattern, sent, func(want, got string) bool {
		return want == got || strings.HasPrefix(want, "{") && (got != "" || takesRest)
	}) {
		return nil, false
	}
	values := map[string]string{}
	for i, want := range pattern {
		if strings.HasPrefix(want, "{") {
			values[strings.Trim(want, "{.}")] = sent[i]
		}
	}
	return values, true
}

// dispatch serves the routes, and passes requests for unknown paths on.
func (s *Server) dispatch(all router, unknown http.HandlerFunc) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch found := all.find(r); {
		case found.serve != nil:
			for name, value := range found.values {
				r.SetPathValue(name, value)
			}
			s.serve(w, r, found.route)
		case len(found.allowed) > 0:
			allow := strings.Join(slices.Compact(slices.Sorted(slices.Values(found.allowed))), ", ")
			w.Header().Set("Allow", allow)
			s.fail(w, r, &client.Error{Code: client.CodeMethodNotAllowed, Message: "this path supports only " + allow})
		default:
			unknown(w, r)
		}
	})
}
