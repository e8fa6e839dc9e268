package gateway

import (
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/url"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"
	"unicode/utf8"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/fronts/gateway/testpb"
)

func TestCallsArriveAsTheyWereSent(t *testing.T) {
	add := &testpb.Add{Sku: "é", UnitCount: 2}
	const body = `{"sku":"é","unitCount":2}`
	for _, c := range []struct {
		request *http.Request
		want    received
	}{
		{newRequest("POST", addPath, body, "Idempotency-Key", "o-1"), received{"k", "o-1", add}},
		{newRequest("POST", addPath, body, "Idempotency-Key", `"`+strings.Repeat("x", 64)+`"`), received{"k", strings.Repeat("x", 64), add}},
		{newRequest("POST", addPath, "\ufeff{\"sku\":\"é\",\r\n\"unit_count\":\"2\"}\r\n", "Content-Type", "Application/JSON; charset=UTF-8"), received{"k", "", add}},
		{newRequest("POST", addPath, body+strings.Repeat(" ", maxBodyBytes-len(body)), "Sec-Fetch-Site", "same-origin"), received{"k", "", add}},
		{newRequest("POST", "/v1/kinds/cart/keys/é%2F|+/rivven.gatewaytest.Add?_=1", body), received{"é/|+", "", add}},
		{newRequest("POST", "/v1/kinds/cart/keys/events/rivven.gatewaytest.Everything.Add", "{}"), received{"events", "", &testpb.Everything_Add{}}},
	} {
		kind := newCart()
		if w := kind.do(c.request); w.Code != 200 || w.Body.String() != `{"total":"0"}`+"\n" || w.Header().Get("Content-Type") != "application/json" {
			t.Fatalf("%s: %d %s", c.request.RequestURI, w.Code, w.Body)
		}
		if got := kind.requests[0]; got.key != c.want.key || got.id != c.want.id || !proto.Equal(got.message, c.want.message) {
			t.Errorf("%s: the kind got %v, want %v", c.request.RequestURI, got, c.want)
		}
		kind.expectReleased(t)
	}
}

func TestWrongRequestsHaveNoEffect(t *testing.T) {
	post := func(body string, headers ...string) *http.Request {
		return newRequest("POST", addPath, body, headers...)
	}
	at := func(method, path string) *http.Request { return newRequest(method, "/v1/kinds/"+path, "{}") }
	long := "{}" + strings.Repeat(" ", maxBodyBytes-1)
	chunked := post(long)
	chunked.ContentLength = -1
	everything := func(body string) *http.Request { return newRequest("POST", "/v1/kinds/cart/keys/k/Everything", body) }
	kind := newCart()
	for _, c := range []struct {
		request *http.Request
		status  int
		code    code
		text    string
	}{
		{post(`{"sku":`), 400, codeInvalid, "no JSON of rivven.gatewaytest.Add"},
		{post(`{"skus":"x"}`), 400, codeInvalid, `(line 1:2): unknown field "skus"`},
		{post(`{"sku":1}`), 400, codeInvalid, "field sku"},
		{post(`{"unitCount":3000000000}`), 400, codeInvalid, "3000000000"},
		{post(`{"unitCount":1,"unit_count":2}`), 400, codeInvalid, "duplicate field"},
		{post(`{} {}`), 400, codeInvalid, "unexpected token"},
		{post(`null`), 400, codeInvalid, "unexpected token null"},
		{post(""), 400, codeInvalid, "send {}"},
		{post("{\x00}\x00"), 400, codeInvalid, "UTF-8"},
		{post("{\"sku\":\"\xe9\"}"), 400, codeInvalid, "UTF-8"},
		{everything(`{"card":"x","voucher":1}`), 400, codeInvalid, "oneof"},
		{everything(strings.Repeat(`{"children":[`, 101) + strings.Repeat(`]}`, 101)), 400, codeInvalid, "recursion depth"},
		{post(long), 413, codeTooLarge, "2097153 bytes"},
		{chunked, 413, codeTooLarge, "more than 2097152 bytes"},
		{post("{}", "Content-Type", "text/plain"), 415, codeMediaType, "want application/json"},
		{post("{}", "Content-Type", ""), 415, codeMediaType, "want application/json"},
		{post("{}", "Content-Type", "application/json; charset=latin1"), 415, codeMediaType, "latin1"},
		{post("{}", "Content-Encoding", "gzip"), 415, codeMediaType, "gzip"},
		{post("{}", "If-Match", `"1"`), 400, codeInvalid, "If-Match"},
		{post("{}", "Idempotency-Key", ""), 400, codeInvalid, "0 bytes"},
		{post("{}", "Idempotency-Key", "a\nb"), 400, codeInvalid, "repeated"},
		{post("{}", "Idempotency-Key", strings.Repeat("x", 65)), 400, codeInvalid, "65 bytes"},
		{post("{}", "Sec-Fetch-Site", "cross-site"), 403, codeForbidden, "another site"},
		{post("{}", "Sec-Fetch-Site", "same-site"), 403, codeForbidden, "another site"},
		{post("{}", "Origin", "https://other.example"), 403, codeForbidden, "another site"},
		{post("{}", "Origin", "http://behind-a-proxy.example"), 403, codeForbidden, "proxy_set_header Host $http_host"},
		{at("POST", "cart/keys/k/Add?dry_run=true"), 400, codeInvalid, `"dry_run" is unknown`},
		{at("POST", "cart/keys/k/Add?a;b"), 400, codeInvalid, "malformed"},
		{at("GET", "cart/keys/k/Add"), 405, codeMethod, "only POST"},
		{at("POST", "cart/keys/k/Added"), 404, codeNotFound, `no message "Added"; its messages: Add, rivven.gatewaytest.Everything.Add, Everything`},
		{at("POST", "hidden/keys/k/Add"), 404, codeNotFound, `no kind "hidden"`},
		{at("POST", "cart/keys/a/b/Add"), 404, codeNotFound, "%2F"},
		{at("POST", "cart/keys//Add"), 400, codeInvalid, "0 bytes"},
		{at("POST", "cart/keys/%FF/Add"), 400, codeInvalid, "UTF-8"},
		{at("POST", "cart/keys/"+strings.Repeat("k", 1025)+"/Add"), 400, codeInvalid, "1025 bytes"},
		{at("POST", "cart/events"), 405, codeMethod, "only GET"},
		{at("GET", "cart/keys//events"), 400, codeInvalid, "0 bytes"},
		{at("GET", "cart/events?since=1"), 400, codeInvalid, "parameters of this request: after"},
		{at("GET", "cart/events?after="), 400, codeInvalid, "empty"},
		{at("GET", "quiet/events"), 404, codeNotFound, "no events"},
		{at("GET", "openapi.json?kind=cart"), 400, codeInvalid, "unknown"},
	} {
		expectFailure(t, kind.do(c.request), c.status, c.code, c.text)
	}
	if len(kind.requests)+len(kind.watches) > 0 {
		t.Errorf("the kind got %v and %v", kind.requests, kind.watches)
	}
	kind.expectReleased(t)
}

