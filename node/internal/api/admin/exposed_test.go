package admin_test

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"go.uber.org/zap"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/internal/fortests/await"
	"github.com/hupe1980/rivven-cluster/internal/web/incoming"
	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/node/internal/access"
	"github.com/hupe1980/rivven-cluster/node/internal/api/admin"
	"github.com/hupe1980/rivven-cluster/ringactor"
)

const cartCall = "/v1/kinds/cart/keys/k/StringValue"

// newKindWorld returns a world with the kinds cart and order, whose router answers with a function.
func newKindWorld(t *testing.T, answer func() proto.Message, change ...func(*admin.Config)) *world {
	t.Helper()
	w := newWorld(t, append(change, func(c *admin.Config) {
		for _, name := range []string{"cart", "order"} {
			c.Kinds = append(c.Kinds, ringactor.Durable[*wrapperspb.Int64Value](name, nil, ringactor.Expose[*wrapperspb.StringValue, *wrapperspb.BoolValue]()))
		}
	})...)
	router := actor.PropsFromFunc(func(ctx actor.Context) {
		if ctx.Sender() != nil {
			ctx.Respond(answer())
		}
	})
	if _, err := w.system.Root.SpawnNamed(router, actors.NameRouter); err != nil {
		t.Fatal(err)
	}
	return w
}

func agree() proto.Message { return wrapperspb.Bool(true) }

// exchangeWithKinds provokes the documented answers of the routes for exposed messages and events.
func exchangeWithKinds(t *testing.T, judge func(operation, base string, r request, want int, code client.Code)) {
	t.Helper()
	var failure atomic.Pointer[partition.Failed]
	w := newKindWorld(t, func() proto.Message {
		if f := failure.Load(); f != nil {
			return f
		}
		return agree()
	})
	judge("GET /v1/kinds/openapi.json", w.url, request{method: "GET", path: "/v1/kinds/openapi.json"}, 200, "")
	judge("GET /v1/kinds/{name}/openapi.json", w.url, request{method: "GET", path: "/v1/kinds/cart/openapi.json"}, 200, "")
	judge("GET /v1/kinds/{name}/openapi.json", w.url, request{method: "GET", path: "/v1/kinds/nil/openapi.json"}, 404, client.CodeNotFound)
	post := func(r request, want int, code client.Code) {
		t.Helper()
		r.method = "POST"
		judge("POST /v1/kinds/{name}/keys/{key}/{message}", w.url, r, want, code)
	}
	call := request{path: cartCall, body: `"x"`}
	post(call, 200, "")
	exchangeRelayed(w.url, judge)
	post(request{path: cartCall}, 415, client.CodeMediaType)
	post(request{path: cartCall + "s", body: `"x"`}, 404, client.CodeNotFound)
	for sent, want := range map[partition.Code]client.Code{
		partition.CodeRefused: client.CodeRefused, partition.CodeTooLarge: client.CodeTooLarge, partition.CodePanicked: client.CodePanicked,
		partition.CodeNoLeader: client.CodeNotLeader, partition.CodeBusy: client.CodeBusy, partition.CodeUnavailable: client.CodeUnavailable,
		partition.CodeUnknownOutcome: client.CodeUnknownOutcome,
	} {
		failure.Store(&partition.Failed{Code: sent, Message: "no", Reason: "why"})
		post(call, want.HTTPStatus(), want)
		judge(postRelayed+"calls", w.url, relayedCall, want.HTTPStatus(), want)
		judge(postTransaction, w.url, transactionTo("cart", "order"), want.HTTPStatus(), want)
	}
	failure.Store(&partition.Failed{Code: partition.CodeRejected, Message: "no", Reason: "results_lost"})
	judge(postTransaction, w.url, transactionTo("cart"), 424, client.CodeRejected)
	judge(postRelayed+"calls", w.url, relayedCall, 424, client.CodeRejected)
	judge(postTransaction, w.url, transactionTo("cart", "cart"), 400, client.CodeInvalid)
	judge(postTransaction, w.url, transactionTo("nil"), 404, client.CodeNotFound)
	judge(postTransaction, w.url, request{method: "POST", path: "/v1/transactions"}, 415, client.CodeMediaType)
	for operation, path := range map[string]string{
		"GET /v1/kinds/{name}/events":            "/v1/kinds/nil/events",
		"GET /v1/kinds/{name}/keys/{key}/events": "/v1/kinds/nil/keys/k/events",
	} {
		judge(operation, w.url, request{method: "GET", path: path}, 404, client.CodeNotFound)
	}
}

