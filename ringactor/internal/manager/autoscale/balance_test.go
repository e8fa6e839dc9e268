package autoscale

import (
	"math/rand/v2"
	"slices"
	"testing"
)

func nodes(count int, processors uint32) (all []Node) {
	for id := range uint64(count) {
		all = append(all, Node{ID: id + 1, Weight: 1, Processors: processors, Kinds: []string{"k"}, FreeBytes: 1 << 40})
	}
	return all
}

// led returns a partition on three nodes whose load has lasted.
func led(index uint32, leader uint64, busy uint32) Partition {
	return Partition{
		Kind: "k", Index: index, Replicas: []uint64{1, 2, 3}, Leader: leader, Preferred: leader, Busy: busy, Sustained: busy, MaySplit: true, Quiet: true,
	}
}

func changed(p Partition, change func(*Partition)) Partition {
	change(&p)
	return p
}

// crowded has a busy node 1, whose followers are busy too, and an idle node 4.
func crowded() []Partition {
	return []Partition{led(0, 1, 480), led(1, 1, 480), led(2, 2, 650), changed(led(3, 3, 650), func(p *Partition) { p.Replicas[0] = 4 })}
}

func zoned(zones ...string) []Node {
	all := nodes(len(zones), 1)
	for i, zone := range zones {
		all[i].Zone = zone
	}
	return all
}

func preferring(zone string, all ...Partition) []Partition {
	for i := range all {
		all[i].LeaderZone = zone
	}
	return all
}

func TestHomeOutsideOfThePreferredZoneEnds(t *testing.T) {
	for zone, want := range map[string]int{"a": 0, "b": 1} {
		partitions := preferring(zone, changed(led(0, 1, 10), func(p *Partition) { p.Home = 1 }))
		if changes := new(Homes).Plan(0, zoned("a", "b", "c"), partitions); len(changes) != want {
			t.Errorf("zone %s is preferred: %v, want %d changes", zone, changes, want)
		}
	}
}

func using(all []Node, use uint32) []Node {
	all[0].ProcessorUse = use
	return all
}

func withRoom(all []Node, bytes uint64) []Node {
	all[len(all)-1].FreeBytes = bytes
	return all
}

// sized returns idle partitions of one size.
func sized(count uint32, bytes uint64) (all []Partition) {
	for i := range count {
		all = append(all, changed(led(i, 1, 0), func(p *Partition) { p.Bytes = bytes }))
	}
	return all
}

