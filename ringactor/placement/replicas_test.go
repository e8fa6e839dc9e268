package placement

import (
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/hupe1980/rivven-cluster/actors/live"
)

func plan(t testing.TB, sets []ReplicaSet, nodes []Node, limit int) []ReplicaMove {
	t.Helper()
	moves, err := PlanReplicas(sets, nodes, limit)
	if err != nil {
		t.Fatal(err)
	}
	return moves
}

// carryOut makes moves and returns the partitions after them.
func carryOut(t testing.TB, sets []ReplicaSet, moves []ReplicaMove) []ReplicaSet {
	t.Helper()
	sets = slices.Clone(sets)
	for _, m := range moves {
		i := slices.IndexFunc(sets, func(s ReplicaSet) bool { return s.Name == m.Name && s.Index == m.Index })
		set := &sets[i]
		after := slices.DeleteFunc(slices.Clone(set.Replicas), func(id uint64) bool { return slices.Contains(m.Removed, id) })
		after = append(after, m.Added...)
		slices.Sort(after)
		if !slices.Equal(after, m.Replicas) {
			t.Fatalf("%+v of %v leads to %v", m, set.Replicas, after)
		}
		if len(after) < len(set.Replicas) || len(slices.Compact(after)) != len(after) {
			t.Fatalf("%+v of %v removes a replica without another in its place", m, set.Replicas)
		}
		if len(m.Added) > 1 && m.Reason != Assign && !m.Reason.isUrgent() {
			t.Fatalf("%+v changes several replicas at a time", m)
		}
		set.Replicas = m.Replicas
		set.Wiped = nil
	}
	return sets
}

func replicaLoads(sets []ReplicaSet) map[uint64]int {
	loads := map[uint64]int{}
	for _, set := range sets {
		for _, id := range set.Replicas {
			loads[id]++
		}
	}
	return loads
}

// moved returns how many replicas of after are on nodes that had none in before.
func moved(before, after []ReplicaSet) int {
	count := 0
	for i := range after {
		for _, id := range after[i].Replicas {
			if !slices.Contains(before[i].Replicas, id) {
				count++
			}
		}
	}
	return count
}

// exactPlan tries all assignments. It returns the lowest cost, and the fewest moves with which an assignment has it.
type exactPlan struct {
	sets    []ReplicaSet
	nodes   []Node // all eligible
	cost    func(loads map[uint64]int) int
	loads   map[uint64]int
	least   int
	fewest  int
	choices map[int][][]uint64 // by replication factor
}

func (e *exactPlan) solve(at, moves int) {
	if at == 0 {
		e.least, e.fewest, e.loads = math.MaxInt, math.MaxInt, map[uint64]int{}
		e.choices = map[int][][]uint64{}
		for _, set := range e.sets {
			e.choices[set.Factor] = e.subsets(set.Factor, 0, limitPerZone(e.nodes, set.Factor), nil)
		}
	}
	if at == len(e.sets) {
		if c := e.cost(e.loads); c < e.least || c == e.least && moves < e.fewest {
			e.least, e.fewest = c, moves
		}
		return
	}
	for _, choice := range e.choices[e.sets[at].Factor] {
		added := 0
		for _, id := range choice {
			e.loads[id]++
			if !slices.Contains(e.sets[at].Replicas, id) {
				added++
			}
		}
		e.solve(at+1, moves+added)
		for _, id := range choice {
			e.loads[id]--
		}
	}
}

// subsets returns all sets of nodes with at most limit in one zone.
func (e *exactPlan) subsets(size, from, limit int, chosen []uint64) [][]uint64 {
	if size == 0 {
		return [][]uint64{slices.Clone(chosen)}
	}
	var all [][]uint64
	for i := from; i < len(e.nodes); i++ {
		inZone := 0
		for _, n := range e.nodes {
			if n.Zone == e.nodes[i].Zone && slices.Contains(chosen, n.ID) {
				inZone++
			}
		}
		if inZone < limit {
			all = append(all, e.subsets(size-1, i+1, limit, append(chosen, e.nodes[i].ID))...)
		}
	}
	return all
}

