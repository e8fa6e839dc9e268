package ringsuite

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/hupe1980/rivven-cluster/ringactor/placement"
	"github.com/hupe1980/rivven-cluster/testkit/versus/runner"
)

// partitions returns new partitions of topics with a thousand each.
func partitions(count int) []placement.ReplicaSet {
	sets := make([]placement.ReplicaSet, count)
	for i := range sets {
		sets[i] = placement.ReplicaSet{Name: fmt.Sprintf("topic-%04d", i/1000), Index: uint32(i % 1000), Factor: 3}
	}
	return sets
}

// planNodes returns nodes in five zones of equal size.
func planNodes(count int) []placement.Node {
	nodes := make([]placement.Node, count)
	for i := range nodes {
		nodes[i] = placement.Node{ID: uint64(i + 1), Zone: fmt.Sprint(i % 5), Weight: 1, Status: placement.Alive}
	}
	return nodes
}

// planTime measures the plan that follows when the number of nodes changes. From 0 nodes means that the partitions are new.
func planTime(count, from, to int) runner.Measure {
	return func(_ context.Context, r runner.Round) (runner.Sample, error) {
		var run func() error
		if r.System == own {
			sets := partitions(count)
			if from > 0 {
				if _, err := plan(sets, from); err != nil {
					return runner.Sample{}, err
				}
			}
			run = func() error {
				_, err := placement.PlanReplicas(sets, planNodes(to), placement.Unlimited)
				return err
			}
		} else {
			h, err := build(r.System, to)
			if err != nil {
				return runner.Sample{}, err
			}
			list := keys(count)
			run = func() error {
				lookUp(h, list)
				return nil
			}
		}
		start := runner.OwnCPU()
		err := run()
		return runner.Sample{Value: float64(runner.OwnCPU()-start) / float64(time.Millisecond)}, err
	}
}

// plan carries out the complete plan for a number of nodes, and returns how many replicas it has placed.
func plan(sets []placement.ReplicaSet, nodes int) (int, error) {
	moves, err := placement.PlanReplicas(sets, planNodes(nodes), placement.Unlimited)
	placed := 0
	for i := range moves {
		m := &moves[i]
		at, _ := slices.BinarySearchFunc(sets, m, func(s placement.ReplicaSet, m *placement.ReplicaMove) int {
			return cmp.Or(cmp.Compare(s.Name, m.Name), cmp.Compare(s.Index, m.Index))
		})
		sets[at].Replicas = m.Replicas
		placed += len(m.Added)
	}
	return placed, err
}

func lookUp(h hasher, list []string) [][]string {
	found := make([][]string, len(list))
	for i, key := range list {
		found[i] = h.three(key)
	}
	return found
}

// planMoves adds a node to 100 others.
func planMoves(_ context.Context, r runner.Round) (runner.Sample, error) {
	const nodes = 100
	// The new node needs its share, rounded down, and no other node has to give more than that.
	bound := 3 * plannedPartitions / (nodes + 1)
	if r.System == lowerBound {
		return runner.Sample{Value: 1}, nil
	}
	if r.System == own {
		sets := partitions(plannedPartitions)
		if _, err := plan(sets, nodes); err != nil {
			return runner.Sample{}, err
		}
		moved, err := plan(sets, nodes+1)
		return runner.Sample{Value: float64(moved) / float64(bound)}, err
	}
	h, err := build(r.System, nodes)
	if err != nil {
		return runner.Sample{}, err
	}
	list := keys(plannedPartitions)
	before := lookUp(h, list)
	if err := h.add(nodeName(nodes)); err != nil {
		return runner.Sample{}, err
	}
	moved := 0
	for i, replicas := range lookUp(h, list) {
		for _, node := range replicas {
			if !slices.Contains(before[i], node) {
				moved++
			}
		}
	}
	return runner.Sample{Value: float64(moved) / float64(bound)}, nil
}
