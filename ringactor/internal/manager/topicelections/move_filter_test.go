package topicelections

import (
	"fmt"
	"reflect"
	"slices"
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
	"github.com/hupe1980/rivven-cluster/ringactor/placement"
)

// troubledCluster has a lost node and one whose weight was doubled. With percent > 0, all report disks that are so full.
func troubledCluster(state metadata.State, percent int64) Cluster {
	c := Cluster{State: state, Presence: map[uint64]Presence{}, Rooms: map[uint64]*Room{}}
	logs := map[uint64][]LogSize{}
	for p := range state.Partitions() {
		for _, node := range p.Replicas {
			logs[node] = append(logs[node], LogSize{p.Topic, p.Partition, 1 << 20})
		}
	}
	for n := range state.Nodes() {
		c.Nodes = append(c.Nodes, placement.Node{ID: n.NodeId, Zone: n.Zone, Weight: 1, Status: placement.Alive})
		c.Presence[n.NodeId] = Up
		if all := logs[n.NodeId]; percent > 0 {
			used, listed := int64(len(all))<<20, min(len(all), 256)
			c.Rooms[n.NodeId] = &Room{Disks: []*Disk{NewDisk(used, used*100/percent, all[:listed], len(all)-listed)}}
		}
	}
	c.Nodes[0].Status, c.Presence[1] = placement.Lost, Down
	c.Nodes[1].Weight = 2
	return c
}

func verdictOf(c Cluster) Verdict {
	j := &Job{cluster: c, clusterID: "c", replicas: true}
	j.Run()
	return j.verdict
}

func TestAmpleRoomChangesNoMove(t *testing.T) {
	state := largeState(t, 100, 100)
	c := troubledCluster(state, 20)
	c.Nodes[2].Drain = true
	sets, _ := c.replicaSets((*metadata.Topic).GetTracked)
	want, err := placement.PlanReplicas(sets, c.Nodes, len(sets))
	if got := verdictOf(c); err != nil || len(want) == 0 || !reflect.DeepEqual(got.Moves, want) || len(got.Waiting) > 0 {
		t.Errorf("%d moves pass and %d wait, want the solver's %d; error %v", len(got.Moves), len(got.Waiting), len(want), err)
	}
}

func TestMovesToOneDiskAddUp(t *testing.T) {
	state := largeState(t, 100, 100)
	c := troubledCluster(state, 89)
	c.Nodes[2].Drain = true
	v, added := verdictOf(c), map[uint64]int64{}
	for _, m := range v.Moves {
		added[m.Added[0]] += 1 << 20
	}
	for node, bytes := range added {
		if d := c.Rooms[node].Disks[0]; (d.used+bytes)*100 > d.capacity*90 {
			t.Fatalf("node %d is overbooked with %d more bytes", node, bytes)
		}
	}
	if len(added) != 98 || !slices.ContainsFunc(v.Waiting, func(w WaitingMove) bool { return w.IsNeeded() }) {
		t.Errorf("%d nodes get replicas, and %d moves wait", len(added), len(v.Waiting))
	}
}

// Each disk has about 30 logs of equal size, so one more takes it from 80 % to 83 %.
func TestSpreadingMayFillDisksThatBalancingMayNot(t *testing.T) {
	state := largeState(t, 10, 100)
	for reason, want := range map[placement.Reason]int{placement.ZoneSpread: 1, placement.RackSpread: 1, placement.ReplicaBalance: 0} {
		c := troubledCluster(state, 80)
		for p := range state.Partitions() {
			if slices.Contains(p.Replicas, 1) || slices.Contains(p.Replicas, 50) {
				continue
			}
			move := (&newCopy{p: p, reason: reason, replicas: p.Replicas, from: p.Replicas[0]}).moveTo(50)
			if v := c.filterMoves([]placement.ReplicaMove{move}, nil); len(v.Moves) != want {
				t.Errorf("%d moves for %v pass, want %d", len(v.Moves), reason, want)
			}
			break
		}
	}
}

// BenchmarkGate plans the replicas of 100,000 partitions without reports, and with disks that are more and more full.
func BenchmarkGate(b *testing.B) {
	state := largeState(b, 1000, 100)
	for _, percent := range []int64{0, 20, 80, 92} {
		b.Run(fmt.Sprint(percent), func(b *testing.B) {
			c := troubledCluster(state, percent)
			var solver, filtering time.Duration
			for b.Loop() {
				var moves []placement.ReplicaMove
				var copying []*metadata.Partition
				solver += processorTimeOf(func() {
					var sets []placement.ReplicaSet
					sets, copying = c.replicaSets((*metadata.Topic).GetTracked)
					moves, _ = c.planReplicas(sets, len(sets))
				})
				filtering += processorTimeOf(func() { c.filterMoves(moves, copying) })
			}
			b.ReportMetric(solver.Seconds()*1000/float64(b.N), "solver-ms/op")
			b.ReportMetric(filtering.Seconds()*1000/float64(b.N), "gate-ms/op")
		})
	}
}
