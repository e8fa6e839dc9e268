package ringactor_test

import (
	"errors"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/hupe1980/rivven-cluster/ringactor"
)

// wantReusedID expects the refusal of a reused id, with the reply to the first request.
func wantReusedID(t *testing.T, err error, got, first int) {
	t.Helper()
	wantError(t, err, ringactor.ErrRequestIDReused, "the first one has taken effect")
	if errors.Is(err, ringactor.ErrInvalid) || got != first {
		t.Errorf("got %d and %v, want the first reply, %d, and no ErrInvalid", got, err, first)
	}
}

func TestARequestIDBelongsToOneInput(t *testing.T) {
	ctx, a, newer := t.Context(), newTillApp(sumInCents{}), newTillApp(sumWithFee{})
	h, id := ringactor.NewHarness(t, a.tills.Kind, a.clerks.Kind), ringactor.WithRequestID("1")
	wantError(t, onlyError(a.book.Request(ctx, h, "a", sumInCents{5}, id)), nil, "")
	wantError(t, onlyError(newer.book.Request(ctx, h, "a", sumWithFee{Cents: 5}, id)), nil, "")
	if got := postToTill(h, newer.tills.Kind, "Book", `{"Fee": 0, "cents": 5}`, "Idempotency-Key", "1"); got != "200 1" {
		t.Errorf("the same input in other words: %s", got)
	}

	count, err := a.book.Request(ctx, h, "a", sumInCents{900}, id)
	wantReusedID(t, err, count, 1)
	if count, ok := a.book.Result(ringactor.FirstReply(err)); !ok || count != 1 {
		t.Errorf("the error contains the reply %d, %t", count, ok)
	}
	got := postToTill(h, a.tills.Kind, "Book", `{"Cents": 900}`, "Idempotency-Key", "1")
	if !strings.HasPrefix(got, `422 {"code":"request_id_reused"`) || !strings.HasSuffix(got, `"reply":1}`) {
		t.Errorf("over HTTP: %s", got)
	}
	wantBooked(t, h, a.tills, 5)
}

func TestATransactionIDBelongsToOneInput(t *testing.T) {
	ctx, a, newer := t.Context(), newTillApp(sumInCents{}), newTillApp(sumWithFee{})
	h, other := ringactor.NewHarness(t, a.tills.Kind), a.book.On("b", sumInCents{1})
	wantError(t, ringactor.TransactWithID(ctx, h, "2", other, a.book.On("a", sumInCents{3})), nil, "")
	wantError(t, ringactor.TransactWithID(ctx, h, "2", other, newer.book.On("a", sumWithFee{Cents: 3})), nil, "")

	step := a.book.On("a", sumInCents{4})
	err := ringactor.TransactWithID(ctx, h, "2", other, step)
	wantReusedID(t, err, step.Result(), 1)
	wantError(t, ringactor.TransactWithID(ctx, h, "2", step, other), ringactor.ErrInvalid, "other keys")

	w, r := httptest.NewRecorder(), httptest.NewRequest("POST", "/v1/transactions", strings.NewReader(`{"steps": [
		{"kind": "till", "key": "b", "message": "Book", "body": {"Cents": 1}},
		{"kind": "till", "key": "a", "message": "Book", "body": {"Cents": 4}}]}`))
	r.Header = http.Header{"Content-Type": {"application/json"}, "Idempotency-Key": {"2"}}
	allowAll := func(*http.Request, string, string, string) bool { return true }
	ringactor.HandlerWithTransactions(h, allowAll, a.tills.Kind).ServeHTTP(w, r)
	if w.Code != http.StatusUnprocessableEntity || !strings.Contains(w.Body.String(), `"reply":{"results":[1,1]}`) {
		t.Errorf("over HTTP: %d %s", w.Code, w.Body)
	}
	wantBooked(t, h, a.tills, 3, 1)
}

// A caller may take ErrRequestIDReused for a success, so it must not get that for a request which hasn't succeeded.
func TestAReusedIDOfADeferredRequestTellsItsOutcome(t *testing.T) {
	desks := ringactor.Define[string]("desk")
	ask := ringactor.Handle(desks, "Ask", func(t *ringactor.Turn, token *string, _ int) (int, error) {
		*token = t.Defer()
		return 0, nil
	})
	errClosed := ringactor.Refuse("closed", "the desk is closed")
	end := ringactor.Handle(desks, "End", func(t *ringactor.Turn, token *string, answers bool) (int, error) {
		if answers {
			ask.Reply(t, *token, 7)
		} else {
			t.Reject(*token, errClosed)
		}
		return 0, nil
	})
	ctx, h, id := t.Context(), ringactor.NewHarness(t, desks.Kind), ringactor.WithRequestID("1")
	for key, answers := range map[string]bool{"answered": true, "rejected": false} {
		wantError(t, onlyError(ask.Request(ctx, h, key, 5, id)), ringactor.ErrUnknownOutcome, "")
		wantError(t, onlyError(ask.Request(ctx, h, key, 6, id)), ringactor.ErrUnknownOutcome, "another input")
		wantError(t, onlyError(end.Request(ctx, h, key, answers)), nil, "")
	}
	answer, err := ask.Request(ctx, h, "answered", 6, id)
	wantReusedID(t, err, answer, 7)
	_, err = ask.Request(ctx, h, "rejected", 6, id)
	wantError(t, err, ringactor.ErrRejected, "another input")
	if !errors.Is(err, errClosed) || errors.Is(err, ringactor.ErrRequestIDReused) {
		t.Errorf("after a rejection the error is %v", err)
	}
}
