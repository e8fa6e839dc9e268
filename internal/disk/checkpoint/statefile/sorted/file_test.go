package sorted

import (
	"bytes"
	"errors"
	"flag"
	"fmt"
	"math"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"testing"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/internal/disk/checkpoint"
	"github.com/hupe1980/rivven-cluster/internal/disk/stored"
	"github.com/hupe1980/rivven-cluster/internal/fortests/await"
)

const keys = 300

var (
	roomy = checkpoint.Conditions{Room: math.MaxUint64}
	full  = checkpoint.Conditions{Spare: 2 * tinySizes.segment, Cramped: true} // there is room only for thinning
)

func check(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// subject is a file with tiny sizes, and the records that it must have.
type subject struct {
	*File
	t     testing.TB
	r     *rand.Rand
	path  string
	model stored.List
}

// emptySubject has no file yet. Its directory is in memory where that is possible.
func emptySubject(t testing.TB, seed uint64) *subject {
	s := &subject{t: t, r: rand.New(rand.NewPCG(seed, 1))}
	var err error
	if s.path, err = os.MkdirTemp("/dev/shm", "sorted"); err != nil {
		s.path = t.TempDir()
	}
	t.Cleanup(s.remove)
	return s
}

func newSubject(t testing.TB, seed uint64) *subject {
	s := emptySubject(t, seed)
	s.File = s.directory().Create("g")
	check(t, s.Publish())
	return s
}

func (s *subject) directory() *Directory {
	d, err := OpenDirectory(s.path, func(string) bool { return true }, NewCache(16<<10, actors.NoMetrics), actors.NoMetrics)
	check(s.t, err)
	d.Shrink()
	return d
}

func (s *subject) close() {
	if s.File != nil {
		check(s.t, s.Close())
	}
}

func (s *subject) remove() {
	s.close()
	check(s.t, os.RemoveAll(s.path))
}

func (s *subject) restart() (err error) {
	s.close()
	s.File, err = s.directory().Open("g")
	return err
}

func (s *subject) paths() []string {
	paths, _ := filepath.Glob(filepath.Join(s.path, "*"))
	return paths
}

func key(i int) string { return fmt.Sprintf("k%05d", i) }

// stretch sets keys to values of a size, or deletes them if that is negative.
func stretch(first, count, size int) (all []stored.Change) {
	for i := range count {
		all = append(all, stored.Change{Key: key(first + i), Value: make([]byte, max(size, 0)), Deleted: size < 0})
	}
	return all
}

// randomChanges are dense or sparse, and have few or many deletes.
func (s *subject) randomChanges() (all []stored.Change) {
	r := s.r
	first, apart, deletes := r.IntN(keys), 1+r.IntN(2)*r.IntN(20), [...]int{0, 0, 3, 10}[r.IntN(4)]
	for i, left := first, r.IntN(80); i < keys && left > 0; i, left = i+1+r.IntN(apart), left-1 {
		c := stored.Change{Key: key(i), Deleted: r.IntN(10) < deletes}
		if !c.Deleted {
			c.Value = bytes.Repeat([]byte{byte(r.Uint32())}, [...]int{0, 5, 20, 20, 90, 400}[r.IntN(6)])
		}
		all = append(all, c)
	}
	return all
}

func (s *subject) write(all []stored.Change) error {
	changes := stored.Changes{Sorted: slices.Values(all)}
	next := s.model.With(changes)
	changes.Growth = next.Size() - s.model.Size()
	err := s.Write(changes, fmt.Append(nil, next.Size()))
	if err == nil {
		s.model = next
	}
	return err
}

// mergeSteps does at most so many steps.
func (s *subject) mergeSteps(steps int) error {
	for range steps {
		if worked, err := s.Merge(roomy); !worked {
			return err
		}
	}
	return nil
}

// live writes, merges and thins at random.
func (s *subject) live(rounds int) {
	for range rounds {
		check(s.t, errors.Join(s.write(s.randomChanges()), s.mergeSteps(s.r.IntN(3))))
		for range s.r.IntN(20) - 15 {
			_, err := s.Merge(full)
			check(s.t, err)
		}
	}
}

func (s *subject) scrubAll() error {
	for {
		if done, err := s.Scrub(2000); done || err != nil {
			return err
		}
	}
}

func collect(walk func(stored.Span, func(k, v []byte) bool) error, span stored.Span, limit int) (all [][]byte, err error) {
	err = walk(span, func(k, v []byte) bool {
		all = append(all, k, v)
		return len(all) < 2*limit
	})
	return all, err
}

// compare fails the test at a wrong answer, and returns the errors of the reads that gave none.
func compare(t testing.TB, r *rand.Rand, tree stored.Tree, model stored.List) (failed error) {
	t.Helper()
	for i := range keys {
		want, has, _ := model.Get(key(i))
		got, ok, err := tree.Get(key(i))
		if err != nil {
			failed = err
		} else if ok != has || !bytes.Equal(got, want) {
			t.Errorf("%s: got %v with %.3x, want %v with %.3x", key(i), ok, got, has, want)
			return nil
		}
	}
	for i := range 20 {
		span, limit, walk := stored.From(""), keys, tree.Walk
		if i >= 4 {
			span.From, span.To, limit = key(r.IntN(keys)), key(r.IntN(2*keys)), r.IntN(20)
		}
		span.Backward = i%2 == 0
		if i%4 < 2 {
			walk = tree.Scan
		}
		want, _ := collect(model.Walk, span, limit)
		got, err := collect(walk, span, limit)
		if err != nil {
			failed, want = err, want[:min(len(got), len(want))]
		}
		if !slices.EqualFunc(got, want, bytes.Equal) {
			t.Errorf("%+v: got %.6q, want %.6q", span, got, want)
			return nil
		}
	}
	return failed
}

// The last two commits and a pinned one can be read, through merges that restarts interrupt. A scrub
// that goes on meanwhile finds nothing, and no file is left over.
func TestFileEqualsASortedMap(t *testing.T) {
	for seed := range await.ScaleLong[uint64](1, 30) {
		s := newSubject(t, seed)
		for range await.ScaleLong(2, 5) {
			pinned, release := s.Pin()
			pinnedModel := s.model
			for range s.r.IntN(40) {
				previous, previousModel := s.Tree(), s.model
				s.live(1)
				_, err := s.Scrub(s.r.IntN(10_000))
				check(t, errors.Join(err, compare(t, s.r, s.Tree(), s.model), compare(t, s.r, previous, previousModel)))
				if seed%2 == 0 {
					s.newSearches.Store(0) // so layers pile up
				}
				if t.Failed() {
					t.Fatalf("seed %d", seed)
				}
			}
			s.close()
			check(t, compare(t, s.r, pinned, pinnedModel))
			release()
			if c, files := s.dir.cache, len(s.manifest.layers.files()); len(s.paths()) != 1+files || c.bytes > c.limit || s.dir.opened.Len() > tinySizes.openFiles {
				t.Fatalf("seed %d: %d segments in %q, %d open files, %d bytes in the cache", seed, files, s.paths(), s.dir.opened.Len(), c.bytes)
			}
			head := s.Head()
			check(t, s.restart())
			if !bytes.Equal(s.Head(), head) || s.Size().Records != uint64(s.model.Size()) {
				t.Fatalf("seed %d: the head is %q and the size %+v, want %q", seed, s.Head(), s.Size(), head)
			}
		}
	}
}

func TestReadsAndMergesRunBesideCheckpoints(t *testing.T) {
	s := newSubject(t, 1)
	for round := range await.ScaleLong[uint64](40, 200) {
		var others sync.WaitGroup
		var errs [4]error
		tree, model := s.Tree(), s.model
		for i := range 2 {
			others.Go(func() { errs[i] = compare(t, rand.New(rand.NewPCG(round, uint64(i))), tree, model) })
		}
		others.Go(func() { errs[2] = s.mergeSteps(2) })
		errs[3] = errors.Join(s.write(s.randomChanges()), s.scrubAll())
		others.Wait()
		check(t, errors.Join(errs[:]...))
	}
}

var addGolden = flag.Bool("sorted.golden", false, "write the golden files if they are missing")

// The golden files have tombstones, a filter of several pages, and a merge that is half done.
func TestGoldenFilesOpen(t *testing.T) {
	const golden = "testdata/" + magic
	history := [][]stored.Change{stretch(0, 3000, 1), stretch(20, 100, 50), stretch(40, 30, -1), stretch(1000, 1900, -1)}
	if _, err := os.Stat(golden); err != nil && *addGolden {
		s := newSubject(t, 1)
		s.dir.sizes = usualSizes
		s.dir.sizes.openFiles = tinySizes.openFiles
		for _, changes := range history {
			check(t, s.write(changes))
			s.dir.Shrink()
		}
		check(t, s.mergeSteps(1))
		s.close()
		check(t, os.CopyFS(golden, os.DirFS(s.path)))
	}
	s := emptySubject(t, 1)
	for _, changes := range history {
		s.model = s.model.With(stored.Changes{Sorted: slices.Values(changes)})
	}
	check(t, os.CopyFS(s.path, os.DirFS(golden)))
	check(t, s.restart())
	check(t, errors.Join(compare(t, s.r, s.Tree(), s.model), s.scrubAll(), s.mergeSteps(100), compare(t, s.r, s.Tree(), s.model)))
	if m := s.manifest; m.layers.bytes() != m.live || m.live != uint64(s.model.Size()) {
		t.Errorf("after the merge, %d bytes of records count as %d, and take %d", s.model.Size(), m.live, m.layers.bytes())
	}
}
