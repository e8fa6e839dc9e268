package admin

import (
	"net/http"
	"net/url"
	"strconv"
	"time"
	"unicode/utf8"

	"github.com/hupe1980/rivven-cluster/node/internal/coordapi"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
)

// page contains the parameters of a list request.
type page struct {
	prefix, after string
	limit         uint32
	stale         bool
}

func pageOf(r *http.Request) (page, error) {
	parameters := r.URL.Query()
	p := page{prefix: parameters.Get("prefix"), after: parameters.Get("after")}
	for _, f := range []struct{ name, text string }{{"prefix", p.prefix}, {"after", p.after}} {
		if len(f.text) > metadata.MaxConfigKey || !utf8.ValidString(f.text) {
			return page{}, invalid("parameter %s has %d bytes or is not UTF-8, allowed are %d bytes of UTF-8", f.name, len(f.text), metadata.MaxConfigKey)
		}
	}
	if text := parameters.Get("limit"); text != "" {
		n, err := strconv.ParseUint(text, 10, 32)
		if err != nil {
			return page{}, invalid("parameter limit is %.50q, want a number", text)
		}
		p.limit = uint32(n)
	}
	var err error
	p.stale, err = flag(r, "stale")
	return p, err
}

// flag returns the value of a boolean parameter. A parameter without a value is true.
func flag(r *http.Request, name string) (bool, error) {
	if !r.URL.Query().Has(name) {
		return false, nil
	}
	switch value := r.URL.Query().Get(name); value {
	case "", "true", "1":
		return true, nil
	case "false", "0":
		return false, nil
	default:
		return false, invalid("parameter %s is %.50q, want true or false", name, value)
	}
}

// numbers reads parameters that are numbers, and keeps the first error.
type numbers struct {
	query url.Values
	err   error
}

func (q *numbers) required(name string) uint64 {
	n, err := strconv.ParseUint(q.query.Get(name), 10, 64)
	if err != nil && q.err == nil {
		q.err = invalid("parameter %s is %.50q, want a number", name, q.query.Get(name))
	}
	return n
}

// optional returns 0 for a parameter that is missing or empty.
func (q *numbers) optional(name string) uint64 {
	if q.query.Get(name) == "" {
		return 0
	}
	return q.required(name)
}

// wait returns how long a request may wait for a change.
func (q *numbers) wait() time.Duration {
	ms := q.optional("wait_ms")
	if most := uint64(coordapi.MaxWait.Milliseconds()); ms > most && q.err == nil {
		q.err = invalid("parameter wait_ms is %d, at most %d are allowed", ms, most)
	}
	return time.Duration(ms) * time.Millisecond
}