// drawReplicas returns up to 5 nodes, some of which must be emptied, and partitions that are placed at random.
func drawReplicas(rt *rapid.T, zones, maxWeight int) ([]ReplicaSet, []Node, []Node) {
	nodes := make([]Node, rapid.IntRange(2, 5).Draw(rt, "nodes"))
	var eligible []Node
	for i := range nodes {
		nodes[i] = Node{
			ID: uint64(i + 1), Zone: fmt.Sprint(rapid.IntRange(1, zones).Draw(rt, "zone")), Weight: uint32(rapid.IntRange(1, maxWeight).Draw(rt, "weight")),
			Status: rapid.SampledFrom([]Status{Alive, Alive, Alive, Alive, Alive, Lost, Left}).Draw(rt, "status"), Drain: rapid.IntRange(0, 7).Draw(rt, "drain") == 0,
		}
		if nodes[i].eligible() {
			eligible = append(eligible, nodes[i])
		}
	}
	if len(eligible) == 0 {
		nodes[0].Status, nodes[0].Drain = Alive, false
		eligible = nodes[:1]
	}
	sets := make([]ReplicaSet, rapid.IntRange(1, 5).Draw(rt, "partitions"))
	for i := range sets {
		factor := rapid.IntRange(1, min(3, len(eligible))).Draw(rt, "factor")
		sets[i] = ReplicaSet{Name: "t", Index: uint32(i), Factor: factor}
		order := rapid.Permutation([]uint64{1, 2, 3, 4, 5}).Draw(rt, "replicas") // some of the nodes may be unknown
		sets[i].Replicas = order[:rapid.SampledFrom([]int{factor, factor, factor, factor, 0, 1}).Draw(rt, "placed")]
	}
	return sets, nodes, eligible
}

func limitPerZone(nodes []Node, factor int) int {
	for limit := 1; ; limit++ {
		room, seen := 0, map[string]int{}
		for _, n := range nodes {
			if seen[n.Zone]++; seen[n.Zone] <= limit {
				room++
			}
		}
		if room >= factor {
			return limit
		}
	}
}

func TestReplicasAreSpreadWithTheFewestMoves(t *testing.T) {
	rapid.Check(t, func(rt *rapid.T) {
		sets, nodes, eligible := drawReplicas(rt, 1, 1)
		exact := exactPlan{sets: sets, nodes: eligible, cost: func(loads map[uint64]int) int {
			return spread(loads, nodes)
		}}
		exact.solve(0, 0)
		after := carryOut(t, sets, plan(t, sets, nodes, Unlimited))
		if cost, moves := exact.cost(replicaLoads(after)), moved(sets, after); cost != exact.least || moves != exact.fewest {
			rt.Fatalf("%d moves lead to loads %v with spread %d, but %d moves with spread %d are possible\nbefore %+v\nafter %+v\nnodes %+v",
				moves, replicaLoads(after), cost, exact.fewest, exact.least, sets, after, nodes)
		}
	})
}

func TestReplicasFollowWeightsWithTheFewestMoves(t *testing.T) {
	rapid.Check(t, func(rt *rapid.T) {
		sets, nodes, eligible := drawReplicas(rt, 3, 4)
		s, err := newReplicaSolver(sets, nodes)
		if err != nil {
			rt.Fatal(err)
		}
		s.computeShares()
		exact := exactPlan{sets: sets, nodes: eligible, cost: func(loads map[uint64]int) int {
			outside := 0
			inZone := make([]int, s.zones)
			for n := range eligible {
				at, load := s.index[eligible[n].ID], loads[eligible[n].ID]
				outside += max(0, load-s.nodeBounds[at].high, s.nodeBounds[at].low-load)
				inZone[s.zone[at]] += load
			}
			for z, load := range inZone {
				outside += max(0, load-s.zoneBounds[z].high, s.zoneBounds[z].low-load)
			}
			return outside
		}}
		exact.solve(0, 0)
		after := carryOut(t, sets, plan(t, sets, nodes, Unlimited))
		if cost, moves := exact.cost(replicaLoads(after)), moved(sets, after); cost != 0 || exact.least != 0 || moves != exact.fewest {
			rt.Fatalf("%d moves lead to loads %v, %d outside of the shares %v and %v, but %d moves with %d are possible\nbefore %+v\nafter %+v\nnodes %+v",
				moves, replicaLoads(after), cost, s.nodeBounds, s.zoneBounds, exact.fewest, exact.least, sets, after, nodes)
		}
	})
}

// Nodes 2 and 3 are the first to have their shares rounded up, but there aren't enough partitions to give both two replicas.
func TestZonesGetTheirSharesWithMixedFactors(t *testing.T) {
	nodes := []Node{
		{ID: 1, Zone: "a", Weight: 1, Status: Alive, Drain: true},
		{ID: 2, Zone: "b", Weight: 2, Status: Alive},
		{ID: 3, Zone: "c", Weight: 2, Status: Alive},
		{ID: 4, Zone: "c", Weight: 1, Status: Alive},
		{ID: 5, Zone: "b", Weight: 1, Status: Alive},
	}
	sets := []ReplicaSet{
		{Name: "t", Index: 0, Factor: 1, Replicas: []uint64{1}},
		{Name: "t", Index: 1, Factor: 3, Replicas: []uint64{1, 2, 3}},
	}
	after := carryOut(t, sets, plan(t, sets, nodes, Unlimited))
	loads := replicaLoads(after)
	if loads[2]+loads[5] != 2 || loads[3]+loads[4] != 2 || moved(sets, after) != 2 {
		t.Errorf("%d moves lead to the loads %v, want 2 moves and 2 replicas in each zone", moved(sets, after), loads)
	}
	if moves := plan(t, after, nodes, Unlimited); len(moves) > 0 {
		t.Errorf("the next plan has %+v", moves)
	}
}

