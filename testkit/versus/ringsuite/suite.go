package ringsuite

import (
	"fmt"

	"github.com/hupe1980/rivven-cluster/testkit/versus/runner"
)

const own, boundedLoads, ketama, stathat, lowerBound = "rivven", "buraksezer", "serialx", "stathat", "lower-bound"

// Suite is the ring suite.
func Suite() runner.Suite {
	return runner.Suite{Name: "ring", Cases: cases(), Systems: []runner.System{
		{Name: own, Modules: []string{"github.com/hupe1980/rivven-cluster"}, Settings: "ring.New(ring.DefaultVirtualNodes); plan-…: placement.PlanReplicas, 100 nodes in 5 zones; " + conditions},
		{Name: boundedLoads, Modules: []string{"github.com/buraksezer/consistent"}, Settings: "the defaults: 271 partitions, 20 virtual nodes, load 1.25, which is for at most 271 nodes; xxhash, as in its example"},
		{Name: ketama, Modules: []string{"github.com/serialx/hashring"}, Settings: "hashring.New, which has no settings"},
		{Name: stathat, Modules: []string{"stathat.com/c/consistent"}, Settings: "consistent.New, 20 virtual nodes"},
		{Name: lowerBound, Settings: "the fewest replicas that have to move for an even spread"},
	}}
}

// conditions are said once.
const conditions = `times are processor time of the process. peak: keys of the node with most, by the mean, of 200,000. moved-…: keys that
    change their node, by the keys of one node. plan-…/P=…: three replicas for each of P partitions; the hash libraries look up three nodes for
    each partition again. plan-moves: replicas that move when a node is added, by the lowest number for an even spread, which the hash libraries
    don't have, so they can be below 1`

const (
	plannedPartitions = 100_000
	createdPartitions = 1_000_000
)

func cases() []runner.Case {
	hashers := []string{own, boundedLoads, ketama, stathat}
	var cases []runner.Case
	add := func(name, unit string, measure runner.Measure, systems []string, limits ...runner.Limit) {
		cases = append(cases, runner.Case{Name: name, Unit: unit, Measure: runner.Each(measure, systems...), Limits: limits})
	}
	for _, n := range []int{10, 100, 1000} {
		at := fmt.Sprintf("/N=%d", n)
		hashers := hashers
		if n > 271 {
			hashers = []string{own, ketama, stathat}
		}
		add("lookup"+at, "ns", lookup(n), hashers)
		add("allocs"+at, "1/lookup", allocations(n), hashers, runner.Limit{AtMost: 0.01})
		add("replicas3"+at, "ns", replicas3(n), hashers)
		add("add"+at, "us", addNode(n), hashers)
		add("memory"+at, "KiB", memory(n), hashers)
		add("peak"+at, "x mean", peak(n), hashers)
		add("moved-add"+at, "x ideal", moved(n, true), hashers)
		add("moved-remove"+at, "x ideal", moved(n, false), hashers)
	}
	at := fmt.Sprintf("/P=%d", plannedPartitions)
	add("plan-none"+at, "ms", planTime(plannedPartitions, 100, 100), []string{own}, runner.Limit{AtMost: 50})
	add(fmt.Sprintf("plan-create/P=%d", createdPartitions), "ms", planTime(createdPartitions, 0, 100), []string{own, ketama, stathat}, runner.Limit{AtMost: 2000})
	add("plan-add"+at, "ms", planTime(plannedPartitions, 99, 100), hashers, runner.Limit{AtMost: 250})
	add("plan-remove"+at, "ms", planTime(plannedPartitions, 100, 99), hashers, runner.Limit{AtMost: 250})
	add("plan-moves"+at, "x bound", planMoves, append(hashers, lowerBound), runner.Limit{AtMost: 1})
	return cases
}
