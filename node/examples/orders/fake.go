package main

import (
	"encoding/json"
	"net/http"
	"sync"
)

// fakeLimit is the most cents that the fake takes for one order.
const fakeLimit = 100_00

// fakePayments stands for a payment service. It books each idempotency key once, in memory.
type fakePayments struct {
	mu       sync.Mutex
	bookings map[string]booking // by idempotency key
}

// booking is a charge, or the refund of one.
type booking struct {
	Order   string `json:"order"`
	Cents   uint64 `json:"cents,string"`
	Receipt string `json:"receipt"` // of a refund
}

func newFakePayments() *fakePayments { return &fakePayments{bookings: map[string]booking{}} }

func (f *fakePayments) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	var b booking
	key := r.Header.Get("Idempotency-Key")
	err := json.NewDecoder(http.MaxBytesReader(w, r.Body, 2<<20)).Decode(&b)
	f.mu.Lock()
	defer f.mu.Unlock()
	switch first, repeated := f.bookings[key]; {
	case err != nil || key == "":
		http.Error(w, "want JSON and an Idempotency-Key", http.StatusBadRequest)
	case repeated && b != first:
		http.Error(w, "the key belongs to another request", http.StatusConflict)
	case b.Cents > fakeLimit:
		http.Error(w, "the card's limit is exceeded", http.StatusPaymentRequired)
	default:
		f.bookings[key] = b
		_ = json.NewEncoder(w).Encode(map[string]string{"receipt": key})
	}
}
