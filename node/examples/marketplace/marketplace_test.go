//go:build long

package main

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/testkit"
)

// purchase returns the request with which a customer buys a seller's product, which has the seller's name.
func purchase(ctx context.Context, id, customer, seller string, cents int) *http.Request {
	body := fmt.Sprintf(`{"Customer": %q, "Product": %q, "Seller": %[2]q, "Cents": %d}`, customer, seller, cents)
	r := httptest.NewRequestWithContext(ctx, http.MethodPut, "/orders/"+id, strings.NewReader(body))
	r.SetPathValue("id", id)
	return r
}

func TestPurchasesAndPages(t *testing.T) {
	ctx, h := t.Context(), ringactor.NewHarness(t, kinds...)
	_, _ = signUp.Request(ctx, h, "ann", "ann@example.com")
	_, _ = signUp.Request(ctx, h, "bob", "bob@example.com")
	if _, err := signUp.Request(ctx, h, "eve", "Ann@Example.com"); !byEmail.Violated(err) {
		t.Errorf("a second user with Ann's address: %v", err)
	}
	_, _ = offer.Request(ctx, h, "bob", Product{Seller: "bob", Cents: 4_00, Stock: 26})
	for i := range 25 {
		h.Advance(time.Second)
		if _, err := buy(h, purchase(ctx, fmt.Sprint("o-", i), "ann", "bob", 4_00)); err != nil {
			t.Fatal(err)
		}
	}
	for reason, r := range map[string]*http.Request{
		"no_funds":    purchase(ctx, "o-25", "ann", "bob", 4_00),
		"not_offered": purchase(ctx, "o-26", "ann", "bob", 0),
		"":            purchase(ctx, "o-24", "ann", "bob", 4_00), // a repetition
	} {
		if _, err := buy(h, r); ringactor.RefusalReason(err) != reason || reason == "" && err != nil {
			t.Errorf("got %v, want the reason %q", err, reason)
		}
	}
	if bob, err := get.Request(ctx, h, "bob", struct{}{}); bob.Cents != 2*welcomeCents {
		t.Errorf("the seller is %+v, %v", bob, err)
	}
	var page ringactor.Page[Order]
	for _, want := range []string{"20 from o-24", "5 from o-4"} {
		w := httptest.NewRecorder()
		routes(h).ServeHTTP(w, httptest.NewRequest(http.MethodGet, "/users/ann/orders?after="+page.Next, nil))
		if err := json.Unmarshal(w.Body.Bytes(), &page); err != nil || len(page.Found) == 0 || fmt.Sprint(len(page.Found), " from ", page.Found[0].Key) != want {
			t.Fatalf("got %s, want %s", w.Body, want)
		}
	}
}

const (
	price     = 7_00
	stock     = 8
	purchases = 10 // of each user, so the last ones are refused
)

var names = []string{"ann", "bob", "cy"}

// trader is the user of one node. It buys from the next one, and tries to get a second account with an address that
// all traders want.
type trader struct {
	name, seller string
	joined, won  bool
	next, bought int
}

func (s *trader) trade(ctx context.Context, n *node.Node, all []*trader) error {
	for s.next < purchases && testkit.Sleep(ctx, 300*time.Millisecond) == nil {
		if !s.joined {
			s.join(ctx, n)
		}
		if !all[0].joined || !all[1].joined || !all[2].joined {
			continue
		}
		_, err := buy(n, purchase(ctx, fmt.Sprint(s.name, s.next), s.name, s.seller, price))
		if err == nil {
			s.bought++
		}
		if err == nil || ringactor.RefusalReason(err) != "" {
			s.next++
		}
		ann, bob, cy := get.On("ann", struct{}{}), get.On("bob", struct{}{}), get.On("cy", struct{}{})
		err = ringactor.Transact(ctx, n, ann, bob, cy)
		if total := ann.Result().Cents + bob.Result().Cents + cy.Result().Cents; err == nil && total != 3*welcomeCents {
			return fmt.Errorf("the users have %d cents", total)
		}
	}
	return nil
}

// join can be repeated until all its requests are answered.
func (s *trader) join(ctx context.Context, n *node.Node) {
	once := ringactor.WithRequestID("join")
	_, first := signUp.Request(ctx, n, s.name, s.name+"@example.com", once)
	_, offered := offer.Request(ctx, n, s.name, Product{Seller: s.name, Cents: price, Stock: stock}, once)
	_, second := signUp.Request(ctx, n, s.name+"-2", "admin@example.com", once)
	s.won, s.joined = second == nil, first == nil && offered == nil && (second == nil || byEmail.Violated(second))
}

// TestMarketplaceUnderFaults checks that no money is made or lost, that an address has one owner, and that the index has
// just the orders that were paid.
func TestMarketplaceUnderFaults(t *testing.T) {
	var traders []*trader
	testkit.Run(t, testkit.Scenario{
		Kinds: []ringactor.Kind{users.With(ringactor.Partitions(2)), products.Kind, orders.With(ringactor.Partitions(2))},
		For:   15 * time.Second, Chaos: testkit.Mixed,
		Serve: func(ctx context.Context, n *node.Node) error { return traders[n.Config().ID-1].trade(ctx, n, traders) },
		Setup: func(w *testkit.World) {
			traders = nil
			for i, name := range names {
				traders = append(traders, &trader{name: name, seller: names[(i+1)%len(names)]})
			}
			w.RunFor(15 * time.Second)
			w.Heal()
			w.Await("all purchases are answered", 2*time.Minute, func(testkit.View) error {
				if done := traders[0].next + traders[1].next + traders[2].next; done < 3*purchases {
					return fmt.Errorf("%d are", done)
				}
				return nil
			})
			w.RunFor(15 * time.Second)
			owner, err := byEmail.Lookup(t.Context(), w.Node(1), "admin@example.com")
			w.Require("the address has an owner", owner != "", "%v", err)
			for _, s := range traders {
				listed, err := byCustomer.Count(t.Context(), w.Node(1), ringactor.Equal(s.name))
				w.Require("the orders are exact", listed == stock && s.bought == stock, "%+v has %d, %v", *s, listed, err)
				w.Require("the address has one owner", s.won == (owner == s.name+"-2"), "%+v, and the owner is %q", *s, owner)
			}
		},
	})
}
