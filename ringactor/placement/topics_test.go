package placement

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/hupe1980/rivven-cluster/internal/fortests/await"
)

// overCeiling returns a node that stores or leads more than twice its share of a topic, or "". The nodes are eligible, and the replication factor is at most the number of zones, which
// weigh the same, or there is one zone.
func overCeiling(table []Partition, nodes []Node, leaders bool) string {
	byTopic := map[string][]Partition{}
	for _, p := range table {
		byTopic[p.Topic] = append(byTopic[p.Topic], p)
	}
	for name, topic := range byTopic {
		stored, led := loads(topic)
		factor := len(topic[0].Replicas)
		for _, n := range nodes {
			zones, all, inZone := map[string]bool{}, 0, 0
			for _, other := range nodes {
				zones[other.Zone] = true
				if all += int(other.Weight); other.Zone == n.Zone {
					inZone += int(other.Weight)
				}
			}
			has, total := stored[n.ID], len(topic)*factor
			if leaders {
				has, total = led[n.ID], len(topic)
			} else if factor == len(zones) {
				total, all = len(topic), inZone
			}
			if ceiling := (2*total*int(n.Weight) + all - 1) / all; has > ceiling {
				return fmt.Sprintf("node %d has %d of topic %s, want at most %d", n.ID, has, name, ceiling)
			}
		}
	}
	return ""
}

// withReplicas returns the table with the replicas of sets, which are in the same order. A partition whose leader has moved is led by its first replica.
func withReplicas(table []Partition, sets []ReplicaSet) []Partition {
	table = slices.Clone(table)
	for i := range table {
		p := &table[i]
		if p.Replicas, p.ISR = sets[i].Replicas, sets[i].Replicas; !slices.Contains(p.ISR, p.Leader) {
			p.Leader = p.ISR[0]
		}
	}
	return table
}

// settle carries out the plans for replicas and leaders. It checks that they reach the ceilings and the shares, that nothing is left to plan, and that a few moves at a time also get there.
func settle(t *testing.T, table []Partition, nodes []Node, limit int) (after []Partition, moves int) {
	t.Helper()
	up := slices.DeleteFunc(slices.Clone(nodes), func(n Node) bool { return !n.eligible() })
	before := setsOf(table)
	all := plan(t, before, nodes, Unlimited)
	sets := carryOut(t, before, all)
	if again := plan(t, sets, nodes, Unlimited); len(again) > 0 {
		t.Fatalf("a second plan has %+v", again)
	}
	s, err := newReplicaSolver(sets, nodes)
	if err != nil {
		t.Fatal(err)
	}
	s.computeShares()
	for n, b := range s.nodeBounds {
		if s.loads[n] < b.low || s.loads[n] > b.high {
			t.Fatalf("the nodes store %v, want %v", s.loads, s.nodeBounds)
		}
	}
	stepwise := before
	for made := 0; ; {
		step := plan(t, stepwise, nodes, limit)
		if len(step) == 0 {
			break
		}
		if made += len(step); made > len(all)+len(all)/2+3 {
			t.Fatalf("%d moves step by step, and %d at once", made, len(all))
		}
		stepwise = carryOut(t, stepwise, step)
	}
	after, _ = solve(t, withReplicas(table, sets), nodes, Config{BalanceLeaders: true})
	if over := overCeiling(after, up, false) + overCeiling(withReplicas(table, stepwise), up, false); over != "" {
		t.Fatalf("replicas: %s", over)
	}
	if over := overCeiling(after, up, true); over != "" {
		t.Fatalf("leaders: %s", over)
	}
	if _, again := solve(t, after, nodes, Config{BalanceLeaders: true}); len(again.Moves) > 0 {
		t.Fatalf("a second plan has %+v", again.Moves)
	}
	return after, len(all)
}

func TestSolveSpreadsATopicAfterAJoin(t *testing.T) {
	nodes := equalNodes(13, 3)
	var table []Partition
	for topic := range 20 {
		table, _ = solve(t, append(table, newTopic(fmt.Sprint("t", topic), 24, 3)...), nodes[:12], Config{})
	}
	table, _ = solve(t, append(table, newTopic("new", 24, 3)...), nodes, Config{})
	for _, leaders := range []bool{false, true} {
		if over := overCeiling(table[20*24:], nodes, leaders); over != "" {
			t.Errorf("leaders %t: %s", leaders, over)
		}
	}
	settle(t, table, nodes, 8)
}

