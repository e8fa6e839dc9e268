package keyspace

import (
	"cmp"
	"math/bits"
	"slices"

	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
)

// Range is the keys whose hash leaves Partition as the remainder of Modulus. Two ranges of a kind
// have no key in common unless one contains the other.
type Range struct{ Partition, Modulus uint32 }

// Of returns the keys that the metadata give a partition, or will give it once it is filled.
func Of(k *metadata.Kind, p *metadata.KindPartition) Range {
	return Range{p.GetPartition(), k.Modulus(p)}
}

// First returns the keys with which a partition begins.
func First(k *metadata.Kind, index uint32) Range {
	initial := max(k.GetPartitions(), 1)
	return Range{index, initial << bits.Len32(index/initial)}
}

// Parent returns the partition from which a child was split off.
func Parent(k *metadata.Kind, child uint32) uint32 { return child - First(k, child).Modulus/2 }

// Contains reports whether r has all keys of o.
func (r Range) Contains(o Range) bool {
	return r.Modulus != 0 && o.Modulus%r.Modulus == 0 && o.Partition%r.Modulus == r.Partition
}

// Overlaps reports whether two ranges have keys in common.
func (r Range) Overlaps(o Range) bool { return r.Contains(o) || o.Contains(r) }

// Source is a span of a copy. T says where the copy is.
type Source[T any] struct {
	*Span
	Kind  *metadata.Kind
	Group partition.Group
	// Term and Index are those of the last log entry of the span.
	Term, Index uint64
	// Foreign is set if the copy is of another cluster, whose history can't be compared with ours.
	Foreign bool
	Place   T
}

// Keys returns the keys that the source has if it is whole.
func (s *Source[T]) Keys() Range {
	r := First(s.Kind, s.Group.Partition)
	r.Modulus = max(r.Modulus, s.GetModulus())
	return r
}

// IsWhole reports whether the source has all of its keys. A child doesn't until it is filled.
func (s *Source[T]) IsWhole() bool {
	if m, first := s.GetModulus(), First(s.Kind, s.Group.Partition).Modulus; m != 0 {
		if m > metadata.MaxKindPartitions || first == 0 || m%first != 0 || bits.OnesCount32(m/first) != 1 {
			return false // no split makes that
		}
	}
	return !s.isPartial() && (!s.GetBlank() || s.Group.Partition < s.Kind.GetPartitions())
}

// HasLeft reports whether the source proves that a partition with the keys r has split.
func (s *Source[T]) HasLeft(r Range) bool { return s.isWithin(r) && s.GetFilledBy() == 0 }

func (s *Source[T]) isWithin(r Range) bool {
	return s.IsWhole() && s.GetModulus() != 0 && s.GetLastIndex() == 0 && r != s.Keys() && r.Contains(s.Keys())
}

// Compare orders two sources that have a key in common by the age of what they have of it. Keys
// only move to partitions with higher numbers, and a repair gives a group a higher id.
func (s *Source[T]) Compare(o *Source[T]) int {
	if s.Foreign != o.Foreign {
		if s.Foreign {
			return -1
		}
		return 1
	}
	return cmp.Or(cmp.Compare(s.Group.Partition, o.Group.Partition), cmp.Compare(s.Group.KindID, o.Group.KindID),
		cmp.Compare(s.Term, o.Term), cmp.Compare(s.Index, o.Index))
}

// Pick is a partition with its source, which is nil if no copy has all of its keys.
type Pick[T any] struct {
	Range
	From *Source[T]
}

// Choose finds the sources for the keys of a partition. It returns several partitions, which
// together have those keys, if sources have been split since. Of equal sources it takes the first.
func Choose[T any](r Range, sources []*Source[T]) []Pick[T] {
	sources = slices.DeleteFunc(slices.Clone(sources), func(s *Source[T]) bool { return !s.IsWhole() || !r.Overlaps(s.Keys()) })
	best := newest(r, sources)
	if !slices.ContainsFunc(sources, func(s *Source[T]) bool {
		// A child that has not served yet may be behind its parent, so it only counts without one.
		return best == nil && s.isWithin(r) || s.HasLeft(r) && (!s.Foreign || best.Foreign)
	}) {
		return []Pick[T]{{r, best}}
	}
	return slices.Concat(Choose(Range{r.Partition, 2 * r.Modulus}, sources), Choose(Range{r.Partition + r.Modulus, 2 * r.Modulus}, sources))
}

// newest returns the best source that has all keys of a range, or nil.
func newest[T any](r Range, sources []*Source[T]) *Source[T] {
	sources = slices.DeleteFunc(slices.Clone(sources), func(s *Source[T]) bool { return !s.Keys().Contains(r) })
	if len(sources) == 0 {
		return nil
	}
	best := slices.MaxFunc(sources, (*Source[T]).Compare)
	if best.GetFilledBy() == 0 {
		return best
	}
	// The parent has at least as much if it has begun a later attempt, has sealed this one, or has
	// written since.
	parents := slices.DeleteFunc(sources, func(s *Source[T]) bool {
		fills := s.Foreign == best.Foreign && s.Group.KindID == best.GetFilledBy() && 2*s.Keys().Modulus == best.Keys().Modulus
		later := s.GetAttempt() > best.GetAttempt() || s.GetAttempt() == best.GetAttempt() && (s.GetSealed() || s.GetTimeMs() > best.GetTimeMs())
		return !fills || s.GetFilledBy() != 0 || !later
	})
	if len(parents) == 0 {
		return best
	}
	return slices.MaxFunc(parents, (*Source[T]).Compare)
}