func TestSplitsNeedAGain(t *testing.T) {
	moved := func(p *Partition) { p.Replicas, p.Preferred = []uint64{2, 3}, 0 }
	for _, c := range []struct {
		name          string
		nodes         []Node
		partitions    []Partition
		moves, splits int
	}{
		{"busy beside idle nodes", nodes(3, 1), []Partition{led(0, 1, 950)}, 0, 1},
		{"busy beside idle processors", nodes(1, 4), []Partition{led(0, 1, 950)}, 0, 1},
		{"nothing is idle", nodes(2, 1), []Partition{led(0, 1, 950), led(1, 2, 900)}, 0, 0},
		{"one hot key", nodes(3, 1), []Partition{changed(led(0, 1, 950), func(p *Partition) { p.HotKey = true })}, 0, 0},
		{"a burst", nodes(3, 1), []Partition{changed(led(0, 1, 950), func(p *Partition) { p.Sustained = 100 })}, 0, 0},
		{"not allowed", nodes(3, 1), []Partition{changed(led(0, 1, 950), func(p *Partition) { p.MaySplit = false })}, 0, 0},
		{"another leader is coming", nodes(3, 1), []Partition{changed(led(0, 1, 950), func(p *Partition) { p.Preferred = 2 })}, 0, 0},
		{"a move is enough", nodes(3, 1), []Partition{led(0, 1, 480), led(1, 1, 480)}, 1, 0},
		{"only other zones are idle", zoned("a", "b", "c"), preferring("a", led(0, 1, 480), led(1, 1, 480)), 0, 0},
		{"a move within the preferred zone", zoned("a", "a", "c"), preferring("a", led(0, 1, 480), led(1, 1, 480)), 1, 0},
		{"a replica moves", nodes(4, 1), crowded(), 1, 0},
		{"not to another zone", append(nodes(3, 1), Node{ID: 4, Zone: "b", Weight: 1, Processors: 1, Kinds: []string{"k"}}), crowded(), 0, 1},
		{"not while a replica is down", slices.Delete(nodes(4, 1), 1, 2), crowded(), 0, 1},
		{"not from a node that has lost it", nodes(4, 1), append(crowded()[2:], changed(led(0, 1, 480), moved), changed(led(1, 1, 480), moved)), 0, 1},
		{"no move helps", nodes(3, 1), []Partition{led(0, 1, 480), led(1, 1, 480), led(2, 2, 480), led(3, 3, 480)}, 0, 1},
		{"starved", using(nodes(3, 1), 100), []Partition{led(0, 1, 820)}, 0, 0},
		{"starved with many", using(nodes(3, 1), 300), []Partition{led(0, 1, 480), led(1, 1, 480), led(2, 2, 480), led(3, 3, 480)}, 0, 0},
		{"a starved node gives up a leadership", using(nodes(3, 1), 100), []Partition{led(0, 1, 480), led(1, 1, 480)}, 1, 0},
		{"really busy", using(nodes(3, 1), 780), []Partition{led(0, 1, 820)}, 0, 1},
		{"large on all nodes", nodes(3, 1), sized(1, MostBytes-1), 0, 0},
		{"large on all nodes, and busy", nodes(3, 1), []Partition{changed(led(0, 1, 950), func(p *Partition) { p.Bytes = LeastSplitBytes })}, 0, 1},
		{"too large to copy", nodes(3, 1), sized(1, MostBytes), 0, 1},
		{"too large, and busy", nodes(3, 1), []Partition{changed(led(0, 1, 950), func(p *Partition) { p.Bytes = MostBytes })}, 0, 1},
		{"a node to spread over", nodes(4, 1), sized(1, LeastSplitBytes), 0, 1},
		{"too small to spread", nodes(4, 1), sized(1, LeastSplitBytes-1), 0, 0},
		{"a node without the kind", append(nodes(3, 1), Node{ID: 4, Weight: 1, Processors: 1}), sized(1, LeastSplitBytes), 0, 0},
		{"spread enough", nodes(4, 1), sized(4, MostBytes-1), 0, 0},
		{"more nodes to spread over", nodes(12, 1), sized(4, LeastSplitBytes), 0, 4},
		{"just enough room", withRoom(nodes(3, 1), RoomFactor<<30), sized(1, 1<<30), 0, 0},
		{"a disk fills up", withRoom(nodes(3, 1), RoomFactor<<30-1), sized(1, 1<<30), 0, 1},
		{"small on a full disk", withRoom(nodes(3, 1), 0), sized(1, LeastSplitBytes-1), 0, 0},
		{"the full disk has no replica", withRoom(nodes(4, 1), 0), sized(4, 1<<30), 0, 0},
	} {
		if moves, splits := PlanLoad(c.nodes, c.partitions); len(moves) != c.moves || len(splits) != c.splits {
			t.Errorf("%s: %v and %v, want %d moves and %d splits", c.name, moves, splits, c.moves, c.splits)
		}
	}
}

func drawPartitions(r *rand.Rand, nodes int) []Partition {
	partitions := make([]Partition, 2*nodes+r.IntN(4*nodes))
	for i := range partitions {
		p := led(uint32(i), 0, 50+r.Uint32N(250))
		for j, n := range r.Perm(nodes)[:3] {
			p.Replicas[j] = uint64(n + 1)
		}
		p.Leader, p.Preferred, p.Bytes = p.Replicas[0], p.Replicas[0], r.Uint64N(8)*r.Uint64N(8)<<25
		partitions[i] = p
	}
	return partitions
}

