package stored

import (
	"fmt"
	"slices"
	"strings"
)

// A List is records in the order of their keys. It is the [Tree] of simulated disks, and the model
// against which tests compare real ones.
type List []Change

// Search returns the number of records below a key, and whether the next one has that key.
func (l List) Search(key string) (int, bool) {
	return slices.BinarySearchFunc(l, key, func(r Change, key string) int { return strings.Compare(r.Key, key) })
}

// With returns a copy with changes. It panics if they are out of order.
func (l List) With(changes Changes) List {
	next, last := make(List, 0, len(l)), ""
	for c := range changes.All() {
		if c.Key <= last {
			panic(fmt.Sprintf("a checkpoint changes the key %q after %q", c.Key, last))
		}
		i, found := l.Search(c.Key)
		next = append(next, l[:i]...)
		if found {
			i++
		}
		l, last = l[i:], c.Key
		if !c.Deleted {
			next = append(next, c)
		}
	}
	return append(next, l...)
}

// Size returns the sum of [SizeOf].
func (l List) Size() (size int64) {
	for _, r := range l {
		size += SizeOf(len(r.Key), len(r.Value))
	}
	return size
}

// Get implements [Tree].
func (l List) Get(key string) (value []byte, ok bool, err error) {
	if i, found := l.Search(key); found {
		return l[i].Value, true, nil
	}
	return nil, false, nil
}

// Walk implements [Tree].
func (l List) Walk(span Span, visit func(k, v []byte) bool) error {
	first, _ := l.Search(span.From)
	end, _ := l.Search(span.To)
	order := slices.All[List]
	if span.Backward {
		order = slices.Backward[List]
	}
	order(l[first:max(first, end)])(func(_ int, r Change) bool { return visit([]byte(r.Key), r.Value) })
	return nil
}

// Scan implements [Tree].
func (l List) Scan(span Span, visit func(k, v []byte) bool) error { return l.Walk(span, visit) }

// Warm implements [Tree].
func (List) Warm(string) bool { return true }

// WarmSpan implements [Tree].
func (List) WarmSpan(Span) bool { return true }
