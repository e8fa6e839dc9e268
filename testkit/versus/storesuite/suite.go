package storesuite

import (
	"github.com/hupe1980/rivven-cluster/testkit/versus/deployed"
	"github.com/hupe1980/rivven-cluster/testkit/versus/runner"
)

const (
	rivven   = "rivven"
	postgres = deployed.Postgres
	// whole is rivven with one partition.
	whole = "rivven-1-partition"
)

const (
	loadCase   = deployed.Load
	updateCase = "update/uniform"
	mixedCase  = "mixed/zipf"
	readCase   = "read"
	scanCase   = "scan"

	singleCase    = "update/single"
	crowdCase     = "update/1024"
	smallCartCase = "state/2KB"
	largeCartCase = "state/50KB"
)

const (
	callers      = 64
	crowdCallers = 1024
	memoryMB     = 512
)

// Suite returns the suite "store".
func Suite() runner.Suite { return suiteOf(200_000) }

func suiteOf(keys int) runner.Suite {
	b := &deployed.Bench{}
	peer, installed := deployed.Peer(createTable + "; " + createCarts + "; 64 connections, prepared statements, binary COPY, and VACUUM ANALYZE after it")
	both := func(name string, measure runner.Measure) runner.Case {
		c := runner.Case{Name: name, Unit: "per second", Measure: runner.Each(measure, rivven), MemoryMB: memoryMB}
		if installed {
			c.Measure[postgres] = measure
		}
		return c
	}
	against := func(name string, measure runner.Measure, atLeast float64) runner.Case {
		c := both(name, measure)
		c.Limits = []runner.Limit{{Against: postgres, AtLeast: atLeast}}
		return c
	}
	all := b.With(deployed.Data{Keys: keys})
	crowd := both(crowdCase, all)
	crowd.Measure[rivven], crowd.Measure[whole] = b.With(deployed.Data{Keys: keys, Partitions: 16}), b.With(deployed.Data{Keys: keys, Partitions: 1})
	small := both(smallCartCase, b.With(deployed.Data{Name: smallCartCase, Keys: max(keys/10, callers)}))
	large := both(largeCartCase, b.With(deployed.Data{Name: largeCartCase, Keys: max(keys/200, callers)}))
	single := both(singleCase, all)
	single.Slow, crowd.Slow, small.Slow, large.Slow = true, true, true, true
	crowd.LoopbackOnly = true
	return runner.Suite{
		Name: "store", Process: runner.Jobs(process), Close: b.Close, For: deployed.For, QuickFor: deployed.QuickFor,
		AtDistance: deployed.AtDistance + "; " + crowdCase + " is left out, because PostgreSQL's 64 connections would decide it",
		Systems: []runner.System{{
			Name: rivven, Modules: []string{"github.com/hupe1980/rivven-cluster", "go.etcd.io/raft/v3", "go.etcd.io/bbolt"},
			Settings: "defaults: ringactor.Durable with 3 replicas and a cache of 64 MiB, mutual TLS 1.3 between nodes; " +
				"the callers are on a fourth node, which has no replica; load imports JSON Lines through the admin API",
		}, peer, {Name: whole, Settings: "rivven with one partition"}},
		// Up to the scan, the cases use the keys of the last load, and the scan checks what all of them have left.
		Cases: []runner.Case{
			against(loadCase, all, 0.8), against(updateCase, all, 1.2), against(mixedCase, all, 1.5), against(readCase, all, 1.2),
			against(scanCase, b.Aged(deployed.Data{Keys: keys}), 0.6), single, crowd, small, large,
		},
	}
}
