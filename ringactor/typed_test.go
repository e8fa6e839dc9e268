package ringactor_test

import (
	"context"
	"errors"
	"fmt"
	"math"
	"net/http/httptest"
	"path"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/hupe1980/rivven-cluster/ringactor"
)

type (
	basket struct {
		Items  []string
		Paid   string
		Waiter string
		Weight float64
	}
	bill    struct{ Cents int }
	receipt struct {
		ID    string
		Notes []string
	}
	nothing = struct{}
)

var (
	baskets = ringactor.Define[basket]("basket-2")
	shelves = ringactor.Define[int]("shelf")

	added  = ringactor.DefineEvent[string](baskets, "Added").Expose()
	notes  = ringactor.DefineItems[string, bill](baskets, "notes")
	charge = ringactor.DefineActivity[bill, receipt]("Charge")

	take = ringactor.Handle(shelves, "Take", func(_ *ringactor.Turn, taken *int, count int) (int, error) {
		if *taken+count > 2 {
			return 0, ringactor.Refuse("sold_out", "there are only two")
		}
		*taken += count
		return *taken, nil
	})
	addItem = ringactor.Handle(baskets, "Add", func(t *ringactor.Turn, b *basket, item string) (int, error) {
		b.Items = append(b.Items, item)
		notes.Put(t, item, bill{len(b.Items)})
		added.Publish(t, item)
		take.Call(t, item, 1, ringactor.Named(item))
		t.Remind("expiry", time.Hour, empty.Message(nothing{}))
		return len(b.Items), nil
	}).Expose()
	empty = ringactor.Handle(baskets, "Empty", func(_ *ringactor.Turn, b *basket, _ nothing) (nothing, error) {
		*b = basket{}
		return nothing{}, nil
	})
	pay = ringactor.Handle(baskets, "Pay", func(t *ringactor.Turn, b *basket, m bill) (receipt, error) {
		b.Waiter = t.Defer()
		charge.Run(t, m)
		return receipt{}, nil
	}).Expose()
	weigh = ringactor.Handle(baskets, "Weigh", func(t *ringactor.Turn, b *basket, m *wrapperspb.DoubleValue) (all []bill, _ error) {
		b.Weight = m.GetValue()
		for _, note := range notes.Backward(t) {
			all = append(all, note)
		}
		return all, nil
	})
)

func init() {
	ringactor.OnResult(baskets, take, func(t *ringactor.Turn, b *basket, _ int, failed *ringactor.Failure) error {
		if failed != nil {
			b.Items[len(b.Items)-1] = t.Cause() + " is " + failed.Reason
		}
		return nil
	})
	ringactor.OnResult(baskets, charge, func(t *ringactor.Turn, b *basket, r receipt, failed *ringactor.Failure) error {
		if failed != nil {
			t.Reject(b.Waiter, ringactor.Refuse(failed.Reason, "%s", failed.Text))
		}
		pay.Reply(t, b.Waiter, r)
		b.Paid, b.Waiter = r.ID, ""
		return nil
	})
}

func newShop(t *testing.T) *ringactor.Harness {
	return ringactor.NewHarness(t, shelves.Kind, baskets.With(charge.Implement(func(_ context.Context, _ string, m bill) (receipt, error) {
		if m.Cents > 100 {
			return receipt{}, ringactor.Refuse("declined", "too much")
		}
		return receipt{ID: fmt.Sprint("r-", m.Cents)}, nil
	})))
}

func statesOf[S any](t *testing.T, h *ringactor.Harness, k *ringactor.Typed[S]) string {
	var all []string
	for s, err := range k.Scan(t.Context(), h) {
		all = append(all, fmt.Sprint(s, err))
	}
	return strings.Join(all, ", ")
}

func TestTypedHandlersDoAllThatATurnCan(t *testing.T) {
	h, ctx := newShop(t), t.Context()
	for i, item := range []string{"tea", "milk", "tea", "tea"} {
		if count, err := addItem.Request(ctx, h, "ann", item); count != i+1 || err != nil {
			t.Fatalf("%d, %v", count, err)
		}
	}
	paid, err := pay.Request(ctx, h, "ann", bill{70})
	all, weighErr := weigh.Request(ctx, h, "ann", wrapperspb.Double(1.5))
	if got := fmt.Sprint(paid, all, err, weighErr); got != "{r-70 []} [{4} {2}] <nil> <nil>" {
		t.Errorf("the answers are %s", got)
	}
	if _, err := weigh.Request(ctx, h, "ann", wrapperspb.Double(math.Inf(1))); !errors.Is(err, ringactor.ErrInvalid) || !strings.Contains(err.Error(), "basket.Weight") {
		t.Errorf("a state that can't be stored: %v", err)
	}
	_, _ = empty.Request(ctx, h, "bob", nothing{}) // it changes nothing, and so makes no key
	if got := statesOf(t, h, baskets); got != "{ann {[tea milk tea tea is sold_out] r-70  1.5}} <nil>" {
		t.Errorf("the baskets are %s", got)
	}
	var events []string
	for e, err := range added.Watch(ctx, h, "") {
		events = append(events, fmt.Sprint(e.Key, " ", e.Value, err))
	}
	if h.Advance(time.Hour); len(events) != 4 || events[1] != "ann milk<nil>" || statesOf(t, h, baskets) != "{ann {[]   0}} <nil>" || h.Stuck() != nil {
		t.Errorf("the events are %q, the baskets %s, and stuck is %q", events, statesOf(t, h, baskets), h.Stuck())
	}
}

