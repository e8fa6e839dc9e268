package conformance

import (
	"context"
	"encoding/json"
	"iter"
	"maps"
	"net/http"
	"net/http/httptest"
	"path"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/getkin/kin-openapi/openapi3"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/descriptorpb"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/fronts/gateway"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/fronts/gateway/testpb"
)

// newEcho serves a kind that answers each message with itself, and has one event.
func newEcho(t *testing.T) http.Handler {
	k := gateway.Kind{
		Name:    "echo",
		Request: func(_ context.Context, _, _ string, m proto.Message) (proto.Message, error) { return m, nil },
		Watch: func(context.Context, string, string) iter.Seq2[gateway.Event, error] {
			return func(yield func(gateway.Event, error) bool) {
				yield(gateway.Event{Key: "k", Sequence: 1, Time: time.Unix(1, 5), Message: &testpb.Add{}, Cursor: func() string { return "c" }}, nil)
			}
		},
	}
	for _, m := range []proto.Message{
		&testpb.Add{}, &testpb.Everything{}, &testpb.Everything_Add{}, &wrapperspb.DoubleValue{}, &descriptorpb.UninterpretedOption{},
	} {
		of := m.ProtoReflect().Type()
		k.Exposed = k.Exposed.WithMessage(of, of).WithEvent(of)
	}
	return http.StripPrefix("/api", gateway.NewWithTransactions(t, actors.NoMetrics, []gateway.Kind{k}, &gateway.Transactions{
		Allow: func(*http.Request, string, string, string) bool { return true },
		Run: func(_ context.Context, _ string, steps []gateway.Step) (answers []proto.Message, _ error) {
			for _, s := range steps {
				answers = append(answers, s.Message)
			}
			return answers, nil
		},
	}))
}

func send(h http.Handler, method, below, body string) *httptest.ResponseRecorder {
	r, w := httptest.NewRequest(method, path.Join("/api/v1/kinds", below), strings.NewReader(body)), httptest.NewRecorder()
	r.Header.Set("Content-Type", "application/json")
	h.ServeHTTP(w, r)
	return w
}

func load(t *testing.T, h http.Handler) *openapi3.T {
	t.Helper()
	document, err := openapi3.NewLoader().LoadFromData(send(h, "GET", "openapi.json", "").Body.Bytes())
	if err != nil {
		t.Fatal(err)
	}
	if err := document.Validate(t.Context()); err != nil {
		t.Fatal(err)
	}
	return document
}

func check(t *testing.T, schema *openapi3.SchemaRef, text string) error {
	t.Helper()
	var value any
	if err := json.Unmarshal([]byte(text), &value); err != nil {
		t.Fatalf("%s: %v", text, err)
	}
	return schema.Value.VisitJSON(value)
}

func TestDocumentsAreValid(t *testing.T) {
	document := load(t, newEcho(t))
	want := []string{"events", "keys/{key}/Add", "keys/{key}/DoubleValue", "keys/{key}/Everything", "keys/{key}/UninterpretedOption",
		"keys/{key}/events", "keys/{key}/rivven.gatewaytest.Everything.Add"}
	for i := range want {
		want[i] = "/v1/kinds/echo/" + want[i]
	}
	want = append(want, "/v1/transactions")
	if got := slices.Sorted(maps.Keys(document.Paths.Map())); !slices.Equal(got, want) || document.Servers[0].URL != "/api" {
		t.Errorf("the server %s has the paths %q, want %q", document.Servers[0].URL, got, want)
	}
	load(t, http.StripPrefix("/api", gateway.New(t, actors.NoMetrics, nil)))
}

func TestDocumentOfTheAdminAPIIsValid(t *testing.T) {
	document, err := openapi3.NewLoader().LoadFromFile("../../../../../../node/internal/api/admin/openapi.yaml")
	if err != nil {
		t.Fatal(err)
	}
	if err := document.Validate(t.Context(), openapi3.EnableMultiError()); err != nil {
		t.Error(err)
	}
}

const everything = `{"flag":true,"renamed":"x","data":"AP8=","small":-2147483648,"smallUnsigned":4294967295,
"large":"-9223372036854775808","largeUnsigned":"18446744073709551615","single":1.5,"doubles":[1e300,"NaN","-Infinity"],
"color":"COLOR_RED","maybe":0,"children":[{"voucher":1,"children":[{"other":{},"address":"x"}]}],"byName":{"a":{}},
"byNumber":{"-1":"COLOR_RED"},"byFlag":{"true":"x"},"card":"x","none":null,"time":"2026-01-02T03:04:05.678Z","duration":"-1.500s",
"mask":"a.bC,d","object":{"a":[1]},"list":[1,"a",{}],"value":"x","any":{"@type":"x/rivven.gatewaytest.Add","sku":"x"},"empty":{},
"wrapped":"5","wrappedFlag":false}`

