package gateway

import (
	"cmp"
	"context"
	"iter"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"
	"unicode/utf8"

	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/internal/web/callctx"
	"github.com/hupe1980/rivven-cluster/internal/web/incoming"
	"github.com/hupe1980/rivven-cluster/internal/web/relay"
)

// Kind describes one kind to the gateway: what it exposes, and the functions that call and watch its keys. These return
// the errors of package partition.
type Kind struct {
	Name    string
	Sort    Sort
	Exposed Exposed
	// Request sends a message to a key, and returns the answer. id is the request id, or "" if there is none.
	Request func(ctx context.Context, key, id string, message proto.Message) (proto.Message, error)
	// Watch yields the events after a cursor until ctx ends or an error occurs. An empty key means
	// all keys, and an empty cursor the oldest event.
	Watch func(ctx context.Context, key, cursor string) iter.Seq2[Event, error]
	// CurrentCursor returns the cursor after the latest event.
	CurrentCursor func(ctx context.Context) (string, error)
	// Relayed serves the kind to the clients of ringactor.Via. It is nil if the handler doesn't serve such clients.
	Relayed *Relayed
}

// Sort says which requests the keys of a kind take, so that the OpenAPI document offers no others.
type Sort int

// The sorts of kinds.
const (
	Durable  Sort = iota // takes messages with or without a request id, and can be watched
	Ordinary             // takes only messages without a request id
	Other                // takes no requests
)

// Event is an event that a key has published. Without a message it only moves the cursor.
type Event struct {
	Key      string
	Sequence uint64
	Time     time.Time
	Message  proto.Message
	Cursor   func() string
	// Idle means that the watch has had no event for a while, so the client gets the cursor at once.
	Idle bool
}

const (
	documentName = "openapi.json" // can't collide with a kind, whose name never has a dot
	eventsName   = "events"
	maxKeyBytes  = 1024
)

// handler serves the exposed messages and events of a fixed set of kinds over HTTP. Safe for concurrent use.
type handler struct {
	kinds        map[string]Kind
	transactions *Transactions // nil if the handler serves no transactions
	metrics      actors.Metrics
	limits       limits
	// succeeded caches the counter of successful requests for each kind, and under "" for requests without a kind.
	// Looking a counter up takes a lock.
	succeeded map[string]func() actors.Counter

	mu      sync.Mutex
	servers map[*http.Server]context.Context // each ends when its server shuts down
}

// New returns an HTTP handler for the kinds that expose anything. node is a pointer that identifies the node: all its
// handlers share the limits on open calls, bytes and streams.
func New[Node comparable](node Node, metrics actors.Metrics, kinds []Kind) http.Handler {
	return NewWithTransactions(node, metrics, kinds, nil)
}

// NewWithTransactions is [New] for a handler that also serves transactions, unless those are nil.
func NewWithTransactions[Node comparable](node Node, metrics actors.Metrics, kinds []Kind, transactions *Transactions) http.Handler {
	h := &handler{
		transactions: transactions,
		kinds:        map[string]Kind{},
		metrics:      metrics,
		limits:       newLimits(node, metrics),
		servers:      map[*http.Server]context.Context{},
	}
	okOf := func(kind string) func() actors.Counter {
		return sync.OnceValue(func() actors.Counter { return h.requests(kind, "ok") })
	}
	h.succeeded = map[string]func() actors.Counter{"": okOf("")}
	for _, k := range kinds {
		if len(k.Exposed.messages)+len(k.Exposed.events) > 0 || k.Relayed != nil {
			h.kinds[k.Name], h.succeeded[k.Name] = k, okOf(k.Name)
		}
	}
	return h
}

func (h *handler) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("Cache-Control", "no-store")
	w.Header().Set("X-Content-Type-Options", "nosniff")
	began := time.Now()
	to, f := parsePath(r.URL)
	if f == nil {
		f = h.serve(w, callctx.Receive(r), to)
	}
	name := h.kinds[to.kind].Name // "" for an unknown kind, so that clients can't create metric labels
	if f != nil {
		f.write(w, time.Since(began))
		h.requests(name, string(f.Code)).Add(1)
		return
	}
	h.succeeded[name]().Add(1)
}

func (h *handler) requests(kind, code string) actors.Counter {
	return h.metrics.Counter("rivven_http_requests_total", "HTTP requests for exposed messages and events, by their result: ok, or the code of the error.",
		"kind", kind, "code", code)
}