// lumpyTable returns topics that each lie on one node of every zone and have one leader. The totals of nodes from equalNodes are even if there are as many topics as nodes.
func lumpyTable(topics, partitions, nodes, zones int) []Partition {
	table := make([]Partition, 0, topics*partitions)
	for topic := range topics {
		added := newTopic(fmt.Sprintf("t%06d", topic), partitions, 3)
		replicas := make([]uint64, min(3, zones))
		for k := range replicas {
			replicas[k] = uint64((topic+k)%nodes + 1)
		}
		for i := range added {
			added[i].Replicas, added[i].ISR, added[i].Leader = replicas, replicas, replicas[0]
		}
		table = append(table, added...)
	}
	return table
}

func TestLumpyTopicsAreMendedThoughTheTotalsAreEven(t *testing.T) {
	nodes, table := equalNodes(12, 3), lumpyTable(12, 24, 12, 3)
	sets := setsOf(table)
	for _, m := range plan(t, sets, nodes, Unlimited) {
		if m.Reason != ReplicaBalance {
			t.Fatalf("%+v, want the reason %v", m, ReplicaBalance)
		}
	}
	if _, moves := settle(t, table, nodes, 8); moves > 12*3*12*11/10 {
		t.Errorf("%d moves, where each of 36 lumps has 12 replicas too many", moves)
	}
	_, leaders := solve(t, table, nodes, Config{BalanceLeaders: true})
	if len(leaders.Moves) == 0 || slices.ContainsFunc(leaders.Moves, func(m Move) bool { return m.Reason != LeaderBalance }) {
		t.Errorf("the leaders move by %+v", leaders.Moves)
	}
	for i := range sets {
		sets[i].Pinned = true
	}
	if moves := plan(t, sets, nodes, Unlimited); len(moves) > 0 {
		t.Errorf("pinned partitions move: %+v", moves)
	}
}

func TestTopicsStaySpreadWhileNodesComeAndGo(t *testing.T) {
	for seed := range uint64(await.Scale(10, 100)) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			rng := rand.New(rand.NewPCG(seed, 0))
			zones := 1 + 2*rng.IntN(2)
			pool := equalNodes(30, zones)
			for i := range pool {
				pool[i].Weight += uint32(i / 3 % 2 * int(seed%2))
			}
			nodes := pool[:9+3*rng.IntN(4)]
			table, _ := settle(t, lumpyTable(rng.IntN(8), 1+rng.IntN(20), len(nodes), 3), nodes, 4)
			for topic := range 3 + rng.IntN(20) {
				table = create(t, table, newTopic(fmt.Sprint("u", topic), []int{1, 2, 3, 10, 24}[rng.IntN(5)], 3), nodes)
			}
			table, _ = settle(t, table, nodes, 4)
			for range 4 {
				n := &nodes[rng.IntN(len(nodes))]
				switch status := n.Status; rng.IntN(4) {
				case 0:
					n.Status = min(status, Dead)
					if moves := plan(t, setsOf(table), nodes, Unlimited); status == Alive && len(moves) > 0 {
						t.Fatalf("node %d is down: %+v", n.ID, moves)
					}
					table, _ = solve(t, table, nodes, Config{})
					n.Status = status
				case 1:
					if !slices.ContainsFunc(nodes, func(n Node) bool { return n.Drain }) {
						n.Drain = true
					}
				default:
					nodes = pool[:len(nodes)+1]
				}
				table, _ = settle(t, table, nodes, 1+rng.IntN(8))
			}
		})
	}
}

// TestPlansForSeveralTopicsComeToAnEnd has pins, kinds, racks, and nodes that are down, so that the ceilings often can't be reached.
func TestPlansForSeveralTopicsComeToAnEnd(t *testing.T) {
	seeds := []uint64{14925} // its moves go round in circles unless those that make room come first
	for seed := range uint64(await.Scale(100, 1000)) {
		seeds = append(seeds, seed)
	}
	for _, seed := range seeds {
		rng := rand.New(rand.NewPCG(seed, 0))
		nodes := equalNodes(4+rng.IntN(9), 1+rng.IntN(3))
		for i := range nodes {
			nodes[i].Weight, nodes[i].Rack = uint32(1+rng.IntN(3)), []string{"", "a", "b"}[rng.IntN(3)]
			nodes[i].Kinds = []string{"k"}[:min(1, rng.IntN(4))]
			if rng.IntN(10) == 0 {
				nodes[i].Status = []Status{Dead, Lost}[rng.IntN(2)]
			}
		}
		var sets []ReplicaSet
		for topic := range 2 + rng.IntN(5) {
			set, order := ReplicaSet{Name: fmt.Sprint(topic), Factor: 1 + rng.IntN(3), Kind: []string{"", "", "k"}[rng.IntN(3)]}, rng.Perm(len(nodes))
			for range 1 + rng.IntN(8) {
				set.Index, set.Replicas, set.Pinned = set.Index+1, nil, seed%2 == 0 && rng.IntN(6) == 0
				for _, k := range rng.Perm(4)[:set.Factor] {
					set.Replicas = append(set.Replicas, nodes[order[k]].ID)
				}
				sets = append(sets, set)
			}
		}
		limit := 1 + rng.IntN(6)
		for made := 0; ; {
			moves := plan(t, sets, nodes, limit)
			if len(moves) == 0 {
				break
			}
			if made += len(moves); made > 6*len(sets) {
				t.Errorf("seed %d: after %d moves of %d partitions there is %+v", seed, made, len(sets), moves)
				break
			}
			sets = carryOut(t, sets, moves)
		}
	}
}

