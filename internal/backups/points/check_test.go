package points

import (
	"context"
	"math/rand/v2"
	"os"
	"slices"
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/internal/backups/bucket"
)

type countingBucket struct {
	bucket.Bucket
	reads int
}

func (b *countingBucket) Get(ctx context.Context, name string, offset, length int64) ([]byte, error) {
	b.reads++
	return b.Bucket.Get(ctx, name, offset, length)
}

// broken checks all points, and requires that this takes one request for each object.
func (s *series) broken() (broken Spans) {
	s.t.Helper()
	listed, err := List(s.t.Context(), s.bucket)
	s.must(err)
	counted := &countingBucket{Bucket: s.bucket}
	checker := Checker{Bucket: counted}
	for _, p := range slices.Backward(listed) {
		v, err := checker.Check(s.t.Context(), p)
		s.must(err)
		if v.Loss != nil {
			broken = broken.With(p.Span())
		}
	}
	if objects := len(s.files("data")) + len(listed); counted.reads != objects {
		s.t.Errorf("%d requests for %d objects", counted.reads, objects)
	}
	return broken
}

func TestCheckFindsAChangedByteInTheGoldenDataWithoutItsKey(t *testing.T) {
	s := &series{t: t, bucket: bucket.Directory(t.TempDir())}
	s.must(os.CopyFS(string(s.bucket), os.DirFS(goldenBucket)))
	if got := s.broken(); got != nil {
		t.Fatalf("%v are broken", got)
	}
	for i, want := range []string{"1 to 3", "2 to 3"} {
		file := s.files("data")[i]
		data, err := os.ReadFile(file)
		s.must(err)
		for _, at := range []int{0, len(data) / 2, len(data) - 1} {
			data[at]++
			s.must(os.WriteFile(file, data, 0o600))
			if got := s.broken().String(); got != want {
				t.Fatalf("byte %d of object %d breaks %q, want %q", at, i, got, want)
			}
			data[at]--
		}
		s.must(os.WriteFile(file, data, 0o600))
	}
}

func TestGoldenMarkerOpens(t *testing.T) {
	if got, err := Marked(t.Context(), bucket.Directory("testdata/markers1"), "cluster"); err != nil || got.String() != "8 to 19" {
		t.Errorf("got %v and %v", got, err)
	}
}

// Without the manifest of point 3, that of the failed attempt 2 passes for the oldest point.
func TestSweepKeepsWhatAPointAfterAGapNeeds(t *testing.T) {
	s := &series{t: t, bucket: bucket.Directory(t.TempDir())}
	s.write(1, time.Hour)
	late := *s
	late.chain = nil
	late.write(2, time.Hour)
	s.write(3, time.Hour)
	s.write(4, time.Hour)
	s.must(os.Remove(s.files("points")[2]))
	s.chain = nil
	s.sweep(s.write(5, 2*time.Minute))
	s.has("state 2, entry 2", "state 1, entry 1, entry 3, entry 4", "state 5, entry 5")
}

func TestSpansAreASet(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	var spans Spans
	var model [40]bool
	for range 2000 {
		from, add := r.Uint64N(36), r.IntN(2) == 0
		one := Span{from, from + r.Uint64N(4)}
		spans = spans.Without(one)
		if add {
			spans = spans.With(one)
		}
		few := spans.AtMost(3)
		for ticket := range uint64(len(model)) {
			if one.From <= ticket && ticket <= one.Through {
				model[ticket] = add
			}
			if spans.Has(ticket) != model[ticket] || model[ticket] && !few.Has(ticket) || len(few) > 3 {
				t.Fatalf("%v and %v are wrong about %d", spans, few, ticket)
			}
		}
	}
}

func TestAManifestHasALimitForAllItsChains(t *testing.T) {
	short, long := &Chain{Log: make([]Extent, 10)}, &Chain{Log: make([]Extent, 1000)}
	for longOnes, want := range map[int]int{131: 132, 132: 1} {
		m := &Manifest{Chains: append(slices.Repeat([]*Chain{long}, longOnes), short)}
		m.DropLongChains()
		if len(m.Chains) != want {
			t.Errorf("with %d long chains, %d chains are left, want %d", longOnes, len(m.Chains), want)
		}
	}
}

func TestReadsAtATimeAreLimitedByTheirBytes(t *testing.T) {
	for size, want := range map[int64]int{100: 16, ExtentBytes: 4} {
		c := cursor{reader: &Reader{Parallel: 16}, left: slices.Repeat([]Extent{{Plain: size}}, 50)}
		if got := len(c.batch()); got != want {
			t.Errorf("%d extents of %d bytes are read at a time, want %d", got, size, want)
		}
	}
}