// TestReplicaMovesConverge carries out plans a few moves at a time, which finish in any order. With a second topic the ceilings apply, and the first plan no longer has the exact
// number of moves.
func TestReplicaMovesConverge(t *testing.T) {
	rapid.Check(t, func(rt *rapid.T) {
		sets, nodes, _ := drawReplicas(rt, 3, 3)
		rest, more := 0, rapid.SampledFrom([]string{"t", "more"}).Draw(rt, "topic")
		for i := range rapid.IntRange(0, 20).Draw(rt, "more") {
			sets = append(sets, ReplicaSet{Name: more, Index: uint32(100 + i), Factor: 2, Replicas: []uint64{uint64(i%3 + 1), 4}})
		}
		for _, m := range plan(t, sets, nodes, Unlimited) {
			rest += len(m.Added)
		}
		first, spare := slices.Clone(sets), 3+rest/2
		limit := rapid.IntRange(1, 4).Draw(rt, "limit")
		for {
			moves := plan(t, sets, nodes, limit)
			sets = carryOut(t, sets, moves)
			for _, m := range moves {
				rest -= len(m.Added)
				i := slices.IndexFunc(sets, func(s ReplicaSet) bool { return s.Name == m.Name && s.Index == m.Index })
				sets[i].InFlight = true
			}
			if rest < -spare {
				rt.Fatalf("the plans keep moving replicas\nbefore %+v\nnodes %+v", first, nodes)
			}
			var inFlight []int
			for i := range sets {
				if sets[i].InFlight {
					inFlight = append(inFlight, i)
				}
			}
			if len(inFlight) == 0 {
				break
			}
			for _, i := range inFlight[:rapid.IntRange(1, len(inFlight)).Draw(rt, "finished")] {
				sets[i].InFlight = false
			}
		}
		if rest != 0 && more == "t" {
			rt.Fatalf("the complete plan has %d more replicas to add than the plans that were carried out\nbefore %+v\nplan %+v\nafter %+v\nnodes %+v",
				rest, first, plan(t, first, nodes, Unlimited), sets, nodes)
		}
		if moves := plan(t, sets, nodes, Unlimited); len(moves) > 0 {
			rt.Fatalf("after the last move the complete plan has %+v", moves)
		}
	})
}

// TestReplicasStayWhereNothingCanMove has nodes that are down for a while, get nothing new, or don't run the kind.
func TestReplicasStayWhereNothingCanMove(t *testing.T) {
	rapid.Check(t, func(rt *rapid.T) {
		sets, nodes, _ := drawReplicas(rt, 3, 3)
		for i := range nodes {
			switch rapid.IntRange(0, 5).Draw(rt, "state") {
			case 0:
				nodes[i].Status = Dead
			case 1:
				nodes[i].Status = Unreachable
			case 2:
				nodes[i].Weight = 0
			case 3:
				nodes[i].Kinds = []string{"k"}
			}
		}
		for i := range sets {
			if rapid.Bool().Draw(rt, "restricted") {
				sets[i].Kind = "k"
			}
		}
		moves := plan(t, sets, nodes, Unlimited)
		after := carryOut(t, sets, moves)
		for _, m := range moves {
			set := sets[slices.IndexFunc(sets, func(s ReplicaSet) bool { return s.Name == m.Name && s.Index == m.Index })]
			for _, id := range m.Added {
				if n := nodes[id-1]; !n.eligible() || set.Kind != "" && !slices.Contains(n.Kinds, set.Kind) {
					rt.Fatalf("%+v adds a replica to %+v", m, n)
				}
			}
			for _, id := range m.Removed {
				if int(id) <= len(nodes) && !nodes[id-1].eligible() && !nodes[id-1].lost() && !nodes[id-1].Drain && set.Kind == "" {
					rt.Fatalf("%+v removes a replica from %+v, which may come back", m, nodes[id-1])
				}
			}
		}
		// The shares of nodes that are down can't always be kept, so a plan may lead to another one, but not for ever.
		for range 3 {
			after = carryOut(t, after, plan(t, after, nodes, Unlimited))
		}
		if again := plan(t, after, nodes, Unlimited); len(again) > 0 {
			rt.Fatalf("after %+v of %+v on %+v and three more plans there is %+v", moves, sets, nodes, again)
		}
	})
}

