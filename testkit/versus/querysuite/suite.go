package querysuite

import (
	"context"
	"strings"
	"time"

	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/testkit/versus/deployed"
	"github.com/hupe1980/rivven-cluster/testkit/versus/runner"
)

const (
	rivven   = "rivven"
	postgres = deployed.Postgres
	// tenth is rivven with a tenth of the keys.
	tenth = "rivven-tenth"
	// four is rivven with four partitions.
	four = "rivven-4-partitions"

	callers = 64
)

// workload is one sort of data.
type workload struct {
	kind ringactor.Kind
	// open starts the client of a system. Its function measures deployed.Load and the cases with this data.
	open func(context.Context, deployed.Job) (measure, error)
}

type measure func(context.Context, deployed.Round) (runner.Sample, error)

// workloads has them by deployed.Data.Name.
var workloads = map[string]workload{
	ordersName:   {orders, openOrders},
	accountsName: {accounts, openAccounts},
}

// Suite returns the suite "query".
func Suite() runner.Suite { return suiteOf(200_000, time.Minute) }

// warmed runs a case for a while before its first round, because leaders take that long to follow the load.
func warmed(measure runner.Measure, d time.Duration) runner.Measure {
	return func(ctx context.Context, r runner.Round) (runner.Sample, error) {
		if r.Number == 0 && !r.Quick && d > 0 {
			warmUp := r
			warmUp.For = d
			if _, err := measure(ctx, warmUp); err != nil {
				return runner.Sample{}, err
			}
		}
		return measure(ctx, r)
	}
}

func suiteOf(keys int, warmUp time.Duration) runner.Suite {
	b := &deployed.Bench{}
	peer, installed := deployed.Peer(strings.Join(createOrders, "; ") + "; " + createAccounts + "; a connection for each caller, prepared statements, and VACUUM ANALYZE after the load")
	against := func(name string, measure runner.Measure, atLeast float64) runner.Case {
		c := runner.Case{Name: name, Unit: "per second", Measure: runner.Each(measure, rivven), Limits: []runner.Limit{{Against: postgres, AtLeast: atLeast}}}
		if installed {
			c.Measure[postgres] = measure
		}
		return c
	}

	allOrders := deployed.Data{Name: ordersName, Keys: keys}
	find := against(findCase, b.Aged(allOrders), 0.7)
	find.Measure[tenth] = b.Aged(deployed.Data{Name: ordersName, Keys: keys / 10})
	find.Limits = append(find.Limits, runner.Limit{Against: tenth, AtLeast: 1 / 1.5})

	allAccounts := deployed.Data{Name: accountsName, Keys: keys}
	hot := against(hotCase, b.With(allAccounts), 0)
	hot.Limits = nil
	spread := against(spreadCase, warmed(b.With(allAccounts), warmUp), 0.6)
	spread.Measure[rivven] = warmed(b.With(deployed.Data{Name: accountsName, Keys: keys, Partitions: 4}), warmUp)
	hot.Measure[four] = spread.Measure[rivven]

	return runner.Suite{
		Name: "query", Process: runner.Jobs(process), Close: b.Close, For: deployed.For, QuickFor: deployed.QuickFor, AtDistance: deployed.AtDistance,
		Systems: []runner.System{{
			Name: rivven, Modules: []string{"github.com/hupe1980/rivven-cluster", "go.etcd.io/raft/v3", "go.etcd.io/bbolt"},
			Settings: "defaults: ringactor.Durable with 3 replicas and a cache of 64 MiB, mutual TLS 1.3 between nodes; the callers are on a fourth node, which has no replica",
		}, peer, {Name: tenth, Settings: "rivven with a tenth of the keys"}, {Name: four, Settings: "rivven with four partitions"}},
		Cases: []runner.Case{find, against(updateCase, b.With(allOrders), 1), against(transferCase, b.With(allAccounts), 1.2), hot, spread},
	}
}

func process(ctx context.Context, j deployed.Job) error {
	w := workloads[j.Data.Name]
	if j.IsServer {
		return j.Serve(ctx, w.kind)
	}
	m, err := w.open(ctx, j)
	if err != nil {
		return err
	}
	return deployed.Answer(ctx, m)
}
