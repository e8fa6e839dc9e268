package workflow_test

import (
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"net/http/httptest"
	"path"
	"slices"
	"strings"
	"testing"

	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/workflow"
)

// exposedTab returns a workflow with a query, an update and a signal.
func exposedTab(options ...workflow.Option) ringactor.Kind {
	type drink struct{ Cents int }
	sum, order, leave := workflow.DefineQuery[struct{}, int]("Sum"), workflow.DefineUpdate[drink, int]("Order"), workflow.DefineSignal[bool]("Leave")
	return workflow.Define("tab", func(w *workflow.Run, _ string) (cents int, err error) {
		sum.Answer(w, func(struct{}) (int, error) { return cents, nil })
		order.Handle(w, nil, func(_ *workflow.Run, d drink) (int, error) {
			cents += d.Cents
			return cents, nil
		})
		_, err = leave.Receive(w, 0)
		return cents, err
	}, append(options, workflow.Queries(sum), workflow.Updates(order), workflow.Signals(leave))...).Kind
}

func TestQueriesAndUpdatesOverHTTP(t *testing.T) {
	kind := exposedTab(workflow.Expose(), workflow.ExposeOnly("_Start"))
	handler := ringactor.Handler(ringactor.NewHarness(t, kind), kind)
	for _, c := range []struct {
		path, body, id string
		status         int
		want           string
	}{
		{"_Start_Order", `{"Input": 7, "Value": {"Cents": 1}}`, "", 400, "Input"},
		{"_Start_Order", `{"Input": "ann", "Value": {"Pence": 1}}`, "", 400, "Pence"},
		{"Sum", `{}`, "", 404, "no run"},
		{"_Start_Order", `{"Input": "ann", "Value": {"Cents": 300}}`, "", 200, "300"},
		{"Order", `{"Cents": 50}`, "once", 200, "350"},
		{"Order?sort=update", `{"Cents": 50}`, "once", 200, "350"},
		{"Order", `{"Cents": "50"}`, "", 400, "Cents"},
		{"Order", `{"Cents": 50`, "", 400, "no JSON of Order"},
		{"Refund", `{}`, "", 404, "Refund"},
		{"Order?sort=query", `{"Cents": 50}`, "", 404, "no query"},
		{"Order?sort=read", `{"Cents": 50}`, "", 400, "want signal, query or update"},
		{"Order?sort=", `{"Cents": 50}`, "", 400, "empty"},
		{"Sum?sort=query", `{}`, "", 200, "350"},
		{"_Start_Leave", `{"Input": "bob", "Value": true}`, "", 200, "{}"},
		{"Order", `{"Cents": 50}`, "", 409, "ended"},
		{"Result", `{}`, "", 200, "350"},
	} {
		w, r := httptest.NewRecorder(), httptest.NewRequest(http.MethodPost, "/v1/kinds/tab/keys/a/"+c.path, strings.NewReader(c.body))
		r.Header.Set("Content-Type", "application/json")
		if c.id != "" {
			r.Header.Set("Idempotency-Key", c.id)
		}
		handler.ServeHTTP(w, r)
		if w.Code != c.status || !strings.Contains(w.Body.String(), c.want) {
			t.Errorf("%s %s: got %d %s, want %d with %s", c.path, c.body, w.Code, w.Body, c.status, c.want)
		}
	}
}

type apiDocument struct {
	Paths      map[string]struct{ Post map[string]any }
	Components struct{ Schemas map[string]apiSchema }
}

type apiSchema struct {
	Type       any
	Properties map[string]apiSchema
}

func documentOf(t *testing.T, kind ringactor.Kind) (d apiDocument) {
	t.Helper()
	w := httptest.NewRecorder()
	ringactor.Handler(ringactor.NewHarness(t, kind), kind).ServeHTTP(w, httptest.NewRequest(http.MethodGet, "/v1/kinds/openapi.json", nil))
	if err := json.Unmarshal(w.Body.Bytes(), &d); err != nil {
		t.Fatal(err)
	}
	return d
}

func TestTheDocumentHasWhatIsExposed(t *testing.T) {
	for want, option := range map[string]workflow.Option{
		"":                          workflow.ExposeOnly(),
		"Order Result Start":        workflow.ExposeOnly("Start", "Result", "Order"),
		"_PreviewRewind _Rewind":    workflow.ExposeOnly("_Rewind"),
		"Order _Start _Start_Order": workflow.ExposeOnly("_Start", "Order"),
		"Cancel Execute Kill Leave Order Result Retry Start Status Steps Sum": workflow.Expose(),
	} {
		var names []string
		for _, route := range slices.Sorted(maps.Keys(documentOf(t, exposedTab(option)).Paths)) {
			names = append(names, path.Base(route))
		}
		if got := strings.Join(names, " "); got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
	d := documentOf(t, exposedTab(workflow.Expose(), workflow.ExposeOnly("_Start")))
	start := d.Components.Schemas["go.tab._Start_Order"].Properties
	got := fmt.Sprintln(d.Paths["/v1/kinds/tab/keys/{key}/Sum"].Post["x-rivven-sort"], d.Components.Schemas["go.tab.Order.Result"].Type, start["Input"].Type, start["Value"].Properties["Cents"].Type)
	if got != "query integer string integer\n" {
		t.Errorf("the sort and the types are %s", got)
	}
}

func TestAnUnknownNameCannotBeExposed(t *testing.T) {
	cfg := ringactor.Config{NodeID: 1, Kinds: []ringactor.Kind{exposedTab(workflow.ExposeOnly("Start", "Outcome"))}}
	cfg.EnsureDefaults()
	if err := cfg.Validate(); err == nil || !strings.Contains(err.Error(), `"Outcome"`) {
		t.Errorf("got %v", err)
	}
}

func TestCallersCannotPileUpRequestsForTheSharedResult(t *testing.T) {
	d := newDesk(t, notebook)
	d.start("a", 0)
	shared := ringactor.Declare[struct{}, string](ringactor.Define[int]("flow"), "Await")
	ask := func(id int, want string) {
		result, err := shared.Request(t.Context(), d.Harness, "a", struct{}{}, ringactor.WithRequestID(fmt.Sprint(id)))
		d.expectOutcome(result, err, want)
	}
	for id := range 257 {
		ask(id, "open")
	}
	ask(0, "open")
	ask(1, "rejected ask_again")
}
