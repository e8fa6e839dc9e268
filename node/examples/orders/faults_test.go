//go:build long

package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/testkit"
)

const (
	faultTime = 20 * time.Second
	price     = 350
	rounds    = 4 // of each node, with one order for each story
)

var supply = map[string]uint32{"tea": 10_000, "vase": 5}

// stories say what happens to an order, and how it may end.
var stories = []struct {
	name   string
	place  *Place
	cancel bool
	ends   []string // the payment, and why it is cancelled
}{
	{"plain", &Place{Sku: "tea", Count: 2}, false, []string{"PAID/"}},
	{"rare", &Place{Sku: "vase", Count: 1}, false, []string{"PAID/", "UNPAID/out_of_stock"}},
	{"costly", &Place{Sku: "tea", Count: fakeLimit/price + 1}, false, []string{"UNPAID/declined"}},
	{"slow", &Place{Sku: "tea", Count: 1}, false, []string{"REFUNDED/late"}},
	{"unwanted", &Place{Sku: "tea", Count: 3}, true, []string{"UNPAID/unwanted", "REFUNDED/unwanted"}},
}

type request struct {
	kind    ringactor.Kind
	key     string
	message proto.Message
}

// script returns what the clients of a node ask for. All nodes begin with the same requests.
func script(id int) []request {
	requests := []request{
		{stock, "tea", &Restock{Count: supply["tea"], Cents: price}},
		{stock, "vase", &Restock{Count: supply["vase"], Cents: price}},
	}
	for round := range rounds {
		for _, s := range stories {
			key := fmt.Sprintf("%s/%d/%d", s.name, id, round)
			requests = append(requests, request{orders, key, s.place})
			if s.cancel {
				requests = append(requests, request{orders, key, &Cancel{}})
			}
		}
	}
	return requests
}

// TestOrdersUnderFaults places and cancels orders while nodes crash, links fail and the payment
// service loses answers. In the end all money and all items are where they belong.
func TestOrdersUnderFaults(t *testing.T) {
	var random *rand.Rand
	var todo map[uint64][]request // by node
	p := &payments{url: func() string { return "" }, client: &http.Client{}}
	kinds := p.kinds()
	for i := range kinds {
		kinds[i] = kinds[i].With(ringactor.Partitions(2))
	}
	testkit.Run(t, testkit.Scenario{
		Kinds: kinds, For: faultTime, Chaos: testkit.Mixed,
		Serve: func(ctx context.Context, n *node.Node) error {
			for me := n.Config().ID; len(todo[me]) > 0 && ctx.Err() == nil; {
				r := todo[me][0]
				id := ringactor.WithRequestID(string(proto.MessageName(r.message)))
				if _, err := ringactor.Request[proto.Message](ctx, n, r.kind, r.key, r.message, id); err == nil {
					todo[me] = todo[me][1:]
				}
				_ = testkit.Sleep(ctx, time.Duration(random.IntN(3))*400*time.Millisecond)
			}
			return nil
		},
		Setup: func(w *testkit.World) {
			random = w.Rand("test")
			service := &flakyService{fakePayments: newFakePayments(), w: w, random: random, stalled: true}
			p.client.Transport = service
			todo = map[uint64][]request{1: script(1), 2: script(2), 3: script(3)}
			w.RunFor(faultTime)
			w.Heal()
			w.Await("all requests are answered", time.Minute, func(testkit.View) error {
				if left := len(todo[1]) + len(todo[2]) + len(todo[3]); left > 0 {
					return fmt.Errorf("%d are left", left)
				}
				return nil
			})
			w.RunFor(timeToPay + 10*time.Second)
			service.stalled = false
			w.RunFor(10 * time.Second)
			checkBooks(t.Context(), w, service.bookings)
		},
	})
}

func checkBooks(ctx context.Context, w *testkit.World, bookings map[string]booking) {
	charges, refunds := map[string][]string{}, map[string]int{}
	for key, b := range bookings {
		if b.Receipt == "" {
			charges[b.Order] = append(charges[b.Order], key)
		} else {
			refunds[bookings[b.Receipt].Order]++
		}
	}
	sold := map[string]uint32{}
	for _, s := range stories {
		count := 0
		for found, err := range ringactor.Scan[*Order](ctx, w.Node(1), orders, ringactor.Prefix(s.name+"/")) {
			key, o := found.Key, found.State
			end := o.GetPayment().String() + "/" + o.GetCancelled()
			w.Require("orders end as their story says", err == nil && slices.Contains(s.ends, end), "%s is {%v}, %v", key, o, err)
			w.Sometimes(s.name+" ends "+end, true)
			count++
			var wantCharges []string
			wantRefunds := 0
			if o.GetPayment() != Payment_UNPAID {
				wantCharges = []string{o.GetReceipt()}
				w.Require("the price is right", bookings[o.GetReceipt()].Cents == uint64(o.GetCount()*price), "%s has %+v", key, bookings[o.GetReceipt()])
			}
			if o.GetPayment() == Payment_REFUNDED {
				wantRefunds = 1
			} else if o.GetPayment() == Payment_PAID {
				sold[o.GetSku()] += o.GetCount()
			}
			w.Require("money moves once", slices.Equal(charges[key], wantCharges) && refunds[key] == wantRefunds,
				"%s is {%v}, with the charges %q and %d refunds", key, o, charges[key], refunds[key])
		}
		w.Require("all orders exist", count == 3*rounds, "%d are %s", count, s.name)
	}
	w.Require("all vases are sold", sold["vase"] == supply["vase"], "%d are", sold["vase"])
	for _, sku := range []string{"tea", "vase"} {
		left, err := ringactor.Request[*Stock](ctx, w.Node(1), stock, sku, &Get{})
		w.Require("the stock is exact", err == nil && left.GetCount() == uint64(supply[sku]-sold[sku]), "%s: %d sold, {%v} left, %v", sku, sold[sku], left, err)
	}
}

// flakyService is the way to the fake payment service, in virtual time.
type flakyService struct {
	*fakePayments
	w      *testkit.World
	random *rand.Rand
	// stalled holds back the answers for slow orders, although they are charged.
	stalled bool
}

func (s *flakyService) RoundTrip(r *http.Request) (*http.Response, error) {
	res := httptest.NewRecorder()
	s.ServeHTTP(res, r)
	slow := strings.HasPrefix(s.bookings[r.Header.Get("Idempotency-Key")].Order, "slow/")
	for waiting := true; waiting; waiting = slow && s.stalled {
		if err := testkit.Sleep(r.Context(), time.Duration(s.random.IntN(800))*time.Millisecond); err != nil {
			return nil, err
		}
	}
	if s.w.Now() < faultTime && s.random.IntN(3) == 0 {
		return nil, errors.New("the answer is lost")
	}
	return res.Result(), nil
}
