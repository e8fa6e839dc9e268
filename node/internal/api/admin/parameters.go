package admin

import (
	"cmp"
	"net/http"
	"net/url"
	"strconv"
	"time"
	"unicode/utf8"

	"github.com/hupe1980/rivven-cluster/node/internal/locks/coordapi"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
)

// page contains the parameters of a list request.
type page struct {
	prefix, after string
	limit         uint32
	stale         bool
}

func pageOf(r *http.Request) (page, error) {
	q := parametersOf(r)
	p := page{prefix: q.Get("prefix"), after: q.Get("after"), limit: uint32(q.number("limit", 32)), stale: q.flag("stale")}
	for _, f := range []struct{ name, text string }{{"prefix", p.prefix}, {"after", p.after}} {
		if len(f.text) > metadata.MaxConfigKey || !utf8.ValidString(f.text) {
			return page{}, invalid("parameter %s has %d bytes or is not UTF-8, allowed are %d bytes of UTF-8", f.name, len(f.text), metadata.MaxConfigKey)
		}
	}
	return p, q.err
}

// parameters reads the query of a request, and keeps the first error. A handler reads all values, and
// checks err before it uses any of them.
type parameters struct {
	url.Values
	err error
}

func parametersOf(r *http.Request) *parameters { return &parameters{Values: r.URL.Query()} }

func (q *parameters) refuse(format string, args ...any) {
	q.err = cmp.Or(q.err, invalid(format, args...))
}

// flag returns the value of a boolean parameter. A parameter without a value is true.
func (q *parameters) flag(name string) bool {
	switch value := q.Get(name); value {
	case "", "true", "1":
		return q.Has(name)
	case "false", "0":
	default:
		q.refuse("parameter %s is %.50q, want true or false", name, value)
	}
	return false
}

// required returns a number that must be given, and must fit into so many bits.
func (q *parameters) required(name string, bits int) uint64 {
	n, err := strconv.ParseUint(q.Get(name), 10, bits)
	if err != nil {
		q.refuse("parameter %s is %.50q, want a number", name, q.Get(name))
	}
	return n
}

// number is like required, but returns 0 for a parameter that is missing or empty.
func (q *parameters) number(name string, bits int) uint64 {
	if q.Get(name) == "" {
		return 0
	}
	return q.required(name, bits)
}

// count returns a number that also fits into an int, 0 if it is absent.
func (q *parameters) count(name string) uint32 { return uint32(q.number(name, 31)) }

// wait returns how long a request may wait for a change.
func (q *parameters) wait() time.Duration {
	ms := q.number("wait_ms", 64)
	if most := uint64(coordapi.MaxWait.Milliseconds()); ms > most {
		q.refuse("parameter wait_ms is %d, at most %d are allowed", ms, most)
	}
	return time.Duration(ms) * time.Millisecond
}

// flag is for a handler that has only one parameter to check.
func flag(r *http.Request, name string) (bool, error) {
	q := parametersOf(r)
	value := q.flag(name)
	return value, q.err
}

// withNode gives a handler the node id in the path of the request.
func withNode[Out any](serve func(w http.ResponseWriter, r *http.Request, node uint64) (Out, error)) answerer[Out] {
	return func(w http.ResponseWriter, r *http.Request) (nothing Out, _ error) {
		node, err := strconv.ParseUint(r.PathValue("node"), 10, 64)
		if err != nil || node == 0 {
			return nothing, invalid("%.50q is not a node id", r.PathValue("node"))
		}
		return serve(w, r, node)
	}
}
