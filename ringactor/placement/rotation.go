package placement

import "github.com/cespare/xxhash/v2"

// partitionCredit is what the leadership of one partition is worth. It is divisible by each number up to 16.
const partitionCredit = 720720

// Rotation chooses the leaders of a kind's partitions, one after the other, so that each node leads about the same part of those that it is a candidate for. It is a smooth
// weighted round-robin: the candidates of a partition share its credit, and the one with the most credit pays for it.
type Rotation struct {
	offset uint64 // decides between equal candidates, so that one node doesn't lead all kinds with one partition
	credit map[uint64]int
}

// NewRotation returns the rotation of a kind. The same name and the same calls give the same leaders.
func NewRotation(kind string) *Rotation {
	return &Rotation{offset: xxhash.Sum64String(kind) >> 1, credit: make(map[uint64]int)}
}

// Next returns which of these nodes should lead the next partition, 0 if there are none.
func (r *Rotation) Next(candidates []uint64) (leader uint64) {
	count := uint64(len(candidates))
	for i := range count {
		node := candidates[(r.offset+i)%count]
		if r.credit[node] += partitionCredit / len(candidates); leader == 0 || r.credit[node] > r.credit[leader] {
			leader = node
		}
	}
	r.credit[leader] -= partitionCredit
	return leader
}