func TestErrorsTellTheOutcome(t *testing.T) {
	failed := func(c partition.Code) error { return &partition.Error{Code: c, Message: "secret", Reason: "overdraft"} }
	for _, c := range []struct {
		err          error
		status       int
		code         code
		text, reason string
	}{
		{failed(partition.CodeRefused), 409, codeRefused, "secret", "overdraft"},
		{failed(partition.CodeUnknownOutcome), 504, codeUnknownOutcome, "secret", ""},
		{fmt.Errorf("%w: %w", partition.ErrUnknownOutcome, partition.ErrUnavailable), 504, codeUnknownOutcome, "", ""},
		{failed(partition.CodeBusy), 503, codeBusy, "", ""},
		{failed(partition.CodeNoLeader), 503, codeNoLeader, "", ""},
		{failed(partition.CodeUnavailable), 503, codeUnavailable, "", ""},
		{failed(partition.CodeInvalid), 400, codeInvalid, "", ""},
		{failed(partition.CodeNotFound), 404, codeNotFound, "", ""},
		{failed(partition.CodeTooLarge), 413, codeTooLarge, "", ""},
		{failed(partition.CodePanicked), 500, codePanicked, "no effect", ""},
		{errors.New("odd"), 500, codeInternal, "odd", ""},
	} {
		kind := newCart()
		kind.answer = func() (proto.Message, error) { return nil, c.err }
		w := kind.do(newRequest("POST", addPath, "{}"))
		f := expectFailure(t, w, c.status, c.code, c.text)
		if f.Reason != c.reason || (w.Header().Get("Retry-After") != "") != (c.status == 503) || c.code == codePanicked && strings.Contains(f.Message, "secret") {
			t.Errorf("%s: %+v with the header %v", c.code, f, w.Header())
		}
	}
	kind := newCart()
	kind.answer = func() (proto.Message, error) { return &testpb.Everything{Time: &timestamppb.Timestamp{Nanos: -1}}, nil }
	expectFailure(t, kind.do(newRequest("POST", addPath, "{}")), 500, codeInternal, "was handled, but its answer is rivven.gatewaytest.Everything")
	expectFailure(t, kind.do(newRequest("POST", "/v1/kinds/cart/keys/k/Everything", "{}")), 500, codeInternal, "was handled, but its answer can't be written")
}

