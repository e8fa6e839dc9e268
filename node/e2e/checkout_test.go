//go:build long

package e2e

import (
	"context"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"time"
)

// ledger is the backend of the checkout example. It declines the customer "broke".
type ledger struct {
	mu  sync.Mutex
	ids map[string]map[string]bool // idempotency keys, by path and order
}

func (l *ledger) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	var body struct{ Order, Customer string }
	_ = json.NewDecoder(r.Body).Decode(&body)
	l.mu.Lock()
	entry := r.URL.Path + "/" + body.Order
	if l.ids[entry] == nil {
		l.ids[entry] = map[string]bool{}
	}
	l.ids[entry][r.Header.Get("Idempotency-Key")] = true
	l.mu.Unlock()
	<-time.After(bookingTime)
	if body.Customer == "broke" {
		w.WriteHeader(http.StatusPaymentRequired)
	}
}

// agrees returns an error unless a run has ended, and each of its steps was booked under one id.
func (l *ledger) agrees(order, phase string) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	charges, parcels, voids := len(l.ids["/charges/"+order]), len(l.ids["/parcels/"+order]), len(l.ids["/voids/"+order])
	switch {
	case phase == "completed" && charges == 1 && parcels == 2 && voids == 0:
	case phase == "failed" && charges == 1 && parcels == 0 && voids == 1:
	case phase == "cancelled" && charges <= voids && parcels <= 2*charges && voids <= 1:
	default:
		return fmt.Errorf("order %s is %s, with %d charges, %d parcels and %d voids", order, phase, charges, parcels, voids)
	}
	return nil
}

// TestExampleCheckoutKills kills the processes that run the order workflow. Every order ends, is charged
// under one id, and gives back its goods unless it completes.
func TestExampleCheckoutKills(t *testing.T) {
	t.Parallel()
	const supply = 1_000_000
	backend := &ledger{ids: map[string]map[string]bool{}}
	server := httptest.NewServer(backend)
	t.Cleanup(server.Close)
	e := startExample(t, "checkout", "--backend", server.URL)
	var left int64
	if err := e.post("stock", "tea", "Restock", "first", fmt.Sprint(supply), &left); err != nil {
		t.Fatal(err)
	}
	placed := e.underKills(func(number int64, random *rand.Rand) error {
		key, customer := fmt.Sprint("o-", number), []string{"broke", "fickle", "rich", "good", "good"}[random.IntN(5)]
		cents := 350 + 500_00*strings.Count(customer, "rich")
		body := fmt.Sprintf(`{"Customer": %q, "Cents": %d, "Lines": [{"Sku": "tea", "Count": 1}, {"Sku": "tea", "Count": 2}]}`, customer, cents)
		err := e.post("checkout", key, "Start", "", body, &struct{}{})
		switch {
		case err == nil && customer == "rich":
			return e.post("checkout", key, "Approve", "approve", "true", &struct{}{})
		case err == nil && customer == "fickle":
			<-time.After(time.Duration(random.IntN(4)) * bookingTime / 2) // before, during or after the charge
			return e.post("checkout", key, "Cancel", "", "{}", &struct{}{})
		}
		return err
	})
	ends := map[string]int64{}
	for number := int64(1); number <= placed; number++ {
		key, status := fmt.Sprint("o-", number), struct{ Phase string }{}
		e.until("the order ends", patience, func(context.Context) error {
			if err := e.post("checkout", key, "Status", "", "{}", &status); err != nil {
				return err
			}
			return backend.agrees(key, status.Phase)
		})
		ends[status.Phase]++
	}
	t.Logf("%d orders: %v", placed, ends)
	if err := e.post("stock", "tea", "Restock", "", "0", &left); err != nil || left != supply-3*ends["completed"] || left == supply {
		t.Errorf("%d of %d are left, %v", left, supply, err)
	}
	e.noPanics()
}
