package ringactor_test

import (
	"errors"
	"fmt"
	"net/http/httptest"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/serving/harness/oldstates"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/protocol"
)

// The versions of a sum. Its first field is what counts.
type (
	sumInCents  struct{ Cents int }
	sumAsAmount struct{ Amount int }
	sumWithFee  struct{ Cents, Fee int }
)

const centsRenamed = "has the field Cents, and this program has Amount instead"

// tillApp is one version of an app that books sums.
type tillApp[P any] struct {
	tills, clerks *ringactor.Typed[[]int64]
	book, hold    *ringactor.Method[[]int64, P, int]
	quote         *ringactor.Method[[]int64, int, P]
	order         *ringactor.Method[[]int64, string, int]
	remind        *ringactor.Method[[]int64, int, int]
	booked        *ringactor.TypedEvent[P]
}

func newTillApp[P any](sum P, options ...ringactor.KindOption) *tillApp[P] {
	a := &tillApp[P]{tills: ringactor.Define[[]int64]("till", options...), clerks: ringactor.Define[[]int64]("clerk")}
	a.booked = ringactor.DefineEvent[P](a.tills, "Booked")
	a.book = ringactor.Handle(a.tills, "Book", func(t *ringactor.Turn, all *[]int64, p P) (int, error) {
		*all = append(*all, reflect.ValueOf(p).Field(0).Int())
		a.booked.Publish(t, p)
		return len(*all), nil
	}).Expose()
	a.hold = ringactor.Handle(a.tills, "Hold", func(t *ringactor.Turn, _ *[]int64, _ P) (int, error) { return len(t.Defer()), nil })
	a.quote = ringactor.Handle(a.tills, "Quote", func(*ringactor.Turn, *[]int64, int) (P, error) { return sum, nil }).Expose()
	a.remind = ringactor.Handle(a.tills, "Remind", func(t *ringactor.Turn, _ *[]int64, count int) (int, error) {
		for range count {
			t.After(time.Minute, a.book.Message(sum))
		}
		return 0, nil
	})
	a.order = ringactor.Handle(a.clerks, "Order", func(t *ringactor.Turn, _ *[]int64, way string) (int, error) {
		if way == "message" {
			a.book.Send(t, "a", sum)
		} else {
			a.quote.Call(t, "a", 0)
		}
		return 0, nil
	})
	ringactor.OnResult(a.clerks, a.quote, func(_ *ringactor.Turn, all *[]int64, p P, _ *ringactor.Failure) error {
		*all = append(*all, reflect.ValueOf(p).Field(0).Int())
		return nil
	})
	return a
}

func wantBooked(t *testing.T, h *ringactor.Harness, k *ringactor.Typed[[]int64], want ...int64) {
	t.Helper()
	var got []int64
	for s, err := range k.Scan(t.Context(), h) {
		wantError(t, err, nil, "")
		got = append(got, s.State...)
	}
	if !slices.Equal(got, want) {
		t.Errorf("%s has booked %v, want %v", k.Name, got, want)
	}
}

func wantError(t *testing.T, err, want error, text string) {
	t.Helper()
	if !errors.Is(err, want) || !strings.Contains(fmt.Sprint(err), text) {
		t.Errorf("got %v, want %v with %q", err, want, text)
	}
}

func onlyError[T any](_ T, err error) error { return err }

// postToTill sends JSON to the key a, with pairs of further headers.
func postToTill(h *ringactor.Harness, k ringactor.Kind, message, body string, headers ...string) string {
	w, r := httptest.NewRecorder(), httptest.NewRequest("POST", "/v1/kinds/till/keys/a/"+message, strings.NewReader(body))
	for pair := range slices.Chunk(append(headers, "Content-Type", "application/json"), 2) {
		r.Header.Set(pair[0], pair[1])
	}
	ringactor.Handler(h, k).ServeHTTP(w, r)
	return fmt.Sprint(w.Code, " ", strings.TrimSpace(w.Body.String()))
}

func TestARequestWithARenamedFieldIsRefused(t *testing.T) {
	ctx, sum := t.Context(), sumInCents{500}
	old, h := newTillApp(sum), ringactor.NewHarness(t, newTillApp(sumAsAmount{}).tills.Kind)
	wantError(t, onlyError(old.book.Request(ctx, h, "a", sum)), ringactor.ErrInvalid, centsRenamed)
	wantError(t, ringactor.Transact(ctx, h, old.book.On("a", sum), old.book.On("b", sumInCents{})), ringactor.ErrInvalid, centsRenamed)
	if got := postToTill(h, old.tills.Kind, "Book", `{"Cents":500}`); !strings.HasPrefix(got, "400") {
		t.Errorf("through the gateway of an old node: %s", got)
	}
	wantBooked(t, h, old.tills)
}

