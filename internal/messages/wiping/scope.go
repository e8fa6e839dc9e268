package wiping

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/hupe1980/rivven-cluster/internal/text/groupname"
)

// Scope is a set of partitions that can hold erased data. It is a stored format: a sorted list of families, such as
// "cart/3/8 user/0/1". The family kind/r/n has the partitions whose numbers leave the remainder r when divided by n. If
// the kind began with n partitions, that is one of them and all that were split off it.
//
// The zero value stands for all partitions, so a node that doesn't know scopes widens a scope by dropping it.
type Scope string

// The widest and the narrowest scope.
const (
	Everything Scope = ""
	Nothing    Scope = "none"
)

// Beyond maxFamilies of one kind, a scope takes the whole kind. Beyond maxScopeBytes, it is Everything.
const maxFamilies, maxScopeBytes = 64, 16 << 10

type family struct {
	kind             string
	remainder, count uint32
}

func (f family) String() string { return fmt.Sprintf("%s/%d/%d", f.kind, f.remainder, f.count) }

// FamilyOf returns the scope of a partition with its relatives. initial is the number of partitions with which its kind
// began, and 0 if that is unknown.
func FamilyOf(kind string, partition, initial uint32) Scope {
	initial = max(initial, 1)
	return Scope(family{kind, partition % initial, initial}.String())
}

// families returns false for Everything, and for a scope that can't be read.
func (s Scope) families() (all []family, ok bool) {
	if s == Nothing {
		return nil, true
	}
	for text := range strings.SplitSeq(string(s), " ") {
		kind, numbers, _ := strings.Cut(text, "/")
		first, second, _ := strings.Cut(numbers, "/")
		remainder, badRemainder := strconv.ParseUint(first, 10, 32)
		count, badCount := strconv.ParseUint(second, 10, 32)
		if badRemainder != nil || badCount != nil || remainder >= count {
			return nil, false
		}
		all = append(all, family{kind, uint32(remainder), uint32(count)})
	}
	return all, true
}

// With returns the union of scopes.
func (s Scope) With(others ...Scope) Scope {
	var all []family
	for _, scope := range append([]Scope{s}, others...) {
		families, ok := scope.families()
		if !ok {
			return Everything
		}
		all = append(all, families...)
	}
	isSeen, counts := map[family]bool{}, map[string]int{}
	for _, f := range all {
		if !isSeen[f] {
			isSeen[f], counts[f.kind] = true, counts[f.kind]+1
		}
	}
	var texts []string
	for _, f := range all {
		if whole := (family{f.kind, 0, 1}); isSeen[whole] || counts[f.kind] > maxFamilies {
			f = whole
		}
		texts = append(texts, f.String())
	}
	slices.Sort(texts)
	switch text := strings.Join(slices.Compact(texts), " "); {
	case text == "":
		return Nothing
	case len(text) > maxScopeBytes:
		return Everything
	default:
		return Scope(text)
	}
}

// Members is a [Scope] in a form that answers many questions quickly.
type Members struct {
	isEverything bool
	byKind       map[string][]family
}

// Members reads the scope.
func (s Scope) Members() Members {
	families, ok := s.families()
	m := Members{isEverything: !ok, byKind: map[string][]family{}}
	for _, f := range families {
		m.byKind[f.kind] = append(m.byKind[f.kind], f)
	}
	return m
}

// Has reports whether a Raft group is that of a partition in the scope.
func (m Members) Has(group string) bool {
	g, _ := groupname.Parse(group)
	return m.isEverything || slices.ContainsFunc(m.byKind[g.Kind], func(f family) bool { return g.Partition%f.count == f.remainder })
}

// HasAnyOf reports whether some partition of a kind is in the scope.
func (m Members) HasAnyOf(kind string) bool { return m.isEverything || len(m.byKind[kind]) > 0 }
