package client_test

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/node/client"
)

func replying(w http.ResponseWriter, _ *http.Request) { answer(w, 200, `{"n":1}`) }

func TestCallIsRepeatedOnlyWhereThatIsSafe(t *testing.T) {
	for name, c := range map[string]struct {
		first, second http.HandlerFunc
		id            string
		asked         int32 // the second node
		want          error
	}{
		"busy":                          {failing(client.CodeBusy), replying, "", 1, nil},
		"the node lacks the kind":       {failing(client.CodeNotFound), replying, "", 1, nil},
		"all lack it":                   {failing(client.CodeNotFound), failing(client.CodeNotFound), "", 1, client.CodeNotFound},
		"the one that has it is busy":   {failing(client.CodeBusy), failing(client.CodeNotFound), "", 1, client.CodeBusy},
		"unknown":                       {failing(client.CodeUnknownOutcome), replying, "", 0, client.CodeUnknownOutcome},
		"cut":                           {cut, replying, "", 0, client.CodeUnknownOutcome},
		"unknown with an id":            {failing(client.CodeUnknownOutcome), replying, "id", 1, nil},
		"cut with an id":                {cutInBody, replying, "id", 1, nil},
		"it stays unknown":              {cut, failing(client.CodeUnauthorized), "id", 1, client.CodeUnknownOutcome},
		"refused after a lost attempt":  {cut, failing(client.CodeRefused), "id", 1, client.CodeUnknownOutcome},
		"a panic after a lost attempt":  {cut, failing(client.CodePanicked), "id", 1, client.CodeUnknownOutcome},
		"the key settles it":            {cut, failing(client.CodeRejected), "id", 1, client.CodeRejected},
		"refused":                       {failing(client.CodeRefused), replying, "id", 0, client.CodeRefused},
		"an id that can't be a header":  {replying, replying, "a\nb", 0, client.CodeInvalid},
		"an id that is a byte too long": {replying, replying, strings.Repeat("x", 65), 0, client.CodeInvalid},
	} {
		first, second := serve(t, c.first), serve(t, c.second)
		reply, err := connect(t, first.URL, second.URL).Call(t.Context(), client.Call{Kind: "cart", Key: "k", Message: "Add", RequestID: c.id})
		if !errors.Is(err, c.want) || second.asked.Load() != c.asked || err == nil && string(reply) != `{"n":1}` {
			t.Errorf("%s: %s, %v; the second node was asked %d times", name, reply, err, second.asked.Load())
		}
	}
}

func TestCallGoesOnWaitingUnderItsID(t *testing.T) {
	var count atomic.Int32
	n := serve(t, func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		got := fmt.Sprintf("%s %s %s %s", r.URL.EscapedPath(), body, r.Header.Get("Idempotency-Key"), r.Header.Get("Prefer"))
		if got != `/v1/kinds/cart/keys/a%2Fb/Add {"sku":"x"} " id" wait=30` {
			t.Error(got)
		}
		[]http.HandlerFunc{failing(client.CodeUnknownOutcome), failing(client.CodeShuttingDown), replying}[count.Add(1)-1](w, r)
	})
	call := client.Call{Kind: "cart", Key: "a/b", Message: "Add", Body: json.RawMessage(`{"sku":"x"}`), RequestID: " id", Wait: time.Hour}
	if reply, err := connect(t, n.URL).Call(t.Context(), call); err != nil || string(reply) != `{"n":1}` {
		t.Errorf("%s, %v", reply, err)
	}
	call.Wait = time.Millisecond
	if _, err := connect(t, serve(t, failing(client.CodeUnknownOutcome)).URL).Call(t.Context(), call); !errors.Is(err, client.CodeUnknownOutcome) {
		t.Errorf("after its time: %v", err)
	}
}

func TestKindEventsContinueOnTheNextNode(t *testing.T) {
	event := func(id, text string) string {
		return fmt.Sprintf("id: %s\ndata: {\"key\":\"k\",\"sequence\":\"7\",\"type\":\"a.B\",\"message\":%q}\n\n", id, text)
	}
	end := func(code client.Code) string {
		return fmt.Sprintf("event: end\ndata: {\"code\":%q,\"message\":\"no\"}\n\n", code)
	}
	for _, last := range []client.Code{client.CodeCursorLost, client.CodeInternal} {
		var askedFirst, askedThird, got []string
		first := serve(t, streamOf(&askedFirst, "id: c1\n\n"+event("c2", "a")+"id: c3\n\n"+end(client.CodeUnavailable)))
		third := serve(t, streamOf(&askedThird, event("c4", strings.Repeat("b", 2<<20))+end(last)))
		options := client.KindEventOptions{Key: "k", After: client.CursorNow, Advanced: func(cursor string) { got = append(got, cursor) }}
		for e, err := range connect(t, first.URL, serve(t, failing(client.CodeNotFound)).URL, third.URL).KindEvents(t.Context(), "cart", options) {
			got = append(got, fmt.Sprintf("%s:%d:%d:%v", e.Cursor, e.Sequence, len(e.Message), errors.Is(err, last)))
		}
		if all := fmt.Sprint(got, askedFirst, askedThird); all != "[c1 c2:7:3:false c3 c4:7:2097154:false :0:0:true] [now] [c3]" {
			t.Errorf("%s: %s", last, all)
		}
	}
}

// Package http repeats a request with an Idempotency-Key by itself when a reused connection breaks.
func TestAnAttemptThatTheTransportRepeatsStaysUnknown(t *testing.T) {
	c := connect(t, serve(t, inTurn(replying, cut, failing(client.CodeBusy))).URL)
	for _, want := range []error{nil, client.CodeUnknownOutcome} {
		if _, err := c.Call(t.Context(), client.Call{Kind: "cart", Key: "k", Message: "Add", RequestID: "id"}); !errors.Is(err, want) {
			t.Errorf("got %#v, want %v", err, want)
		}
	}
}

// inTurn gives each request to the next handler, and all further requests to the last one.
func inTurn(handlers ...http.HandlerFunc) http.HandlerFunc {
	var count atomic.Int32
	return func(w http.ResponseWriter, r *http.Request) { handlers[min(int(count.Add(1)), len(handlers))-1](w, r) }
}