func TestTypedHandlersOverHTTP(t *testing.T) {
	handler := ringactor.Handler(newShop(t), baskets.Kind)
	for _, c := range [][4]string{
		{"POST", "keys/ann/Add", `"tea"`, "200 1"},
		{"POST", "keys/ann/Pay", `{"Cents": 5}`, `200 {"ID":"r-5","Notes":[]}`},
		{"POST", "keys/ann/Pay", `{"Cents": 500}`, `424 {"code":"rejected","message":"too much","reason":"declined"}`},
		{"POST", "keys/ann/Pay", `{"Cent": 5}`, `400 {"code":"invalid","message":"the body is no JSON of Pay: unknown field \"Cent\""}`},
		{"POST", "keys/ann/Pay", `{"Cents": 5} x`, `400`},
		{"POST", "keys/ann/Pay", `{"Cents": "5"}`, `400`},
		{"POST", "keys/ann/Empty", `{}`, `404`},
		{"GET", "keys/ann/events", ``, `"type":"go.basket_2.Added","message":"tea"`},
		{"GET", "../openapi.json", ``, `"required": [ "ID", "Notes" ]`},
	} {
		request, response := httptest.NewRequestWithContext(t.Context(), c[0], path.Join("/v1/kinds/basket-2", c[1]), strings.NewReader(c[2])), httptest.NewRecorder()
		request.Header.Set("Content-Type", "application/json")
		request.Header.Set("Prefer", "respond-async, wait=60")
		handler.ServeHTTP(response, request)
		if got := strings.Join(strings.Fields(fmt.Sprint(response.Code, " ", response.Body)), " "); !strings.Contains(got, c[3]) {
			t.Errorf("%s with %s: %.500s", c[1], c[2], got)
		}
	}
}

// complaints is a ringactor.TestingT that keeps its errors.
type complaints struct {
	*testing.T
	text string
}

func (c *complaints) Errorf(format string, args ...any) {
	c.text += fmt.Sprintf(format, args...) + "\n"
}

func TestAWrongTypedKindIsRefusedAtTheStart(t *testing.T) {
	type secret struct{ Notify func() }
	k := ringactor.Define[secret]("wrong")
	ringactor.Declare[int, int](k, "Later")
	ringactor.Declare[int, int](k, "Later")
	ringactor.Declare[int, int](k, "two words")
	c := &complaints{T: t}
	ringactor.NewHarness(c, k.With(ringactor.DefineActivity[chan int, int]("Wait").Implement(func(context.Context, string, chan int) (int, error) { return 0, nil })))
	for _, want := range []string{"secret.Notify can't be stored", "Later is declared, but", "the name Later is taken", `"two words" is no name`, "chan int can't be stored"} {
		if !strings.Contains(c.text, want) {
			t.Errorf("%q is missing in %s", want, c.text)
		}
	}
}

// deployment runs one version of a kind after the other on the same stored state.
type deployment struct {
	*testing.T
	stored []byte
}

func runOn[S any](d *deployment, k *ringactor.Typed[S], change func(*S)) (err error) {
	method := ringactor.Handle(k, "Change", func(_ *ringactor.Turn, s *S, _ nothing) (nothing, error) {
		change(s)
		return nothing{}, nil
	})
	next, _, err := ringactor.HandlerOf(k.Kind)(ringactor.NewTurn("k", time.Time{}), d.stored, method.Message(nothing{}))
	if err == nil {
		d.stored = next
	}
	return err
}

func (d *deployment) expect(err error, want string) {
	d.Helper()
	if err != nil || string(d.stored) != want {
		d.Errorf("the state is %s, want %s: %v", d.stored, want, err)
	}
}

func TestTypedStatesSurviveDeployments(t *testing.T) {
	type v1 struct{ Count int }
	type v2 struct {
		Count int
		Color string
	}
	type v3 struct{ Total int }
	migrating := func() *ringactor.Typed[v3] {
		k := ringactor.Define[v3]("c")
		ringactor.Migrate(k, 1, func(old v2) v3 { return v3{old.Count} })
		return k
	}
	d, count := &deployment{T: t}, func(s *v1) { s.Count++ }
	d.expect(runOn(d, ringactor.Define[v1]("c"), count), `{"Count":1}`)
	d.expect(runOn(d, ringactor.Define[v2]("c"), func(*v2) {}), `{"Count":1}`)
	d.expect(runOn(d, ringactor.Define[v2]("c"), func(s *v2) { s.Color = "red" }), `{"Color":"red","Count":1}`)
	d.expect(runOn(d, ringactor.Define[v1]("c"), count), `{"Color":"red","Count":2}`)
	d.expect(runOn(d, ringactor.Define[v1]("c", ringactor.Removed("Color")), count), `{"Count":3}`)
	d.expect(runOn(d, migrating(), func(*v3) {}), `{"Count":3}`)
	d.expect(runOn(d, migrating(), func(s *v3) { s.Total++ }), `{"$version":2,"$state":{"Total":4}}`)
	d.expect(runOn(d, migrating(), func(s *v3) { s.Total++ }), `{"$version":2,"$state":{"Total":5}}`)
	if err := runOn(d, ringactor.Define[v1]("c"), count); !errors.Is(err, ringactor.ErrUnavailable) {
		t.Errorf("an old program with a migrated state: %v", err)
	}

	file, c := filepath.Join(t.TempDir(), "testdata", "c.schema"), &complaints{T: t}
	ringactor.Define[v1]("c").CheckSchema(&complaints{T: t}, file) // it creates the file
	ringactor.Define[v2]("c").CheckSchema(c, file)
	ringactor.Define[v1]("c").CheckSchema(c, file)
	ringactor.Define[v1]("c", ringactor.Removed("Color")).CheckSchema(c, file)
	migrating().CheckSchema(c, file)
	if strings.Count(c.text, "\n") != 1 || !strings.Contains(c.text, `no longer has "State@1 Color: string"`) {
		t.Errorf("the complaints are %s", c.text)
	}
}
