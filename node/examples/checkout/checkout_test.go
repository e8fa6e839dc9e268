//go:build long

package main

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/workflow"
	"github.com/hupe1980/rivven-cluster/testkit"
)

func TestAnOrderWithoutApprovalGivesItsGoodsBack(t *testing.T) {
	h := ringactor.NewHarness(t, backend(fake).kinds()...)
	_, _ = restock.Request(t.Context(), h, "tea", 10)
	run, _ := checkout.Start(t.Context(), h, "o-1", Order{Cents: 500_00, Lines: []Line{{"tea", 3}}})
	if left, err := restock.Request(t.Context(), h, "tea", 0); left != 7 {
		t.Errorf("%d are left while it waits, %v", left, err)
	}
	h.Advance(48 * time.Hour)
	if _, err := run.Result(t.Context()); !errors.Is(err, workflow.ErrTimeout) {
		t.Errorf("the run ends with %v", err)
	}
	if left, err := restock.Request(t.Context(), h, "tea", 0); left != 10 {
		t.Errorf("%d are left in the end, %v", left, err)
	}
}

// shopper places orders for its own product through one node, and cancels every second one at once.
type shopper struct {
	sku        string
	next, sold int
	left       int
}

const supply, ordersEach = 100, 6

func (s *shopper) shop(ctx context.Context, n *node.Node) error {
	for s.left == 0 && testkit.Sleep(ctx, 300*time.Millisecond) == nil {
		if _, err := restock.Request(ctx, n, s.sku, supply, ringactor.WithRequestID("supply")); err != nil {
			continue
		}
		if s.next == ordersEach {
			s.left, _ = restock.Request(ctx, n, s.sku, 0)
		} else {
			s.order(ctx, n)
		}
	}
	return nil
}

// order can be repeated until it has seen the order's end.
func (s *shopper) order(ctx context.Context, n *node.Node) {
	run, err := checkout.Start(ctx, n, fmt.Sprint(s.sku, s.next), Order{Cents: 350, Lines: []Line{{s.sku, 1}, {s.sku, 2}}})
	if err != nil || s.next%2 == 1 && run.Cancel(ctx) != nil {
		return
	}
	if _, err = run.Result(ctx); err == nil {
		s.sold += 3
	}
	if err == nil || errors.Is(err, workflow.ErrCancelled) {
		s.next++
	}
}

// TestCheckoutUnderFaults checks that the stock is exact, wherever a cancellation or a fault hits an order.
func TestCheckoutUnderFaults(t *testing.T) {
	var shoppers []*shopper
	testkit.Run(t, testkit.Scenario{
		Kinds: backend(fake).kinds(), For: 15 * time.Second, Chaos: testkit.Mixed,
		OnReady: func(_ *testkit.World, n *testkit.Node) { n.Go("shop", shoppers[n.ID()-1].shop) },
		Setup: func(w *testkit.World) {
			shoppers = []*shopper{{sku: "tea"}, {sku: "milk"}, {sku: "sugar"}}
			w.Eventually("all orders have ended", 2*time.Minute, func(testkit.View) error {
				for _, s := range shoppers {
					if s.left != supply-s.sold || s.sold < 3*ordersEach/2 {
						return fmt.Errorf("the shopper is %+v", *s)
					}
				}
				return nil
			})
		},
	})
}
