package placement

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
)

// create assigns the new partitions of a topic with AssignTopic, and returns the table with them.
func create(t testing.TB, table, added []Partition, nodes []Node) []Partition {
	t.Helper()
	others := map[uint64]Load{}
	var own, rest []Partition
	for _, p := range table {
		if p.Topic == added[0].Topic {
			own = append(own, p)
			continue
		}
		rest = append(rest, p)
		for _, id := range p.Replicas {
			load := others[id]
			if load.Replicas++; id == p.Leader {
				load.Leaders++
			}
			others[id] = load
		}
	}
	own = append(own, added...)
	plan, err := AssignTopic(own, nodes, others, nil)
	if err != nil || len(plan.Moves) != len(added) || len(plan.Stuck) > 0 {
		t.Fatalf("%d new partitions: %+v, %v", len(added), plan, err)
	}
	return append(rest, follow(t, own, plan)...)
}

func setsOf(table []Partition) []ReplicaSet {
	sets := make([]ReplicaSet, len(table))
	for i, p := range table {
		sets[i] = ReplicaSet{Name: p.Topic, Index: p.Index, Factor: len(p.Replicas), Replicas: p.Replicas}
	}
	return sets
}

func TestATopicCreatedAfterAJoinIsSpread(t *testing.T) {
	nodes := equalNodes(13, 3)
	var table []Partition
	for topic := range 20 {
		table = create(t, table, newTopic(fmt.Sprint("t", topic), 24, 3), nodes[:12])
	}
	table = create(t, table, newTopic("new", 24, 3), nodes)
	replicas, leaders := loads(table[20*24:])
	if replicas[13] != 5 || leaders[13] != 2 || spread(leaders, nodes) > 1 {
		t.Errorf("the nodes store %v and lead %v, want 5 and 2 for node 13", replicas, leaders)
	}
}

func TestCreationsKeepTheBalance(t *testing.T) {
	for _, c := range []struct {
		name                  string
		nodes, zones, weights int
		factors               []int
		replicas, leaders     int // moves that may follow
	}{
		{"equal", 12, 3, 1, []int{3}, 0, 0},
		{"no zones", 10, 1, 1, []int{3}, 0, 0},
		{"mixed factors", 12, 3, 1, []int{1, 2, 3, 5}, 1, 0},
		{"weights", 12, 3, 4, []int{3}, 0, 2},
		{"weights and factors", 12, 3, 4, []int{1, 2, 3}, 1, 6},
		{"unequal zones", 13, 3, 1, []int{3}, 0, 0},
		{"unequal zones and factors", 13, 3, 1, []int{1, 2, 3}, 13, 1},
	} {
		nodes, worstReplicas, worstLeaders := equalNodes(c.nodes, c.zones), 0, 0
		for i := range nodes {
			nodes[i].Weight = uint32(1 + i%c.weights)
		}
		for seed := range uint64(10) {
			rng := rand.New(rand.NewPCG(seed, 0))
			var table []Partition
			for topic := range 60 {
				size := []int{1, 1, 2, 10, 24}[rng.IntN(1+int(seed)%5)]
				table = create(t, table, newTopic(fmt.Sprint("t", topic), size, c.factors[rng.IntN(len(c.factors))]), nodes)
			}
			_, leaders := solve(t, table, nodes, Config{BalanceLeaders: true})
			worstReplicas, worstLeaders = max(worstReplicas, len(plan(t, setsOf(table), nodes, Unlimited))), max(worstLeaders, len(leaders.Moves))
		}
		if worstReplicas > c.replicas || worstLeaders > c.leaders {
			t.Errorf("%s: %d replicas and %d leaders move after 60 creations, want at most %d and %d", c.name, worstReplicas, worstLeaders, c.replicas, c.leaders)
		}
	}
}

func TestAGrowingTopicFillsNewNodes(t *testing.T) {
	nodes := equalNodes(6, 3)
	table := create(t, nil, newTopic("t", 6, 3), nodes[:3])
	replicas, leaders := loads(create(t, table, newTopic("t", 12, 3)[6:], nodes))
	if spread(replicas, nodes) > 0 || spread(leaders, nodes) > 0 {
		t.Errorf("the nodes store %v and lead %v, want 6 and 2 each", replicas, leaders)
	}
}

func TestAssignTopicUsesOnlySuitableNodes(t *testing.T) {
	nodes := equalNodes(5, 1)
	nodes[3].Status, nodes[4].Drain = Dead, true
	added := newTopic("t", 7, 3)
	added[0].ReplicationFactor = 4
	plan, err := AssignTopic(added, nodes, nil, []uint64{1, 2})
	if err != nil || len(plan.Stuck) != 1 || plan.Stuck[0].Index != 0 {
		t.Fatalf("%+v, %v", plan, err)
	}
	replicas, leaders := loads(follow(t, added, plan)[1:])
	if fmt.Sprint(replicas, leaders) != "map[1:6 2:6 3:6] map[1:3 2:3]" {
		t.Errorf("the nodes store %v and lead %v", replicas, leaders)
	}
	if _, err := AssignTopic(slices.Concat(added, newTopic("u", 1, 1)), nodes, nil, nil); !errors.Is(err, ErrInput) {
		t.Errorf("two topics: %v", err)
	}
	if _, err := AssignTopic(added, nodes, map[uint64]Load{1: {Leaders: -1}}, nil); !errors.Is(err, ErrInput) {
		t.Errorf("a negative load: %v", err)
	}
}

func BenchmarkAssignTopic(b *testing.B) {
	nodes, others := equalNodes(100, 5), map[uint64]Load{}
	for _, n := range nodes {
		others[n.ID] = Load{Replicas: 3000 + int(n.ID%2), Leaders: 1000 + int(n.ID%3/2)}
	}
	for _, size := range []int{1, 10, 100_000} {
		added := newTopic("t", size, 3)
		b.Run(fmt.Sprint(size), func(b *testing.B) {
			b.ReportAllocs()
			for b.Loop() {
				if _, err := AssignTopic(added, nodes, others, nil); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}