func TestAnElectionPrefersNodesBelowTheirCeiling(t *testing.T) {
	nodes, table := equalNodes(6, 1), newTopic("t", 2, 3)
	table = append(table, newTopic("u", 3, 1)...)
	for i, replicas := range [][]uint64{{1, 2, 3}, {2, 4, 5}, {3}, {3}, {3}} {
		table[i].Replicas, table[i].ISR, table[i].Leader = replicas, replicas, replicas[0]
	}
	nodes[0].Status = Dead
	if table, _ = solve(t, table, nodes, Config{}); table[0].Leader != 3 {
		t.Errorf("node %d leads, want 3, because node 2 leads the topic's other partition", table[0].Leader)
	}
}

func TestAJoinMovesLittleMoreThanTheNewShare(t *testing.T) {
	for seed := range uint64(await.Scale(5, 40)) {
		rng := rand.New(rand.NewPCG(seed, 0))
		pool, size := equalNodes(30, 1+2*rng.IntN(2)), 6+3*rng.IntN(5)
		var table []Partition
		for topic := range 40 {
			table = create(t, table, newTopic(fmt.Sprint("t", topic), []int{1, 2, 3, 10, 24}[rng.IntN(5)], 3), pool[:size])
		}
		sets := setsOf(table)
		for range 8 {
			size++
			moves := plan(t, sets, pool[:size], Unlimited)
			sets = carryOut(t, sets, moves)
			if least := replicaLoads(sets)[uint64(size)]; 10*len(moves) > 11*least {
				t.Errorf("seed %d: %d moves give node %d its %d replicas", seed, len(moves), size, least)
			}
		}
	}
}

func BenchmarkManyTopics(b *testing.B) {
	for _, c := range []struct{ topics, nodes int }{{10_000, 10}, {100_000, 100}} {
		nodes := equalNodes(c.nodes+1, 5)
		table := lumpyTable(c.topics, 10, c.nodes, 3)
		measure := func(name string, run func() int) {
			b.Run(fmt.Sprintf("%s/%d", name, len(table)), func(b *testing.B) {
				b.ReportAllocs()
				start, moves := processorTime(b), 0
				for b.Loop() {
					moves = run()
				}
				b.ReportMetric(float64((processorTime(b)-start).Milliseconds())/float64(b.N), "cpu-ms/op")
				b.ReportMetric(float64(moves), "moves")
			})
		}
		for _, event := range []struct {
			name  string
			nodes []Node
		}{{"mend", nodes[:c.nodes]}, {"unchanged", nodes[:c.nodes]}, {"join", nodes}, {"leave", nodes[1:]}} {
			sets := setsOf(table)
			var replicas []ReplicaMove
			var leaders Plan
			measure(event.name+"/replicas", func() int {
				replicas = plan(b, sets, event.nodes, Unlimited)
				return len(replicas)
			})
			at := func(name string, index uint32) int {
				i, _ := slices.BinarySearchFunc(table, Partition{Topic: name, Index: index}, func(a, b Partition) int { return comparePartitions(&a, &b) })
				return i
			}
			for _, m := range replicas {
				sets[at(m.Name, m.Index)].Replicas = m.Replicas
			}
			table = withReplicas(table, sets)
			measure(event.name+"/leaders", func() int {
				var err error
				if leaders, err = Solve(table, event.nodes, Config{BalanceLeaders: true}); err != nil {
					b.Fatal(err)
				}
				return len(leaders.Moves)
			})
			for _, m := range leaders.Moves {
				table[at(m.Topic, m.Index)].Leader = m.Leader
			}
		}
	}
}