func TestSchemasAgreeWithTheServer(t *testing.T) {
	h := newEcho(t)
	document := load(t, h)
	for message, bodies := range map[string]map[string]bool{
		"Everything": {
			everything: true, `{}`: true,
			`{"card":"x","voucher":1}`: false, `{"card":"x","voucher":1,"other":{}}`: false, `{"children":[{"address":"x","none":null}]}`: false,
			`{"renamed":1}`: false, `{"small":2147483648}`: false, `{"smallUnsigned":-1}`: false, `{"largeUnsigned":"-1"}`: false,
			`{"large":"x"}`: false, `{"color":"BLUE"}`: false, `{"doubles":["many"]}`: false, `{"byName":{"a":{"flag":1}}}`: false,
			`{"duration":"1h"}`: false, `{"time":1}`: false, `{"object":[]}`: false, `{"list":{}}`: false, `{"wrapped":{"value":"5"}}`: false,
		},
		"DoubleValue":         {`1.5`: true, `"Infinity"`: true, `{"value":1.5}`: false},
		"UninterpretedOption": {`{"name":[{"namePart":"a","isExtension":false}]}`: true, `{"name":[{"namePart":"a"}]}`: false},
	} {
		operation := document.Paths.Value("/v1/kinds/echo/keys/{key}/" + message).Post
		for body, valid := range bodies {
			w := send(h, "POST", "echo/keys/k/"+message, body)
			err := check(t, operation.RequestBody.Value.Content.Get("application/json").Schema, body)
			if (err == nil) != valid || (w.Code == 200) != valid {
				t.Errorf("%s is valid: %t, but the schema says %v, and the server %s", body, valid, err, w.Body)
			}
			if err := check(t, operation.Responses.Status(w.Code).Value.Content.Get("application/json").Schema, w.Body.String()); err != nil {
				t.Errorf("the answer %s: %v", w.Body, err)
			}
		}
	}

	var answer map[string]json.RawMessage
	if err := json.Unmarshal(send(h, "POST", "echo/keys/k/Everything", everything).Body.Bytes(), &answer); err != nil {
		t.Fatal(err)
	}
	answer["voucher"], answer["other"], answer["address"] = nil, nil, nil // the rest of the oneofs
	properties := document.Components.Schemas["rivven.gatewaytest.Everything"].Value.Properties
	if got, want := slices.Sorted(maps.Keys(properties)), slices.Sorted(maps.Keys(answer)); !slices.Equal(got, want) {
		t.Errorf("the schema has the fields %q, and the server %q", got, want)
	}

	_, frame, _ := strings.Cut(send(h, "GET", "echo/events", "").Body.String(), "data: ")
	frame, _, _ = strings.Cut(frame, "\n")
	stream := document.Paths.Value("/v1/kinds/echo/events").Get.Responses.Status(200).Value.Content.Get("text/event-stream")
	if err := check(t, stream.Schema, frame); err != nil {
		t.Errorf("the event %s: %v", frame, err)
	}
}

func TestSchemasOfTransactionsAgreeWithTheServer(t *testing.T) {
	h := newEcho(t)
	operation := load(t, h).Paths.Value("/v1/transactions").Post
	step := func(kind, message, body string) string {
		return `{"kind":"` + kind + `","key":"k","message":"` + message + `","body":` + body + `}`
	}
	add := step("echo", "Add", `{"sku":"tea"}`)
	for steps, valid := range map[string]bool{
		add + "," + step("echo", "Everything", everything) + "," + step("echo", "DoubleValue", "1.5"): true,
		strings.Repeat(add+",", 15) + add: true,
		strings.Repeat(add+",", 16) + add: false,
		"":                                false,
		step("echo", "DoubleValue", `{"sku":"tea"}`): false,
		step("other", "Add", "{}"):                   false,
		step("echo", "Other", "{}"):                  false,
		`{"kind":"echo","key":"k","message":"Add"}`:  false,
	} {
		body := `{"steps":[` + steps + `]}`
		w := send(h, "POST", "../transactions", body)
		err := check(t, operation.RequestBody.Value.Content.Get("application/json").Schema, body)
		if (err == nil) != valid || (w.Code == 200) != valid {
			t.Errorf("%s is valid: %t, but the schema says %v, and the server %s", body, valid, err, w.Body)
		}
		if err := check(t, operation.Responses.Status(w.Code).Value.Content.Get("application/json").Schema, w.Body.String()); err != nil {
			t.Errorf("the answer %s: %v", w.Body, err)
		}
	}
}