// serve routes a request and writes the answer. If it returns a failure, the caller must write that instead.
func (h *handler) serve(w http.ResponseWriter, r *http.Request, to target) *failure {
	if err := incoming.CheckOrigin(r); err != nil {
		return failf(codeForbidden, "%v", err)
	}
	if to.last == documentName && to.kind == "" {
		return h.serveDocument(w, r)
	}
	if to.last == transactionsName && to.kind == "" {
		return h.serveTransaction(w, r)
	}
	if to.isRelayed {
		return h.serveRelayed(w, r, to)
	}
	k, f := h.kind(to.kind)
	if f != nil {
		return f
	}
	if to.key == "" || to.last == eventsName && r.Method != http.MethodPost {
		return h.serveEvents(w, r, k, to.key)
	}
	return h.serveCall(w, r, k, to)
}

func (h *handler) kind(name string) (Kind, *failure) {
	k, ok := h.kinds[name]
	if !ok {
		return k, failf(codeNotFound, "this server has no kind %.70q that exposes messages or events", name)
	}
	return k, nil
}

// target is a parsed URL path. It names the OpenAPI document, the route for transactions, the events of a kind or key,
// or a message to a key. last is the path's last segment.
type target struct {
	kind, key, last string
	isRelayed       bool // the request comes from ringactor.Via, and last is a relay.Route
}

func parsePath(u *url.URL) (target, *failure) {
	s := incoming.PathSegments(u)
	switch {
	case len(s) == 3 && s[0] == "" && s[1] == "v1" && s[2] == transactionsName:
		return target{last: transactionsName}, nil
	case len(s) < 4 || s[0] != "" || s[1] != "v1" || s[2] != "kinds" || s[3] == "":
	case len(s) == 4 && s[3] == documentName:
		return target{last: documentName}, nil
	case len(s) == 5 && s[4] == eventsName:
		return target{kind: s[3], last: eventsName}, nil
	case len(s) == 6 && s[4] == relay.Segment:
		return target{kind: s[3], last: s[5], isRelayed: true}, nil
	case len(s) == 7 && s[4] == "keys":
		to := target{kind: s[3], key: s[5], last: s[6]}
		return to, checkKey(to.key)
	}
	return target{}, failf(codeNotFound, "no such path: see /v1/kinds/%s for the list, and write a slash in a key as %%2F", documentName)
}

func checkKey(key string) *failure {
	if key == "" || len(key) > maxKeyBytes || !utf8.ValidString(key) {
		return failf(codeInvalid, "the key has %d bytes or is not UTF-8, want 1 to %d bytes of UTF-8", len(key), maxKeyBytes)
	}
	return nil
}

// accept returns a request's query parameters. It fails if the HTTP method or a parameter isn't among those given.
func accept(w http.ResponseWriter, r *http.Request, method string, parameters ...string) (url.Values, *failure) {
	allowed := []string{method}
	if method == http.MethodGet {
		allowed = append(allowed, http.MethodHead)
	}
	if !slices.Contains(allowed, r.Method) {
		w.Header().Set("Allow", strings.Join(allowed, ", "))
		return nil, failf(codeMethod, "this path supports only %s; write a slash in a key as %%2F", method)
	}
	if r.URL.RawQuery == "" {
		return nil, nil
	}
	query, err := url.ParseQuery(r.URL.RawQuery) // URL.Query drops what it can't parse
	if err != nil {
		return nil, failf(codeInvalid, "the query is malformed: %.100s", err)
	}
	for _, name := range slices.Sorted(maps.Keys(query)) {
		switch values := query[name]; {
		case name == "_": // browsers' libraries add it to avoid caches
		case !slices.Contains(parameters, name):
			return nil, failf(codeInvalid, "parameter %.50q is unknown; parameters of this request: %s", name, listOf(parameters))
		case len(values) > 1 || values[0] == "":
			return nil, failf(codeInvalid, "parameter %s is empty or repeated, want one value", name)
		}
	}
	return query, nil
}

// serverOf returns the server of a request, or nil.
func serverOf(r *http.Request) *http.Server {
	server, _ := r.Context().Value(http.ServerContextKey).(*http.Server)
	return server
}

func listOf(names []string) string { return cmp.Or(strings.Join(names, ", "), "none") }

func writeJSON(w http.ResponseWriter, status int, body []byte) {
	w.Header().Set("Content-Type", "application/json")
	w.Header().Set("Content-Length", strconv.Itoa(len(body)+1))
	w.WriteHeader(status)
	_, _ = w.Write(append(body, '\n')) // the client may have closed the connection
}
