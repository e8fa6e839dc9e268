package storesuite

import (
	"context"
	"time"

	"github.com/hupe1980/rivven-cluster/testkit/versus/deployed"
	"github.com/hupe1980/rivven-cluster/testkit/versus/runner"
)

const (
	rivven   = "rivven"
	postgres = deployed.Postgres
)

const (
	loadCase   = deployed.Load
	updateCase = "update/uniform"
	mixedCase  = "mixed/zipf"
	readCase   = "read"
	scanCase   = "scan"
)

const (
	callers  = 64
	memoryMB = 512
)

// Suite returns the suite "store".
func Suite() runner.Suite { return suiteOf(200_000) }

func suiteOf(keys int) runner.Suite {
	b := &deployed.Bench{}
	measure := func(ctx context.Context, r runner.Round) (runner.Sample, error) {
		return b.Measure(ctx, r, deployed.Data{Keys: keys})
	}
	measures := runner.Each(measure, rivven)
	peer, installed := deployed.Peer(createTable + "; a connection for each caller, prepared statements, binary COPY, and VACUUM ANALYZE after it")
	if installed {
		measures[postgres] = measure
	}
	against := func(name string, atLeast float64) runner.Case {
		return runner.Case{Name: name, Unit: "per second", Measure: measures, MemoryMB: memoryMB, Limits: []runner.Limit{{Against: postgres, AtLeast: atLeast}}}
	}
	return runner.Suite{
		Name: "store", Process: runner.Jobs(process), Close: b.Close, For: 5 * time.Second, QuickFor: 1500 * time.Millisecond,
		Systems: []runner.System{{
			Name: rivven, Modules: []string{"github.com/hupe1980/rivven-cluster", "go.etcd.io/raft/v3", "go.etcd.io/bbolt"},
			Settings: "defaults: ringactor.Durable with 3 replicas and a cache of 64 MiB, mutual TLS 1.3 between nodes; " +
				"the callers are on a fourth node, which has no replica; load imports JSON Lines through the admin API",
		}, peer},
		// The other cases use the keys of the last load, and the scan checks what all of them have left.
		Cases: []runner.Case{against(loadCase, 0.8), against(updateCase, 1.2), against(mixedCase, 1.5), against(readCase, 1.2), against(scanCase, 0.6)},
	}
}
