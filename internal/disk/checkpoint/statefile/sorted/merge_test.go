package sorted

import (
	"errors"
	"testing"

	"github.com/hupe1980/rivven-cluster/internal/disk/checkpoint"
	"github.com/hupe1980/rivven-cluster/internal/disk/stored"
	"github.com/hupe1980/rivven-cluster/internal/fortests/await"
)

type counter struct{ sum uint64 }

func (c *counter) Add(n uint64) { c.sum += n }

func TestWritersDoTheMergesThatFallBehind(t *testing.T) {
	for name, changes := range map[string]func(int) []stored.Change{
		"layers":  func(i int) []stored.Change { return stretch(i, 1, 10) },
		"garbage": func(i int) []stored.Change { return stretch(i*7%10*30, 30, 100) },
	} {
		s, slowed := newSubject(t, 1), new(counter)
		s.dir.slowed = slowed
		for i := range 300 {
			check(t, s.write(changes(i)))
			if m := s.manifest; len(m.layers) > slowLayers+2*layersPerStep || m.garbage() > 2*m.live+4*tinySizes.segment {
				t.Fatalf("%s: %d layers, and %d bytes of garbage beside %d", name, len(m.layers), m.garbage(), m.live)
			}
		}
		if slowed.sum == 0 {
			t.Errorf("%s: no checkpoint counts as slowed", name)
		}
	}
}

func TestMergeOfEverythingNeedsLittleRoom(t *testing.T) {
	s := newSubject(t, 1)
	check(t, errors.Join(s.write(stretch(0, 2000, 100)), s.write(stretch(0, 2000, 101))))
	s.DropPrevious()
	before, room := s.Size().File, 3*tinySizes.segment
	if worked, _ := s.Merge(checkpoint.Conditions{Room: 2 * tinySizes.segment}); worked {
		t.Fatal("it begins without room")
	}
	for worked := true; worked; {
		var err error
		worked, err = s.Merge(checkpoint.Conditions{Room: room})
		if size := s.Size().File; err != nil || size > before+room {
			t.Fatalf("the files have grown from %d to %d bytes: %v", before, size, err)
		}
	}
	if garbage := s.manifest.garbage(); garbage > 0 {
		t.Errorf("%d bytes of garbage are left", garbage)
	}
}

func TestMergesDoNotCountOnTheSameRoom(t *testing.T) {
	s, c := newSubject(t, 1), checkpoint.Conditions{Room: 4 * tinySizes.segment}
	other := *s
	other.File = s.dir.Create("other")
	check(t, other.Publish())
	for _, each := range []*subject{s, &other} {
		check(t, errors.Join(each.write(stretch(0, 500, 100)), each.write(stretch(0, 500, 101))))
	}
	if worked, err := other.Merge(c); !worked {
		t.Fatalf("the first merge doesn't begin: %v", err)
	}
	if worked, _ := s.Merge(c); worked {
		t.Fatal("two merges have begun with room for one")
	}
	check(t, other.Close())
	if worked, err := s.Merge(c); !worked {
		t.Fatalf("a closed file keeps its room: %v", err)
	}
	check(t, s.mergeSteps(100))
	if left := s.dir.promised.Load(); left > 0 {
		t.Errorf("%d bytes are still promised", left)
	}
}

func TestMergesLeaveUntouchedSegmentsAlone(t *testing.T) {
	s, merged := newSubject(t, 1), new(counter)
	s.dir.merged = merged
	check(t, errors.Join(s.write(stretch(0, 3000, 100)), s.write(stretch(1000, 1500, -1)), s.mergeSteps(100)))
	if garbage := s.manifest.garbage(); garbage > 0 || merged.sum > 3*tinySizes.segment {
		t.Errorf("merges have written %d bytes, and left %d of garbage", merged.sum, garbage)
	}
}

func TestLayersThatAreOftenSearchedAreMerged(t *testing.T) {
	s := newSubject(t, 1)
	check(t, errors.Join(s.write(stretch(0, 200, 10)), s.write(stretch(50, 1, 10))))
	for _, want := range []int{2, 1} {
		check(t, s.mergeSteps(100))
		if got := s.Size().Layers; got != want {
			t.Fatalf("there are %d layers, want %d", got, want)
		}
		for range 100 {
			_, _ = collect(s.Tree().Walk, stored.From(""), 1)
		}
	}
}

func TestEndsOfAQueueDoNotGetSlowerWithTombstones(t *testing.T) {
	const length, step = 3000, 100
	s, misses := newSubject(t, 1), new(counter)
	s.dir.cache.limit, s.dir.cache.misses = 0, misses
	check(t, s.write(stretch(0, length, 200)))
	for gone := step; gone <= 7*step; gone += step {
		check(t, s.write(append(stretch(gone-step, step, -1), stretch(length-gone, step, -1)...)))
		for backward, want := range map[bool]int{false: gone, true: length - 1 - gone} {
			for _, allowed := range []uint64{3 * step, step} { // only the first search passes the new tombstones
				misses.sum = 0
				got, err := collect(s.Tree().Walk, stored.Span{To: stored.Highest, Backward: backward}, 1)
				if err != nil || string(got[0]) != key(want) || misses.sum > allowed {
					t.Fatalf("after %d tombstones, found %.6q in %d blocks: %v", gone, got, misses.sum, err)
				}
			}
		}
	}
}

// Nothing merges in the background, as on a disk that the writers keep busy.
func TestNoCheckpointOfABulkLoadFinishesALongMerge(t *testing.T) {
	s, merged := newSubject(t, 1), new(counter)
	s.dir.merged = merged
	for round := range await.ScaleLong(60, 600) {
		var changes []stored.Change
		for i := range 8 {
			changes = append(changes, stretch(1000*i+round*37%1000, 1, 300)...)
		}
		merged.sum = 0
		check(t, s.write(changes))
		if layers := s.Size().Layers; merged.sum > 8*tinySizes.segment || layers > 40 {
			t.Fatalf("checkpoint %d has merged %d bytes, and leaves %d layers", round, merged.sum, layers)
		}
	}
}

func TestThinningOnlyShrinksAndComesToAnEnd(t *testing.T) {
	for seed := range await.ScaleLong[uint64](2, 50) {
		s := newSubject(t, seed)
		for range 20 {
			check(t, s.write(s.randomChanges()))
		}
		check(t, s.mergeSteps(1))
		for _, c := range []checkpoint.Conditions{{Spare: 1}, full} {
			for steps, worked := 0, true; worked; steps++ {
				before := s.manifest.layers.bytes()
				var err error
				if worked, err = s.Merge(c); err != nil || len(s.merges) == 0 && s.manifest.layers.bytes() > before || steps > 200 {
					t.Fatalf("seed %d: step %d goes from %d to %d bytes: %v", seed, steps, before, s.manifest.layers.bytes(), err)
				}
			}
		}
		check(t, s.restart())
		check(t, errors.Join(compare(t, s.r, s.Tree(), s.model), s.scrubAll()))
		if m := s.manifest; m.garbage() > tinySizes.allowedGarbage(m.live, full) {
			t.Errorf("seed %d: %d bytes of garbage are left beside %d", seed, m.garbage(), m.live)
		}
	}
}
