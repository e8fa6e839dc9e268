package gateway

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/fronts/gateway/testpb"
)

// withTransactions forbids the key "eve" and the kind "secret", and returns the steps that it was asked about.
func (c *cart) withTransactions() *[]string {
	var asked []string
	c.kinds["room"] = Kind{Name: "room", Sort: Ordinary, Exposed: c.kinds["cart"].Exposed}
	c.transactions = &Transactions{
		Allow: func(_ *http.Request, kind, key, message string) bool {
			asked = append(asked, kind+" "+key+" "+message)
			return key != "eve" && kind != "secret"
		},
		Run: func(_ context.Context, id string, steps []Step) (answers []proto.Message, err error) {
			for _, s := range steps {
				c.requests = append(c.requests, received{s.Key, id, s.Message})
				var answer proto.Message
				answer, err = c.answer()
				answers = append(answers, answer)
			}
			return answers, err
		},
	}
	return &asked
}

const transactionsPath = "/v1/transactions"

func stepTo(kind, key, message, body string) string {
	return fmt.Sprintf(`{"kind":"%s","key":"%s","message":"%s","body":%s}`, kind, key, message, body)
}

func transactionOf(steps ...string) string { return `{"steps":[` + strings.Join(steps, ",") + `]}` }

func TestTransactionsNeedTheAppsConsent(t *testing.T) {
	c := newCart()
	body := transactionOf(stepTo("cart", `a\/b`, "Add", `{"sku":"tea"}`), stepTo("cart", "k", "rivven.gatewaytest.Add", "{}"))
	expectFailure(t, c.do(newRequest("POST", transactionsPath, body)), 404, codeNotFound, "HandlerWithTransactions")
	if document := c.do(newRequest("GET", kindsPath+documentName, "")).Body.String(); strings.Contains(document, transactionsPath) {
		t.Error("the document offers transactions")
	}

	asked := c.withTransactions()
	w := c.do(newRequest("POST", transactionsPath, body, "Idempotency-Key", "t-1"))
	var answer struct{ Results []json.RawMessage }
	if err := json.Unmarshal(w.Body.Bytes(), &answer); err != nil || w.Code != 200 || len(answer.Results) != 2 {
		t.Fatalf("got %d %s", w.Code, w.Body)
	}
	if want := []string{"cart a/b Add", "cart k Add"}; !slices.Equal(*asked, want) {
		t.Errorf("the app was asked about %q, want %q", *asked, want)
	}
	if got := c.requests[0]; got.key != "a/b" || got.id != "t-1" || !proto.Equal(got.message, &testpb.Add{Sku: "tea"}) {
		t.Errorf("the first step is %+v", got)
	}

	c.answer = func() (proto.Message, error) {
		return nil, &partition.Error{Code: partition.CodeRefused, Reason: "overdraft", Message: "no"}
	}
	if f := expectFailure(t, c.do(newRequest("POST", transactionsPath, body)), 409, codeRefused, "no"); f.Reason != "overdraft" {
		t.Errorf("the reason is %q", f.Reason)
	}
	c.answer = func() (proto.Message, error) { return &testpb.Add{}, nil }
	expectFailure(t, c.do(newRequest("POST", transactionsPath, body)), 500, codeInternal, "step 1: the request was handled")
	c.expectReleased(t)
}

func TestBadTransactionsAreNotSent(t *testing.T) {
	c := newCart()
	c.withTransactions()
	good := stepTo("cart", "k", "Add", "{}")
	large := stepTo("cart", "k", "Everything", `{"children":[`+strings.Repeat("{},", 40_000)+`{}]}`)
	for _, test := range []struct {
		body string
		want code
		text string
	}{
		{transactionOf(good, stepTo("cart", "eve", "Add", "{}")), codeForbidden, "step 2"},
		{transactionOf(good, stepTo("cart", `\u0065ve`, "Add", "{}")), codeForbidden, "step 2"},
		{transactionOf(stepTo("cart", "eve", "Other", "{}")), codeForbidden, "may not"},
		{transactionOf(stepTo("secret", "k", "Add", "{}")), codeForbidden, "may not"},
		{transactionOf(stepTo("hidden", "k", "Add", "{}")), codeNotFound, `no kind "hidden"`},
		{transactionOf(stepTo("cart", "k", "Added", "{}")), codeNotFound, "exposes no message"},
		{transactionOf(stepTo("room", "k", "Add", "{}")), codeInvalid, "not durable"},
		{transactionOf(good, stepTo("cart", "l", "Add", `{"other":1}`)), codeInvalid, "step 2: the body is no JSON of"},
		{transactionOf(stepTo("cart", "", "Add", "{}")), codeInvalid, `"key" must be`},
		{transactionOf(stepTo("cart", `\ud800`, "Add", "{}")), codeInvalid, `"key" must be`},
		{transactionOf(stepTo("cart", strings.Repeat("k", 1025), "Add", "{}")), codeInvalid, "1025 bytes"},
		{transactionOf(stepTo("cart", "k", "Add", `{},"key":"eve"`)), codeInvalid, `"key" is unknown or repeated`},
		{transactionOf(stepTo("cart", "k", "Add", `{},"Key":"eve"`)), codeInvalid, `"Key" is unknown`},
		{transactionOf(`{"kind":"cart","key":"k","message":"Add"}`), codeInvalid, `"body" is missing`},
		{transactionOf("null"), codeInvalid, `"kind" is missing`},
		{transactionOf(), codeInvalid, "1 to 16"},
		{"[" + good + "]", codeInvalid, `"steps" is missing`},
		{transactionOf(good) + "{}", codeInvalid, "no JSON"},
		{transactionOf(slices.Repeat([]string{good}, 17)...), codeTooLarge, "more than 16"},
		{transactionOf(slices.Repeat([]string{large}, 16)...), codeTooLarge, "decoding the body"},
	} {
		expectFailure(t, c.do(newRequest("POST", transactionsPath, test.body)), statuses[test.want], test.want, test.text)
	}
	expectFailure(t, c.do(newRequest("POST", transactionsPath, transactionOf(good), "Sec-Fetch-Site", "cross-site")), 403, codeForbidden, "")
	expectFailure(t, c.do(newRequest("GET", transactionsPath, "")), 405, codeMethod, "POST")
	if len(c.requests) > 0 {
		t.Errorf("%d steps were sent", len(c.requests))
	}
	c.expectReleased(t)
}

// FuzzParseSteps checks that a proxy or a middleware which reads the body with package json sees the same steps.
func FuzzParseSteps(f *testing.F) {
	f.Add([]byte(transactionOf(stepTo("cart", `\u0065ve`, "Add", `{"a":[1,"]"]}`), stepTo("a", "b", "c", " null "))))
	f.Add([]byte(transactionOf(stepTo("cart", "k", "Add", `1,"KEY":"eve"`))))
	f.Fuzz(func(t *testing.T, body []byte) {
		steps, failed := parseSteps(body)
		if failed != nil {
			return
		}
		var want struct {
			Steps []struct {
				Kind, Key, Message string
				Body               json.RawMessage
			}
		}
		if err := json.Unmarshal(body, &want); err != nil || len(want.Steps) != len(steps) {
			t.Fatalf("got %d steps, want %d: %v", len(steps), len(want.Steps), err)
		}
		for i, s := range steps {
			if w := want.Steps[i]; s.kind != w.Kind || s.key != w.Key || s.name != w.Message || string(s.body) != string(w.Body) {
				t.Errorf("got %q, want %q", s, w)
			}
		}
	})
}