// Each plan measures the loads again, up to 5 % wrong.
func TestNoLeadershipMovesBack(t *testing.T) {
	moved, exchanged := 0, 0
	for seed := range uint64(200) {
		r := rand.New(rand.NewPCG(seed, 1))
		all := nodes(3+r.IntN(10), 1)
		partitions, left := drawPartitions(r, len(all)), map[[2]uint64]bool{}
		for range 30 {
			measured := slices.Clone(partitions)
			for i := range measured {
				measured[i].Busy = measured[i].Busy * (95 + r.Uint32N(11)) / 100
			}
			moves, _ := PlanLoad(all, measured)
			for _, m := range moves {
				p := &partitions[m.Partition.Index]
				if q := m.Exchange; q != nil {
					if slices.Contains(p.Replicas, m.To) || slices.Contains(q.Replicas, p.Leader) || partitions[q.Index].Leader == m.To {
						t.Fatalf("seed %d: %+v is exchanged for %+v on node %d", seed, p, q, m.To)
					}
					p.Replicas[slices.Index(p.Replicas, p.Leader)], q.Replicas[slices.Index(q.Replicas, m.To)] = m.To, p.Leader
					exchanged++
				}
				if left[[2]uint64{uint64(p.Index), m.To}] || !slices.Contains(p.Replicas, m.To) {
					t.Fatalf("seed %d: %+v moves to node %d", seed, p, m.To)
				}
				left[[2]uint64{uint64(p.Index), p.Leader}] = true
				p.Leader, p.Preferred = m.To, m.To
				moved++
			}
		}
	}
	if moved < 100 || exchanged < 10 {
		t.Errorf("only %d moves, %d of them with replicas", moved, exchanged)
	}
}

func TestTradesEvenOutTheSizesAndEnd(t *testing.T) {
	traded := 0
	for seed := range uint64(200) {
		r := rand.New(rand.NewPCG(seed, 2))
		all := nodes(4+r.IntN(10), 1)
		for i := range all {
			all[i].Zone = []string{"a", "b"}[i%2*int(seed%2)]
		}
		partitions := drawPartitions(r, len(all))
		stored := func(node uint64) (bytes uint64) {
			for _, p := range partitions {
				if slices.Contains(p.Replicas, node) {
					bytes += p.Bytes
				}
			}
			return bytes
		}
		for trades := 0; ; trades++ {
			trade, ok := PlanSize(all, partitions)
			if !ok {
				break
			}
			large, small, before := partitions[trade.Large.Index].Replicas, partitions[trade.Small.Index].Replicas, stored(trade.From)
			if slices.Contains(large, trade.To) || slices.Contains(small, trade.From) || all[trade.From-1].Zone != all[trade.To-1].Zone {
				t.Fatalf("seed %d: %+v of %v and %v", seed, trade, large, small)
			}
			large[slices.Index(large, trade.From)], small[slices.Index(small, trade.To)] = trade.To, trade.From
			if traded++; max(stored(trade.From), stored(trade.To)) >= before || trades > 3*len(partitions) {
				t.Fatalf("seed %d: trade %d, %+v, gains nothing", seed, trades, trade)
			}
		}
	}
	if traded < 200 {
		t.Errorf("only %d trades", traded)
	}
}

func TestTradeKeepsRacksApart(t *testing.T) {
	nodes := []Node{{ID: 1, Rack: "a", Weight: 1, Kinds: []string{"k"}}, {ID: 2, Rack: "b", Weight: 1, Kinds: []string{"k"}}}
	partitions := []Partition{
		{Kind: "k", Index: 0, Replicas: []uint64{1, 3}, Bytes: 8 << 30, Quiet: true},
		{Kind: "k", Index: 1, Replicas: []uint64{1, 3}, Bytes: 8 << 30, Quiet: true},
		{Kind: "k", Index: 2, Replicas: []uint64{2, 4}, Quiet: true},
	}
	for otherRack, want := range map[string]bool{"b": false, "c": true} {
		for i := range partitions[:2] {
			partitions[i].Racks = []Rack{{Name: "a"}, {Name: otherRack}}
		}
		if trade, ok := PlanSize(nodes, partitions); ok != want {
			t.Errorf("with node 3 in rack %s: %+v, %v", otherRack, trade, ok)
		}
	}
}