// TestWipedReplicasAreReplacedDuringAMove has replicas without data in partitions whose last move is in progress. It can't end without them, wherever the plan would have them.
func TestWipedReplicasAreReplacedDuringAMove(t *testing.T) {
	rapid.Check(t, func(rt *rapid.T) {
		sets, nodes, _ := drawReplicas(rt, 3, 3)
		for i := range sets {
			if set := &sets[i]; len(set.Replicas) > 0 {
				set.InFlight, set.Wiped = true, []uint64{rapid.SampledFrom(set.Replicas).Draw(rt, "wiped")}
			}
		}
		moves := plan(t, sets, nodes, len(sets))
		for _, set := range sets {
			for _, wiped := range set.Wiped {
				if !slices.ContainsFunc(moves, func(m ReplicaMove) bool {
					return m.Name == set.Name && m.Index == set.Index && slices.Contains(m.Removed, wiped)
				}) {
					rt.Fatalf("%+v stays as it is: %+v", set, moves)
				}
			}
		}
	})
}

// A move to a dead node never ends, so a drain of that node must not wait for it.
func TestDrainOfADeadNodeDoesNotWaitForAMove(t *testing.T) {
	sets := []ReplicaSet{{Name: "k", Factor: 3, Replicas: []uint64{1, 2, 3}, InFlight: true}}
	for _, c := range []struct {
		status Status
		drain  bool
		third  uint64
	}{{Dead, true, 4}, {Dead, false, 3}, {Unreachable, true, 3}, {Alive, true, 3}} {
		nodes := []Node{{ID: 3, Weight: 1, Status: c.status, Drain: c.drain}}
		for _, id := range []uint64{1, 2, 4} {
			nodes = append(nodes, Node{ID: id, Weight: 1, Status: Alive})
		}
		if got := carryOut(t, sets, plan(t, sets, nodes, 1))[0].Replicas; !slices.Equal(got, []uint64{1, 2, c.third}) {
			t.Errorf("%+v: the replicas are %v", c, got)
		}
	}
}

func TestReplicaPlanDoesNotDependOnTheOrderOfTheInput(t *testing.T) {
	rapid.Check(t, func(rt *rapid.T) {
		sets, nodes, _ := drawReplicas(rt, 3, 3)
		first := plan(t, sets, nodes, Unlimited)
		rng := rand.New(rand.NewPCG(rapid.Uint64().Draw(rt, "seed"), 0))
		rng.Shuffle(len(sets), func(i, j int) { sets[i], sets[j] = sets[j], sets[i] })
		rng.Shuffle(len(nodes), func(i, j int) { nodes[i], nodes[j] = nodes[j], nodes[i] })
		if second := plan(t, sets, nodes, Unlimited); fmt.Sprint(first) != fmt.Sprint(second) {
			rt.Fatalf("plans differ:\n%+v\n%+v", first, second)
		}
	})
}

// newReplicaSets returns partitions of several topics, without replicas.
func newReplicaSets(count int) []ReplicaSet {
	sets := make([]ReplicaSet, count)
	for i := range sets {
		sets[i] = ReplicaSet{Name: fmt.Sprintf("topic-%04d", i/1000), Index: uint32(i % 1000), Factor: 3}
	}
	return sets
}

// assign gives new partitions their replicas.
func assign(t testing.TB, sets []ReplicaSet, nodes []Node) {
	for i, m := range plan(t, sets, nodes, Unlimited) {
		sets[i].Replicas = m.Replicas
	}
}

// BenchmarkReplicas measures processor time of the whole process, because the time on the clock depends on what else runs.
func BenchmarkReplicas(b *testing.B) {
	nodes := equalNodes(101, 5)
	measure := func(name string, sets []ReplicaSet, nodes []Node) {
		b.Run(name, func(b *testing.B) {
			start := processorTime(b)
			moves := 0
			for b.Loop() {
				moves = len(plan(b, sets, nodes, Unlimited))
			}
			b.ReportMetric(float64((processorTime(b)-start).Microseconds())/1000/float64(b.N), "cpu-ms/op")
			b.ReportMetric(float64(moves), "moves")
		})
	}
	measure("create/1000000", newReplicaSets(1_000_000), nodes)
	sets := newReplicaSets(100_000)
	assign(b, sets, nodes[:100])
	measure("unchanged/100000", sets, nodes[:100])
	measure("add/100000", sets, nodes)
	measure("remove/100000", sets, nodes[:99])
}

func processorTime(b *testing.B) time.Duration {
	used, known := new(live.Env).ProcessorTime()
	if !known {
		b.Skip("this system doesn't tell the processor time")
	}
	return used
}
