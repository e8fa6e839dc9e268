package admin

import (
	"cmp"
	"io"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/hupe1980/rivven-cluster/internal/text/textfile"
	"github.com/hupe1980/rivven-cluster/node/internal/api/operation"
)

// only refuses requests with input that next would ignore.
func (in route) only(next handler) handler {
	return func(w http.ResponseWriter, r *http.Request) error {
		if err := cmp.Or(in.checkQuery(r), in.checkConditions(r), in.checkBody(r)); err != nil {
			return err
		}
		return next(w, r)
	}
}

// query returns the names of the parameters in the query.
func (in route) query() (names []string) {
	for _, p := range in.Parameters {
		if p.In == operation.Query {
			names = append(names, p.Name)
		}
	}
	return names
}

func (in route) parameters() string { return cmp.Or(strings.Join(in.query(), ", "), "none") }

func (in route) checkQuery(r *http.Request) error {
	if r.URL.RawQuery == "" {
		return nil
	}
	query, err := url.ParseQuery(r.URL.RawQuery) // URL.Query drops what it can't parse
	if err != nil {
		return invalid("the query is malformed: %v", err)
	}
	for _, name := range slices.Sorted(maps.Keys(query)) {
		switch values, declared := query[name], in.Parameter(operation.Query, name); {
		case name == "_": // browsers' libraries add it to avoid caches
		case declared == nil:
			return invalid("parameter %.50q is unknown; parameters of this request: %s", name, in.parameters())
		case len(values) > 1 && !declared.List:
			return invalid("parameter %s is given %d times, want it once", name, len(values))
		case values[0] == "" && declared.NotEmpty:
			return invalid("parameter %s is empty: give a value, or leave it out", name)
		}
	}
	return nil
}

func (in route) checkConditions(r *http.Request) error {
	if r.Method == http.MethodGet || r.Method == http.MethodHead {
		return nil // caches send conditions, and accept a whole answer
	}
	for _, name := range [...]string{"If-Match", "If-None-Match", "If-Unmodified-Since"} {
		switch values := r.Header[name]; {
		case len(values) == 0:
		case in.Parameter(operation.Header, "If-Match") == nil || name == "If-Unmodified-Since":
			return invalid("this request does not support the header %s", name)
		case len(values) > 1 || values[0] == "":
			return invalid("header %s is empty or repeated, want one value", name)
		}
	}
	return nil
}

// checkBody accepts an empty object in place of no body, because some clients always send one.
func (in route) checkBody(r *http.Request) error {
	if in.body != noBody || r.ContentLength == 0 {
		return nil
	}
	const most = 16
	b, err := io.ReadAll(io.LimitReader(r.Body, most))
	if err != nil || len(b) == most || !slices.Contains([]string{"", "{}", "null"}, strings.TrimSpace(string(textfile.TrimMark(b)))) {
		return invalid("this request takes no body; its parameters in the query: %s", in.parameters())
	}
	return nil
}
