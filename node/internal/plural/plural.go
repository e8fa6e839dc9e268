// Package plural puts counts and lists of ids into messages.
package plural

import (
	"fmt"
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
