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

// input is what a route reads from a request beside its path.
type input struct {
	query       []string
	body        bool
	conditional bool // it honours If-Match and If-None-Match
}

var pageParameters = []string{"prefix", "after", "limit", "stale"}

// inputs has the routes that read anything. A test compares it with openapi.yaml.
var inputs = map[string]input{
	"PUT /v1/blocked/{node}":         {query: []string{"reason"}},
	"PUT /v1/certificate":            {body: true},
	"PUT /v1/join/{id}":              {body: true},
	"GET /v1/ring/owner":             {query: []string{"key"}},
	"GET /v1/topics":                 {query: pageParameters},
	"POST /v1/topics":                {body: true},
	"GET /v1/topics/{name}":          {query: []string{"stale"}},
	"GET /v1/plan":                   {query: []string{"drain"}},
	"GET /v1/explain/{name}":         {query: []string{"topic"}},
	"GET /v1/kinds":                  {query: pageParameters},
	"GET /v1/kinds/{name}":           {query: []string{"stale"}},
	"PATCH /v1/kinds/{name}":         {body: true},
	"POST /v1/splits/{name}":         {body: true},
	"POST /v1/repair/plan":           {query: []string{"lost", "empty", "other_cluster", "group", "node"}, body: true},
	"POST /v1/repair":                {query: []string{"lost", "empty", "other_cluster", "group", "node", "confirm_stopped"}, body: true},
	"DELETE /v1/repair/set-aside":    {query: []string{"lost"}},
	"GET /v1/config":                 {query: pageParameters},
	"GET /v1/config/{key...}":        {query: []string{"stale"}},
	"PUT /v1/config/{key...}":        {query: []string{"revision"}, body: true, conditional: true},
	"DELETE /v1/config/{key...}":     {query: []string{"revision"}, conditional: true},
	"GET /v1/read":                   {query: []string{"keys"}},
	"GET /v1/events":                 {query: []string{"after", "tail", "follow"}},
	"GET /v1/watch":                  {query: []string{"key", "prefix", "after", "follow"}},
	"GET /v1/backup":                 {query: []string{"partial", "progress"}},
	"POST /v1/raft/{group}/transfer": {query: []string{"to"}},
	"POST /v1/raft/{group}/members":  {query: []string{"change", "node", "replica"}},
	"PUT /v1/log/level":              {body: true},

	"PATCH /v1/limits/{name}/override": {body: true},

	"POST /v1/txn":               {body: true},
	"GET /v1/changes":            {query: []string{"prefix", "after", "until", "wait_ms"}},
	"GET /v1/leases":             {query: []string{"after", "limit"}},
	"POST /v1/leases":            {body: true},
	"POST /v1/keepalive":         {body: true},
	"GET /v1/locks":              {query: []string{"prefix", "after", "limit"}},
	"GET /v1/locks/{name...}":    {query: []string{"token", "wait_ms"}},
	"POST /v1/locks/{name...}":   {query: []string{"wait_ms"}, body: true},
	"DELETE /v1/locks/{name...}": {query: []string{"lease", "number"}},
	"POST /v1/fencing/raise":     {body: true},

	"GET " + kindEventsPath:                      {query: []string{"after"}},
	"GET " + keyEventsPath:                       {query: []string{"after"}},
	"POST /v1/kinds/{name}/keys/{key}/{message}": {body: true},
	"POST " + transactionsPath:                   {body: true},

	"GET /v1/kinds/{name}/keys":               {query: []string{"prefix", "after", "limit"}},
	"GET /v1/kinds/{name}/keys/{key}/history": {query: []string{"before", "limit"}},
	"GET /v1/kinds/{name}/pauses":             {query: []string{"after", "limit"}},
	"POST /v1/kinds/{name}/pause":             {query: []string{"key", "all"}},
	"POST /v1/kinds/{name}/resume":            {query: []string{"key", "all"}},
	"POST /v1/kinds/{name}/purge":             {query: []string{"key", "all", "keep_reminders", "after"}},

	"GET /v1/kinds/{name}/pending":        {query: []string{"key", "place", "type", "stuck", "after", "limit"}},
	"POST /v1/kinds/{name}/pending/retry": {query: []string{"id", "key", "place", "type", "all", "after"}},
	"POST /v1/kinds/{name}/pending/drop":  {query: []string{"id", "key", "place", "type", "all", "after"}},
	"GET /v1/kinds/{name}/export":         {query: []string{"prefix", "after"}},
	"POST /v1/kinds/{name}/import":        {query: []string{"existing", "check", "first_line"}, body: true},

	"GET /v1/kinds/{name}/keys/{key}/items/{collection}": {query: []string{"after", "limit"}},
	"GET /v1/kinds/{name}/keys/{key}/published":          {query: []string{"before", "limit"}},

	"GET /v1/kinds/{name}/indexes/{index}/entries": {query: slices.Concat(tupleParameters, []string{"starts_with", "descending", "after", "limit"})},
	"GET /v1/kinds/{name}/indexes/{index}/count":   {query: slices.Concat(tupleParameters, []string{"starts_with"})},
	"GET /v1/kinds/{name}/indexes/{index}/verify":  {query: []string{"after"}},

	"GET /v1/kinds/{name}/uniques/{index}/owner":      {query: []string{"value"}},
	"GET /v1/kinds/{name}/uniques/{index}/duplicates": {query: []string{"after", "limit"}},
	"GET /v1/kinds/{name}/uniques/{index}/verify":     {query: []string{"after"}},
	"POST /v1/kinds/{name}/uniques/{index}/rebuild":   {query: []string{"after"}},

	"GET /v1/kinds/{name}/locks":         {query: []string{"in_doubt", "after", "limit"}},
	"POST /v1/kinds/{name}/locks/commit": {query: []string{"key", "transaction"}},
	"POST /v1/kinds/{name}/locks/abort":  {query: []string{"key", "transaction"}},
}

var (
	// tupleParameters are given once for each value of a tuple.
	tupleParameters = []string{"equal", "at_least", "above", "at_most", "below"}
	listParameters  = slices.Concat([]string{"drain", "lost", "keys"}, tupleParameters)
	// valueParameters would change something else than intended if empty counted as absent.
	valueParameters = []string{"revision", "to", "replica", "number"}
)

// only refuses requests with input that next would ignore.
func (in input) only(next handler) handler {
	return func(w http.ResponseWriter, r *http.Request) error {
		if err := cmp.Or(in.checkQuery(r), in.checkConditions(r), in.checkBody(r)); err != nil {
			return err
		}
		return next(w, r)
	}
}

func (in input) parameters() string { return cmp.Or(strings.Join(in.query, ", "), "none") }

func (in input) checkQuery(r *http.Request) error {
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

func (in input) checkConditions(r *http.Request) error {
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
func (in input) checkBody(r *http.Request) error {
	if in.body || r.ContentLength == 0 {
		return nil
	}
	const most = 16
	b, err := io.ReadAll(io.LimitReader(r.Body, most))
	if err != nil || len(b) == most || !slices.Contains([]string{"", "{}", "null"}, strings.TrimSpace(string(strictjson.TrimBOM(b)))) {
		return invalid("this request takes no body; its parameters in the query: %s", in.parameters())
	}
	return nil
}
