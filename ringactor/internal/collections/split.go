package collections

import (
	"iter"

	"github.com/hupe1980/rivven-cluster/ringactor/internal/records"
)

// From iterates over the collections of all keys, from a place on. It yields each with its place.
func (s *State) From(place string) iter.Seq2[string, *Collection] {
	all := s.collections.Range("", place)
	return func(yield func(string, *Collection) bool) {
		all(func(k string, encoded []byte) bool { return yield(k, records.Decode(encoded, &Collection{})) })
	}
}
