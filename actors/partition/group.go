package partition

import (
	"fmt"
	"strconv"
	"strings"
)

// Group identifies the Raft group of a partition of a kind.
type Group struct {
	Kind string
	// KindID is the id of the kind, which is never used again: a kind that is deleted and created again has other groups.
	// The group that a repair gives a partition has a higher number in its place.
	KindID    uint64
	Partition uint32
}

// Name returns the name of the group, such as cart.7.3. By convention, groups that an application or a node starts itself have
// names of another form.
func (g Group) Name() string { return fmt.Sprintf("%s.%d.%d", g.Kind, g.KindID, g.Partition) }

// ParseGroup parses a name that [Group.Name] returned. It returns false for the names of other groups.
func ParseGroup(name string) (Group, bool) {
	rest, partition, ok := cutLast(name)
	if !ok {
		return Group{}, false
	}
	kind, id, ok := cutLast(rest)
	if !ok || kind == "" {
		return Group{}, false
	}
	p, errPartition := strconv.ParseUint(partition, 10, 32)
	k, errID := strconv.ParseUint(id, 10, 64)
	g := Group{Kind: kind, KindID: k, Partition: uint32(p)}
	return g, errPartition == nil && errID == nil && g.Name() == name
}

func cutLast(s string) (before, after string, ok bool) {
	i := strings.LastIndexByte(s, '.')
	if i < 0 {
		return "", "", false
	}
	return s[:i], s[i+1:], true
}
