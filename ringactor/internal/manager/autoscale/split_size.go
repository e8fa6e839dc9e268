package autoscale

import (
	"fmt"
	"slices"
)

// With more partitions, fewer requests share a log entry, so each request costs more. A partition therefore splits for
// its size only if that spreads its kind over more nodes, or if it would otherwise grow too large to split or to copy.
const (
	// LeastSplitBytes is the size below which no partition splits for its size.
	LeastSplitBytes = 512 << 20
	// MostBytes is the size from which any partition splits. A new replica needs minutes to copy it.
	MostBytes = 4 << 30
	// RoomFactor is how many times its size a partition needs free on the disks of its replicas. A node
	// keeps one and a half times the size in reserve, and the split itself needs about once the size.
	RoomFactor = 4
	// sharesPerNode is into how many partitions a node's share of a kind is cut, so that the nodes can
	// get about equal amounts.
	sharesPerNode = 2
)

// splitsForSize returns the partitions that should split because they are large.
func splitsForSize(nodes []Node, partitions []Partition) (splits []Split) {
	stored := map[string]uint64{} // bytes of all replicas, by kind
	for i := range partitions {
		stored[partitions[i].Kind] += partitions[i].Bytes * uint64(len(partitions[i].Replicas))
	}
	for i := range partitions {
		p := &partitions[i]
		if !p.MaySplit || p.Bytes < LeastSplitBytes {
			continue
		}
		if why, ok := p.mustSplit(nodes, stored[p.Kind]); ok {
			splits = append(splits, Split{Partition: p, Reason: fmt.Sprintf("it has %d MiB%s", p.Bytes>>20, why)})
		}
	}
	return splits
}

// mustSplit reports whether a large partition should split now, and why. kindBytes is what all replicas of its kind store.
func (p *Partition) mustSplit(nodes []Node, kindBytes uint64) (why string, ok bool) {
	runners := 0
	for i := range nodes {
		n := &nodes[i]
		if slices.Contains(p.Replicas, n.ID) && n.FreeBytes/RoomFactor < p.Bytes {
			return fmt.Sprintf(", and node %d may lack the disk space to split it later", n.ID), true
		}
		if n.runs(p) {
			runners++
		}
	}
	if runners > len(p.Replicas) && p.Bytes > kindBytes/uint64(runners*sharesPerNode) {
		return fmt.Sprintf(", and its kind can spread over %d nodes", runners), true
	}
	return "", p.Bytes >= MostBytes
}
