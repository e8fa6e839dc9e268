package autoscale

import (
	"cmp"
	"slices"
)

const (
	// Two nodes swap replicas only if one of them stores a quarter more than its share, by weight, of the bytes on both
	// nodes, and if the swap relieves it of at least leastTradeBytes.
	toleranceDivisor = 4
	leastTradeBytes  = 64 << 20
)

// Trade moves a replica of a large partition from one node to another, and a replica of a small partition the other
// way. It is comparable.
type Trade struct {
	Large, Small PartitionID
	From, To     uint64
}

// PartitionID names a partition.
type PartitionID struct {
	Kind  string
	Index uint32
}

type store struct {
	*Node
	replicas []*Partition
	bytes    uint64
}

// PlanSize returns the trade that helps the fullest node most, and false if none is worth its cost.
// Both nodes are in one zone, so each partition keeps its zones.
func PlanSize(nodes []Node, partitions []Partition) (Trade, bool) {
	stores, byID := make([]*store, len(nodes)), make(map[uint64]*store, len(nodes))
	for i := range nodes {
		stores[i] = &store{Node: &nodes[i]}
		byID[nodes[i].ID] = stores[i]
	}
	for i := range partitions {
		for _, id := range partitions[i].Replicas {
			if s := byID[id]; s != nil {
				s.replicas, s.bytes = append(s.replicas, &partitions[i]), s.bytes+partitions[i].Bytes
			}
		}
	}
	slices.SortStableFunc(stores, func(a, b *store) int { return cmp.Compare(b.bytes/uint64(b.Weight), a.bytes/uint64(a.Weight)) })
	for i, from := range stores {
		for _, to := range slices.Backward(stores[i+1:]) {
			share := (from.bytes + to.bytes) / uint64(from.Weight+to.Weight) * uint64(from.Weight)
			if to.Zone != from.Zone || from.bytes <= share+share/toleranceDivisor {
				continue
			}
			if trade, ok := from.bestTrade(to, from.bytes-share); ok {
				return trade, true
			}
		}
	}
	return Trade{}, false
}

// bestTrade picks a large replica on s and a small replica on to whose sizes differ by about surplus, the bytes that s
// stores beyond its share. Swapping them must reduce the imbalance by more than a quarter.
func (s *store) bestTrade(to *store, surplus uint64) (best Trade, ok bool) {
	smalls, left := to.movableTo(s), surplus-surplus/4
	slices.SortStableFunc(smalls, func(a, b *Partition) int { return cmp.Compare(a.Bytes, b.Bytes) })
	for _, large := range s.movableTo(to) {
		ideal, _ := slices.BinarySearchFunc(smalls, large.Bytes-min(surplus, large.Bytes), func(p *Partition, bytes uint64) int { return cmp.Compare(p.Bytes, bytes) })
		for _, small := range smalls[max(ideal, 1)-1 : min(ideal+1, len(smalls))] {
			if large.Bytes < small.Bytes+leastTradeBytes {
				continue
			}
			moved := large.Bytes - small.Bytes
			if off := max(moved, surplus) - min(moved, surplus); off < left {
				best, ok, left = Trade{large.ID(), small.ID(), s.ID, to.ID}, true, off
			}
		}
	}
	return best, ok
}

// movableTo returns the replicas on s that could move to another node. It leaves out the busy partitions that s leads,
// because balancing the load could move them back.
func (s *store) movableTo(to *store) []*Partition {
	return slices.DeleteFunc(slices.Clone(s.replicas), func(p *Partition) bool {
		return !p.Quiet || p.Leader == s.ID && p.Busy >= leastMove || !to.runs(p) || slices.Contains(p.Replicas, to.ID) || !p.keepsRacksApart(s.Node, to.Node)
	})
}