func TestAddedAndRemovedFieldsAreNoRename(t *testing.T) {
	less, more := newTillApp(sumInCents{}), newTillApp(sumWithFee{})
	h := ringactor.NewHarness(t, less.tills.Kind)
	wantError(t, onlyError(more.book.Request(t.Context(), h, "a", sumWithFee{0, 7})), nil, "")
	ringactor.Deploy(h, more.tills.Kind)
	wantError(t, onlyError(less.book.Request(t.Context(), h, "a", sumInCents{500})), nil, "")
	wantBooked(t, h, more.tills, 0, 500)
}

func TestAnAnswerOrEventWithARenamedFieldIsAnError(t *testing.T) {
	ctx, old, next := t.Context(), newTillApp(sumInCents{500}), newTillApp(sumAsAmount{})
	h := ringactor.NewHarness(t, old.tills.Kind)
	wantError(t, onlyError(next.quote.Request(ctx, h, "a", 0)), ringactor.ErrUnknownOutcome, centsRenamed)
	wantError(t, ringactor.Transact(ctx, h, next.quote.On("a", 0)), ringactor.ErrUnknownOutcome, "")
	if got := postToTill(h, next.tills.Kind, "Quote", "0"); !strings.Contains(got, centsRenamed) {
		t.Errorf("through the gateway of a new node: %s", got)
	}
	_, last := old.book.Request(ctx, h, "a", sumInCents{500})
	for _, err := range next.booked.Watch(ctx, h, "a") {
		last = err
	}
	wantError(t, last, ringactor.ErrUnreadable, centsRenamed)
}

func TestAnExportedReminderKeepsItsType(t *testing.T) {
	old := newTillApp(sumInCents{500})
	from, to := ringactor.NewHarness(t, old.tills.Kind), ringactor.NewHarness(t, newTillApp(sumAsAmount{}).tills.Kind)
	wantError(t, onlyError(old.remind.Request(t.Context(), from, "a", 1)), nil, "")
	page, err := ringactor.LocalOf(from).Serve("till", &protocol.ExportKeys{})
	if err != nil {
		t.Fatal(err)
	}
	wantError(t, onlyError(ringactor.LocalOf(to).Serve("till", &protocol.ImportKeys{Records: page.(*protocol.ExportPage).GetRecords()})), nil, "")
	to.Advance(time.Hour)
	if stuck := to.Stuck(); len(stuck) != 1 {
		t.Errorf("stuck are %s", stuck)
	}
	ringactor.Deploy(to, old.tills.Kind)
	to.Advance(time.Hour)
	wantBooked(t, to, old.tills, 500)
}

func TestAcceptedWorkWaitsForAProgramThatFits(t *testing.T) {
	ctx, old, next := t.Context(), newTillApp(sumInCents{500}), newTillApp(sumAsAmount{300})
	h := ringactor.NewHarness(t, old.tills.Kind, old.clerks.Kind)
	wantError(t, onlyError(old.remind.Request(ctx, h, "a", 1)), nil, "")
	ringactor.Deploy(h, next.tills.Kind)
	for _, way := range []string{"message", "call"} {
		wantError(t, onlyError(old.order.Request(ctx, h, way, way)), nil, "")
	}
	h.Advance(time.Hour)
	if stuck := h.Stuck(); len(stuck) != 3 {
		t.Errorf("stuck are %q", stuck)
	}
	ringactor.Deploy(h, old.tills.Kind)
	ringactor.Deploy(h, next.clerks.Kind)
	h.Advance(time.Hour)
	wantBooked(t, h, old.tills, 500, 500)
	wantBooked(t, h, old.clerks, 300)
}

func TestOldRecordsWithoutWritersAndInputsAreNotCompared(t *testing.T) {
	old := newTillApp(sumInCents{500})
	h := ringactor.NewHarness(t, old.tills.Kind)
	oldstates.Load(t, ringactor.LocalOf(h), "writers-level-5") // "a" has had remind(1) with the request id "1"
	ringactor.Deploy(h, newTillApp(sumAsAmount{}).tills.Kind)
	wantError(t, onlyError(old.remind.Request(t.Context(), h, "a", 2, ringactor.WithRequestID("1"))), nil, "")
	h.Advance(time.Hour)
	wantBooked(t, h, old.tills, 0)
}

func TestWritersDoNotMakeATurnTooLarge(t *testing.T) {
	type row struct{ A, B, C, D, E, F, G, H, I, J sumWithFee }
	wide := newTillApp(struct{ A, B, C, D, E, F, G, H, I, J row }{})
	wantError(t, onlyError(wide.remind.Request(t.Context(), ringactor.NewHarness(t, wide.tills.Kind), "a", 3000)), nil, "")
}

// loggingT keeps what a harness logs.
type loggingT struct {
	*testing.T
	lines []string
}

func (t *loggingT) Logf(format string, args ...any) {
	t.lines = append(t.lines, fmt.Sprintf(format, args...))
}
