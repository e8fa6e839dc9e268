package segments

import (
	"cmp"
	"slices"
	"sort"
)

// maxSpans limits a set of spans, which then forgets its shortest one.
const maxSpans = 64

// span is a range of bytes. It includes from, but not to.
type span struct{ from, to int64 }

// spans is a sorted set of byte ranges that aren't worth reading again. They neither overlap nor touch: adding 20 to 30 to
// the ranges 10 to 20 and 30 to 40 leaves one range, 10 to 40. Forgetting a range only costs time.
type spans []span

// after returns the index of the first span that ends after a byte.
func (s spans) after(at int64) int {
	return sort.Search(len(s), func(i int) bool { return s[i].to > at })
}

func (s spans) overlaps(from, to int64) bool {
	i := s.after(from)
	return i < len(s) && s[i].from < to
}

// skip returns the first byte from at on that isn't in the set.
func (s spans) skip(at int64) int64 {
	if i := s.after(at); i < len(s) && s[i].from <= at {
		return s[i].to
	}
	return at
}

func (s spans) with(from, to int64) spans {
	first := s.after(from - 1)
	end := first
	for ; end < len(s) && s[end].from <= to; end++ {
		from = min(from, s[end].from)
		to = max(to, s[end].to)
	}
	s = slices.Replace(s, first, end, span{from, to})
	if len(s) <= maxSpans {
		return s
	}
	shortest := slices.MinFunc(s, func(a, b span) int { return cmp.Compare(a.to-a.from, b.to-b.from) })
	return s.without(shortest.from, shortest.to)
}

func (s spans) without(from, to int64) (left spans) {
	for _, old := range s {
		if old.from < from {
			left = append(left, span{old.from, min(old.to, from)})
		}
		if old.to > to {
			left = append(left, span{max(old.from, to), old.to})
		}
	}
	return left
}
