package sorted

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"slices"
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/internal/disk/stored"
	"github.com/hupe1980/rivven-cluster/internal/fortests/await"
)

func stem(collection int) string { return fmt.Sprintf("%c%08d", stored.StemTable, collection) }

func items(collection, first, count, size int) []stored.Change {
	all := stretch(first, count, size)
	for i := range all {
		all[i].Key = stem(collection) + all[i].Key
	}
	return all
}

func (s *subject) compareStems(collections int) {
	for i := range 4 * collections {
		span := stored.Prefixed(stem(i / 4))
		span.Backward = i%2 == 0
		if i%4 > 1 {
			span.From, span.To = span.From+key(s.r.IntN(20)), stem(i/4+s.r.IntN(2))+key(s.r.IntN(60))
		}
		want, _ := collect(s.model.Walk, span, keys)
		if got, err := collect(s.Tree().Walk, span, keys); err != nil || !slices.EqualFunc(got, want, bytes.Equal) {
			s.t.Fatalf("%+v: got %.15q, want %.15q: %v", span, got, want, err)
		}
	}
}

func TestSpansWithAStemEqualASortedMap(t *testing.T) {
	const collections = 12
	s := newSubject(t, 1)
	for range await.ScaleLong(10, 60) {
		var changes []stored.Change
		for c := s.r.IntN(5); c < collections; c += 1 + s.r.IntN(5) {
			changes = append(changes, items(c, s.r.IntN(30), s.r.IntN(30), s.r.IntN(3)*100-1)...)
		}
		s.newSearches.Store(0) // so layers pile up
		check(t, errors.Join(s.write(changes), s.mergeSteps(s.r.IntN(3))))
		s.compareStems(collections)
	}
}

// One set of golden files has the stems in its filters, and the other is from before they had.
func TestGoldenItemsAreFound(t *testing.T) {
	changes := slices.Concat(items(1, 0, 5, 10), items(3, 0, 5, 10))
	for _, golden := range []string{"testdata/" + magic + "-items", "testdata/" + magic + "-stems1"} {
		if _, err := os.Stat(golden); err != nil && *addGolden {
			s := newSubject(t, 1)
			check(t, errors.Join(s.write(changes), os.CopyFS(golden, os.DirFS(s.path))))
		}
		s := emptySubject(t, 1)
		s.model = changes
		check(t, os.CopyFS(s.path, os.DirFS(golden)))
		check(t, s.restart())
		check(t, s.scrubAll())
		s.compareStems(5)
	}
}

// Each of twelve layers has appended to a quarter of the collections. Filters and indexes are cached,
// and the leaves are not.
func TestLastTenItemsTakeFewBlocks(t *testing.T) {
	const collections, layers, apart = 200, 12, 4
	s, misses := newSubject(t, 1), new(counter)
	s.dir.sizes.leaf, s.dir.sizes.branch, s.dir.sizes.segment = usualSizes.leaf, usualSizes.branch, usualSizes.segment
	s.dir.cache.limit, s.dir.cache.misses = 1<<30, misses
	for layer := range layers {
		var changes []stored.Change
		for c := layer % apart; c < collections; c += apart {
			changes = append(changes, items(c, 8*layer, 8, 130)...)
		}
		check(t, s.write(changes))
	}
	for c := 10; c < collections; c += 21 {
		span := stored.Prefixed(stem(c))
		span.Backward, misses.sum = true, 0
		if got, err := collect(s.Tree().Walk, span, 11); err != nil || len(got) != 2*11 || c > 10+21*apart && misses.sum > 7 {
			t.Errorf("collection %d: %d items in %d blocks: %v", c, len(got)/2, misses.sum, err)
		}
	}
}

func TestOldestEntryDecidesWhetherASpanIsWarm(t *testing.T) {
	s := newSubject(t, 1)
	check(t, s.write(stretch(0, 2, 10)))
	expect := func(i int, want bool) {
		t.Helper()
		s.dir.cache.DelayReads(time.Nanosecond) // all that the cache lacks is cold
		defer s.dir.cache.DelayReads(0)
		if got := s.Tree().WarmSpan(stored.Prefixed(key(i))); got != want {
			t.Errorf("key %d: warm is %v with %d layers", i, got, s.Size().Layers)
		}
	}
	expect(1, false)
	_, _, err := s.Tree().Get(key(1))
	check(t, errors.Join(err, s.write(stretch(1, 2, 10))))
	expect(1, true)
	expect(2, false)
	expect(3, true)
}
