// Package set has the few functions that protoactor-go's remote and cluster call in the module of the same
// path, which not every module proxy serves. It has none of that module's code. They use it for the ids of
// blocked members, when a peer connects or the membership changes, and never for a message.
package set

import "slices"

// ImmutableSet is a set of a few values.
type ImmutableSet[T comparable] struct{ values []T }

// Set is the name by which protoactor-go passes a set on.
type Set[T comparable] = *ImmutableSet[T]

// NewImmutable returns an empty set.
func NewImmutable[T comparable]() Set[T] { return &ImmutableSet[T]{} }

// New returns a set of the values.
func New[T comparable](values ...T) Set[T] { return NewImmutable[T]().AddRange(values...) }

// AddRange returns a new set that also contains the values.
func (s *ImmutableSet[T]) AddRange(values ...T) *ImmutableSet[T] {
	union := &ImmutableSet[T]{s.ToSlice()}
	for _, v := range values {
		if !union.Contains(v) {
			union.values = append(union.values, v)
		}
	}
	return union
}

// Contains reports whether the value is in the set.
func (s *ImmutableSet[T]) Contains(value T) bool { return slices.Contains(s.values, value) }

// Size returns the number of values.
func (s *ImmutableSet[T]) Size() int { return len(s.values) }

// ToSlice returns a copy of the values.
func (s *ImmutableSet[T]) ToSlice() []T { return slices.Clone(s.values) }
