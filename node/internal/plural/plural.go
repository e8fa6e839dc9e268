// Package plural puts counts and lists of ids into messages.
package plural

import (
	"fmt"
	"math/bits"
	"strings"
)

// Of returns a count with a noun whose plural ends in s, such as "1 node" and "2 nodes".
func Of[N int | uint32 | int64](n N, noun string) string {
	if n == 1 {
		return "1 " + noun
	}
	return fmt.Sprintf("%d %ss", n, noun)
}

// IDs joins ids with commas, as flags take them.
func IDs(ids []uint64) string {
	return strings.ReplaceAll(strings.Trim(fmt.Sprint(ids), "[]"), " ", ",")
}

// Nodes names nodes in a sentence, such as "node 1" and "nodes 1, 2".
func Nodes(ids []uint64) string {
	if len(ids) == 1 {
		return "node " + IDs(ids)
	}
	return "nodes " + strings.ReplaceAll(IDs(ids), ",", ", ")
}

// Offsets names a range whose end is exclusive, such as "offset 4" and "offsets 4 to 6".
func Offsets(from, to uint64) string {
	if to <= from+1 {
		return fmt.Sprintf("offset %d", from)
	}
	return fmt.Sprintf("offsets %d to %d", from, to-1)
}

// Bytes returns a size such as "1.5MiB", or "unknown" for a negative one.
func Bytes(n int64) string {
	if n < 0 {
		return "unknown"
	}
	if n < 1<<10 {
		return fmt.Sprintf("%dB", n)
	}
	power := (bits.Len64(uint64(n)) - 1) / 10
	return fmt.Sprintf("%.1f%ciB", float64(n)/float64(int64(1)<<(10*power)), "KMGTPE"[power-1])
}
