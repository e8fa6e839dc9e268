package admin

import (
	"cmp"
	"io"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/hupe1980/rivven-cluster/node/internal/strictjson"
)

var (
	pageParameters   = []string{"prefix", "after", "limit", "stale"}
	repairParameters = []string{"lost", "empty", "other_cluster", "group", "node"}
	// tupleParameters are given once for each value of a tuple.
	tupleParameters = []string{"equal", "at_least", "above", "at_most", "below"}
	listParameters  = slices.Concat([]string{"drain", "lost", "keys"}, tupleParameters)
	// valueParameters would change something else than intended if empty counted as absent.
	valueParameters = []string{"revision", "to", "replica", "number"}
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

func (in route) parameters() string { return cmp.Or(strings.Join(in.query, ", "), "none") }

func (in route) checkQuery(r *http.Request) error {
	if r.URL.RawQuery == "" {
		return nil
	}
	query, err := url.ParseQuery(r.URL.RawQuery) // URL.Query drops what it can't parse
	if err != nil {
		return invalid("the query is malformed: %v", err)
	}
	for _, name := range slices.Sorted(maps.Keys(query)) {
		switch values := query[name]; {
		case name == "_": // browsers' libraries add it to avoid caches
		case !slices.Contains(in.query, name):
			return invalid("parameter %.50q is unknown; parameters of this request: %s", name, in.parameters())
		case len(values) > 1 && !slices.Contains(listParameters, name):
			return invalid("parameter %s is given %d times, want it once", name, len(values))
		case values[0] == "" && slices.Contains(valueParameters, name):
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
		case !in.conditional || name == "If-Unmodified-Since":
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
	if err != nil || len(b) == most || !slices.Contains([]string{"", "{}", "null"}, strings.TrimSpace(string(strictjson.TrimBOM(b)))) {
		return invalid("this request takes no body; its parameters in the query: %s", in.parameters())
	}
	return nil
}
