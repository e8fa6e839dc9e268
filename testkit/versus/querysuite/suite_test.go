package querysuite

import (
	"context"
	"os"
	"slices"
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/testkit/versus/deployed"
	"github.com/hupe1980/rivven-cluster/testkit/versus/localpostgres"
	"github.com/hupe1980/rivven-cluster/testkit/versus/runner"
)

// TestMain lets runner.Start run this test binary as a process of the suite.
func TestMain(m *testing.M) {
	if len(os.Args) > 1 && os.Args[1] == "process" {
		os.Exit(runner.Main(context.Background(), []runner.Suite{Suite()}, os.Args[1:], os.Stdout, os.Stderr))
	}
	os.Exit(m.Run())
}

func TestEveryCaseIsMeasured(t *testing.T) {
	if testing.Short() {
		t.Skip("real processes: skipped with -short")
	}
	for _, system := range []string{rivven, postgres} {
		t.Run(system, func(t *testing.T) {
			t.Parallel()
			if err := localpostgres.Find(); err != nil && system == postgres {
				if os.Getenv("RIVVEN_REQUIRE_PROGRAMS") != "" {
					t.Fatal(err)
				}
				t.Skip(err)
			}
			s := suiteOf(2000, 0)
			defer s.Close()
			for _, c := range s.Cases {
				if sample, err := c.Measure[system](t.Context(), runner.Round{Suite: s.Name, Case: c.Name, System: system, For: time.Second}); err != nil || sample.Value <= 0 {
					t.Fatalf("%s: %+v, %v", c.Name, sample, err)
				}
			}
		})
	}
}

// fixedPage answers each query with the same orders.
type fixedPage struct {
	orderStore
	keys   []string
	orders []*Order
}

func (p *fixedPage) newest(_ context.Context, _ int, _ string, visit func(string, *Order)) error {
	for i, key := range p.keys {
		visit(key, p.orders[i])
	}
	return nil
}

func TestAPageMustBeExact(t *testing.T) {
	for name, spoil := range map[string]func(*fixedPage){
		"right": func(*fixedPage) {},
		"short": func(p *fixedPage) { p.keys = p.keys[:pageSize-1] },
		"long":  func(p *fixedPage) { p.keys = p.keys[:pageSize+1] },
		"out of order": func(p *fixedPage) {
			p.keys[0], p.keys[1], p.orders[0], p.orders[1] = p.keys[1], p.keys[0], p.orders[1], p.orders[0]
		},
		"stale": func(p *fixedPage) { p.orders[7].Version-- },
	} {
		p := &fixedPage{}
		c := newOrderClient(p, deployed.Job{Data: deployed.Data{Keys: ordersPerCustomer}})
		for key, o := range c.all {
			p.keys, p.orders = slices.Insert(p.keys, 0, key), slices.Insert(p.orders, 0, o)
		}
		p.keys = p.keys[:pageSize]
		spoil(p)
		if err := c.find(t.Context(), 0, 0, c.pages()[0]); (err == nil) != (name == "right") {
			t.Errorf("%s: %v", name, err)
		}
	}
}