const postRelayed = "POST /v1/kinds/{name}/relay/"

func relayed(kind, route, field string) request {
	return request{method: "POST", path: "/v1/kinds/" + kind + "/relay/" + route, body: `{"wait_ms":10000,` + field + `}`}
}

const relayedStep = `{"kind":"cart","key":"k","type":"google.protobuf.StringValue","value":"CgF4"}`

var relayedCall = relayed("cart", "calls", `"call":{"steps":[`+relayedStep+`]}`)

func exchangeRelayed(base string, judge func(operation, base string, r request, want int, code client.Code)) {
	judge(postRelayed+"calls", base, relayedCall, 200, "")
	for _, route := range []string{"calls", "states", "events"} {
		judge(postRelayed+route, base, relayed("nil", route, `"scan":{}`), 404, client.CodeNotFound)
		judge(postRelayed+route, base, request{method: "POST", path: "/v1/kinds/cart/relay/" + route}, 415, client.CodeMediaType)
	}
	for _, wrong := range []struct{ route, field string }{
		{"calls", `"scan":{}`}, // each route has its own permission
		{"events", `"scan":{}`},
		{"states", `"call":{"steps":[` + relayedStep + `]}`},
		{"states", `"query":{"encoded":"/w=="}`},
		{"states", `"later":{}`},
		{"calls", `"call":{"steps":null}`},
		{"calls", `"call":{"steps":7}`},
		{"calls", `"call":{"steps":[` + strings.Replace(relayedStep, "CgF4", "/w==", 1) + `]}`},
		{"calls", `"call":{"transaction":true,"steps":[` + strings.Repeat("{},", 16) + `{}]}`},
	} {
		judge(postRelayed+wrong.route, base, relayed("cart", wrong.route, wrong.field), 400, client.CodeInvalid)
	}
}

// exchangeWhileServicesWait fills the four slots for waiting calls. Other calls and operators still get in.
func exchangeWhileServicesWait(t *testing.T, judge func(operation, base string, r request, want int, code client.Code)) {
	release, statuses := make(chan struct{}), make(chan int, 5)
	w := newKindWorld(t, func() proto.Message { <-release; return agree() }, func(c *admin.Config) { c.MaxRequests = 1 })
	waiting := relayedCall
	waiting.path += "?waits=true"
	for range cap(statuses) {
		go func() {
			res, _ := waiting.do(t, w.url)
			statuses <- res.StatusCode
		}()
	}
	got := []int{await.Value(t, statuses)}
	judge(postRelayed+"events", w.url, relayed("cart", "events?waits=true", `"watch":{}`), 503, client.CodeBusy)
	judge(postRelayed+"calls", w.url, relayed("nil", "calls", `"call":{}`), 404, client.CodeNotFound)
	judge("GET /v1/whoami", w.url, request{method: "GET", path: "/v1/whoami"}, 200, "")
	close(release)
	for len(got) < cap(statuses) {
		got = append(got, await.Value(t, statuses))
	}
	if !slices.Equal(got, []int{503, 200, 200, 200, 200}) {
		t.Errorf("the waiting calls got %v", got)
	}
}

const postTransaction = "POST /v1/transactions"

func transactionTo(kinds ...string) request {
	var steps []string
	for _, kind := range kinds {
		steps = append(steps, fmt.Sprintf(`{"kind":%q,"key":"k","message":"StringValue","body":"x"}`, kind))
	}
	return request{method: "POST", path: "/v1/transactions", body: `{"steps":[` + strings.Join(steps, ",") + `]}`}
}