func TestHandlersOfANodeShareTheLimitsOfCalls(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		kind, leave := newCart(), make(chan struct{})
		kind.answer = func() (proto.Message, error) { <-leave; return &testpb.Added{}, nil }
		other := &cart{handler: New(kind, actors.NoMetrics, []Kind{kind.kinds["cart"]}).(*handler)}
		other.limits.calls.most = 2
		other.limits.callBytes.most = 5
		go kind.do(newRequest("POST", addPath, "{}"))
		synctest.Wait()
		expectFailure(t, other.do(newRequest("POST", addPath, "{  }")), 503, codeBusy, "too many bytes")
		go other.do(newRequest("POST", addPath, "{ }"))
		synctest.Wait()
		expectFailure(t, other.do(newRequest("POST", addPath, "{}")), 503, codeBusy, "2 calls")
		close(leave)
		synctest.Wait()
		if len(kind.requests) != 2 {
			t.Errorf("the kind got %d requests, want 2", len(kind.requests))
		}
		kind.expectReleased(t)
	})
}

func TestExposingChangesNoCopy(t *testing.T) {
	add, added, everything := typeOf(&testpb.Add{}), typeOf(&testpb.Added{}), typeOf(&testpb.Everything{})
	first := Exposed{}.WithMessage(add, add).WithMessage(added, added).WithMessage(everything, added)
	second := first.WithMessage(add, added).WithEvent(add).WithEvent(add)
	before, _ := first.message("Add")
	after, _ := second.message("Add")
	if before.answer != add || after.answer != added || len(first.events) != 0 || len(second.events) != 1 || !slices.Equal(first.messageNames(), second.messageNames()) {
		t.Errorf("first: %v, second: %v", first, second)
	}
}

func FuzzKeysArriveUnchanged(f *testing.F) {
	for _, key := range []string{"/", "a/b", "//", ".", "..", "../x", "100%", "%2F", "ключ", "a b+c?d#e", "events", "\x00\n", "\xff", ""} {
		f.Add(key)
	}
	f.Fuzz(func(t *testing.T, key string) {
		if u, err := url.ParseRequestURI("/v1/kinds/" + key); err == nil {
			_, _ = parsePath(u)
		}
		kind := newCart()
		w := kind.do(newRequest("POST", "/v1/kinds/cart/keys/"+url.PathEscape(key)+"/Add", "{}"))
		if key == "" || len(key) > 1024 || !utf8.ValidString(key) {
			expectFailure(t, w, 400, codeInvalid, "the key")
		} else if w.Code != 200 || kind.requests[0].key != key {
			t.Errorf("%q: %d %s, and the kind got %v", key, w.Code, w.Body, kind.requests)
		}
	})
}

func FuzzCallsTakeEffectOnlyIfAccepted(f *testing.F) {
	f.Add(`{"byName":{"a":{"value":[1,null]}},"time":"2026-01-01T00:00:00Z"}`, `"id"`, "application/json", "")
	f.Add("\ufeff{", `"`, "application/json;charset=x", "a=%")
	f.Fuzz(func(t *testing.T, body, id, contentType, query string) {
		kind := newCart()
		kind.answer = func() (proto.Message, error) { return &testpb.Everything{}, nil }
		r := newRequest("POST", "/v1/kinds/cart/keys/k/Everything", body, "Idempotency-Key", id, "Content-Type", contentType)
		r.URL.RawQuery = query
		w := kind.do(r)
		if w.Code >= 500 || (w.Code == 200) != (len(kind.requests) == 1) || !utf8.Valid(w.Body.Bytes()) || w.Body.Len() > 4096 {
			t.Errorf("%d %s, and the kind got %v", w.Code, w.Body, kind.requests)
		}
		kind.expectReleased(t)
	})
}

func TestRetryAfterFollowsTheWait(t *testing.T) {
	for waited, want := range map[time.Duration]string{200 * time.Millisecond: "1", 8500 * time.Millisecond: "9", time.Hour: "60"} {
		w := httptest.NewRecorder()
		failureOf(&partition.Error{Code: partition.CodeBusy, Reason: "overloaded"}).write(w, waited)
		if got := w.Header().Get("Retry-After"); got != want || expectFailure(t, w, 503, codeBusy, "").Reason != "overloaded" {
			t.Errorf("after %v: %s with Retry-After %s, want %s", waited, w.Body, got, want)
		}
	}
}