func TestATransactionNeedsThePermissionForEachStep(t *testing.T) {
	var sent atomic.Int64
	w := newKindWorld(t, func() proto.Message { sent.Add(1); return agree() }, withTokens(t, kindTokens))
	for kinds, tokens := range map[string]string{"cart": "AS", "order": "A", "cart order": "A"} {
		for _, token := range strings.Split("AGSFU", "") {
			r, before := transactionTo(strings.Fields(kinds)...), sent.Load()
			r.header = bearer(token)
			res, body := r.do(t, w.url)
			if allowed := strings.Contains(tokens, token); allowed != (res.StatusCode != http.StatusForbidden) || allowed != (sent.Load() > before) {
				t.Errorf("%s with token %s: %d %s", kinds, token, res.StatusCode, body)
			}
		}
	}
}

const kindTokens = "admin alice A\nread-only grafana G\ncaller:cart shop S\nread-only:cart feed F\nread-only+states support U\n"

func bearer(token string) map[string]string {
	return map[string]string{"Authorization": "Bearer " + token}
}

func TestTokensReachOnlyTheirKinds(t *testing.T) {
	var calls atomic.Int64
	w := newKindWorld(t, func() proto.Message { calls.Add(1); return agree() }, withTokens(t, kindTokens))
	allowed := func(token, method, path string) bool {
		t.Helper()
		r := request{method: method, path: path, header: bearer(token)}
		if method == "POST" {
			r.body = `"x"`
		}
		res, _ := r.do(t, w.url)
		return res.StatusCode != http.StatusForbidden
	}
	for _, c := range []struct{ method, path, tokens string }{
		{"POST", cartCall, "AS"},
		{"POST", "/v1/kinds/%63art/keys/%2F/StringValue", "AS"},
		{"POST", "/v1/kinds/order/keys/k/StringValue", "A"},
		{"POST", "/v1/kinds/order/keys/..%2F..%2Fcart%2Fkeys%2Fk/StringValue", "A"},
		{"POST", "/v1/kinds/cart/../order/keys/k/StringValue", "A"},
		{"HEAD", "/v1/kinds/cart/events", "ASFU"},
		{"HEAD", "/v1/kinds/cart/keys/k/events", "ASFU"},
		{"HEAD", "/v1/%6Binds/order/events", "AU"},
		{"HEAD", "/v1/kinds/order/keys/k/events", "AU"},
		{"GET", "/v1/kinds/openapi.json", "AGSFU"},
		{"GET", "/v1/kinds/cart", "AGU"},
	} {
		for _, token := range strings.Split("AGSFU", "") {
			if got := allowed(token, c.method, c.path); got != strings.Contains(c.tokens, token) {
				t.Errorf("%s %s is allowed for token %s: %t", c.method, c.path, token, got)
			}
		}
	}
	unescaped := request{method: "POST", path: "/v1/kinds/cart/keys/a/b/StringValue", body: `"x"`}
	for _, token := range []string{"A", "S"} {
		unescaped.header = bearer(token)
		if _, body := unescaped.do(t, w.url); !strings.Contains(body, "%2F") {
			t.Errorf("a slash in a key, with token %s: %s", token, body)
		}
	}
	if calls.Load() != 6 {
		t.Errorf("%d calls reached the router, want the 6 that are allowed and well-formed", calls.Load())
	}
	for _, route := range append(w.server.Routes(), "GET /debug/pprof/") {
		method, path, _ := strings.Cut(route, " ")
		path = strings.Replace(path, "{name}", "order", 1)
		if route != "POST /v1/join/{id}" && path != "/v1/kinds/openapi.json" && (allowed("S", method, path) && route != postTransaction || allowed("F", method, path)) {
			t.Errorf("a token for the kind cart may %s %s", method, path)
		}
	}
	for token, wantOrder := range map[string]bool{"S": false, "G": true} {
		_, document := request{method: "GET", path: "/v1/kinds/openapi.json", header: bearer(token)}.do(t, w.url)
		if !strings.Contains(document, "/v1/kinds/cart/") || strings.Contains(document, "/v1/kinds/order/") != wantOrder {
			t.Errorf("the document for token %s:\n%s", token, document)
		}
	}
}

func TestCallsToKindsAreAudited(t *testing.T) {
	file := filepath.Join(t.TempDir(), "audit")
	audit, err := access.OpenAudit(file, zap.NewNop(), actors.NoMetrics)
	if err != nil {
		t.Fatal(err)
	}
	w := newKindWorld(t, agree, withTokens(t, kindTokens), func(c *admin.Config) { c.Audit = audit })
	for _, r := range []request{
		{method: "GET", path: "/v1/kinds/openapi.json"},
		{method: "POST", path: cartCall, body: `"x"`},
		{method: "POST", path: cartCall, body: `{`},
		{method: "GET", path: "/v1/kinds/cart/events?after="},
		{method: "GET", path: "/v1/kinds/order/events"},
	} {
		r.header = bearer("S")
		r.do(t, w.url)
	}
	w.http.Close() // waits for the records
	audit.Flush()
	b, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	var got []string
	for line := range strings.Lines(string(b)) {
		var r access.Record
		if err := json.Unmarshal([]byte(line), &r); err != nil {
			t.Fatal(err)
		}
		got = append(got, fmt.Sprint(r.Role, " ", r.Method, " ", r.Result))
	}
	slices.Sort(got)
	if want := []string{"caller:cart GET forbidden", "caller:cart GET invalid", "caller:cart POST invalid", "caller:cart POST ok"}; !slices.Equal(got, want) {
		t.Errorf("recorded %q, want %q", got, want)
	}
}

func TestCallsLeaveRoomForOperators(t *testing.T) {
	inside, leave, left := make(chan struct{}), make(chan struct{}), make(chan int)
	w := newKindWorld(t, func() proto.Message {
		close(inside)
		<-leave
		return agree()
	}, func(c *admin.Config) { c.MaxRequests = 3 })
	call := request{method: "POST", path: cartCall, body: `"x"`}
	go func() {
		res, _ := call.do(t, w.url)
		left <- res.StatusCode
	}()
	await.Value(t, inside)
	if res, body := call.do(t, w.url); res.StatusCode != 503 || !strings.Contains(body, "1 calls to kinds") {
		t.Errorf("a further call: %d %s", res.StatusCode, body)
	}
	if res, body := (request{method: "GET", path: "/livez"}).do(t, w.url); res.StatusCode != 200 {
		t.Errorf("an operator's request: %d %s", res.StatusCode, body)
	}
	close(leave)
	if status := await.Value(t, left); status != 200 {
		t.Errorf("the first call: %d", status)
	}
}

func FuzzPathsOfKinds(f *testing.F) {
	f.Add("a/b", "%2F|")
	f.Fuzz(func(t *testing.T, key, raw string) {
		if u, err := url.ParseRequestURI("/" + raw); err == nil && strings.Join(incoming.PathSegments(u), "/") != u.Path {
			t.Errorf("%q has the segments %q", raw, incoming.PathSegments(u))
		}
		u, err := url.ParseRequestURI("/|/" + url.PathEscape(key))
		if err != nil || !slices.Equal(incoming.PathSegments(u), []string{"", "|", key}) {
			t.Errorf("the key %q is read as %v, %v", key, u, err)
		}
	})
}

func TestCallThatWaitsOutlastsTheRequestTimeoutButNotADrain(t *testing.T) {
	t.Parallel()
	arrived, release := make(chan struct{}, 2), make(chan struct{})
	defer close(release)
	w := newKindWorld(t, func() proto.Message {
		arrived <- struct{}{}
		<-release
		return agree()
	}, func(c *admin.Config) { c.RequestTimeout = time.Nanosecond })
	c, outcome := w.client(t), make(chan error, 1)
	call := func() {
		_, err := c.Call(t.Context(), client.Call{Kind: "cart", Key: "k", Message: "StringValue", Body: json.RawMessage(`"x"`), Wait: time.Hour})
		outcome <- err
	}
	go call()
	await.Next(t, arrived)
	release <- struct{}{}
	if err, _ := await.Next(t, outcome); err != nil {
		t.Fatal(err)
	}
	go call()
	await.Next(t, arrived)
	if err := w.server.Drain(t.Context()); err != nil {
		t.Fatal(err)
	}
	if err, _ := await.Next(t, outcome); !errors.Is(err, client.CodeUnknownOutcome) {
		t.Errorf("a drain ends it with %v", err)
	}
}
