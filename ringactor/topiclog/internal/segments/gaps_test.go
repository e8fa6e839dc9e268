package segments

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/hupe1980/rivven-cluster/internal/fortests/await"
	"github.com/hupe1980/rivven-cluster/ringactor/topic"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/internal/logpb"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/internal/writertable"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/storage"
)

// intactRanges checks all events that can be read, and returns their offsets, such as "0-3 4-6".
func intactRanges(t testing.TB, l *log) string {
	t.Helper()
	var ranges []string
	start, end := l.Bounds()
	for offset := start.Offset; offset < end.Offset; {
		reached, err := readFrom(t, l, offset, 1000)
		if reached > offset {
			ranges = append(ranges, fmt.Sprintf("%d-%d", offset, reached))
		}
		if offset = reached; err != nil {
			if _, offset = GapOf(err).Offsets(); offset <= reached {
				t.Fatalf("reading stops at %d with %v", reached, err)
			}
		}
	}
	return strings.Join(ranges, " ")
}

func scrubAll(t testing.TB, l *log) {
	t.Helper()
	for place, err := l.Scrub(t.Context(), 0, 3000); place != 0 || err != nil; place, err = l.Scrub(t.Context(), place, 3000) {
		must(t, err)
	}
}

// mendFrom fills all gaps that some other copies can help with, and returns the bytes that this has taken.
func mendFrom(t testing.TB, l *log, others ...*log) (moved int) {
	t.Helper()
	for before := -1; before < moved; {
		before = moved
		for _, other := range others {
			for _, gap := range l.gaps.all {
				question, err := l.Question(t.Context(), gap)
				if must(t, err); question == nil {
					continue
				}
				patch, err := other.Patch(t.Context(), question, 2000)
				for _, narrower := range l.Narrow(question) {
					if err == nil && len(patch.Batches) == 0 {
						patch, err = other.Patch(t.Context(), narrower, 2000)
					}
				}
				must(t, err)
				filled, err := l.Fill(t.Context(), question.Gap, patch)
				if must(t, err); filled {
					moved += patch.SizeVT()
				} else if len(patch.Batches) > 0 {
					t.Fatalf("%v doesn't take a patch at %d from %v", question.Gap, patch.Pos, patch.Batches[0].Begin())
				}
			}
		}
	}
	return moved
}

func TestDamageToAnyByteIsFound(t *testing.T) {
	whole := newTestDisk(lost, 0)
	source := open(t, whole.storage(), 1)
	source.options.segmentBytes = 300
	fill(t, source, 5, 2, 20)
	must(t, whole.Sync(t.Context(), source.files.stateName()))
	if len(whole.files) != 4 {
		t.Fatalf("the log has the files %v, want three segments and its state", whole.names())
	}
	for number, s := range source.segments.all {
		for at := range whole.files[s.name].visible {
			d := whole.clone()
			d.flip(s.name, at)
			l, want, wantID, mended := open(t, d.storage(), 2), "0-10", topic.ID(1), "0-10"
			if within := at - int(s.skip); within >= 0 {
				batch := 4*number + within/93
				want = strings.TrimSuffix(strings.TrimPrefix(fmt.Sprintf("0-%d %d-10", batch, batch+1), "0-0 "), " 10-10")
				if batch == 9 && within%93 < frameHeaderSize { // nothing tells where the log has ended
					wantID, mended = 2, want
				}
			}
			if got := intactRanges(t, l); got != want || l.ID() != wantID {
				t.Fatalf("byte %d of %s: id %d has %s, want id %d with %s", at, s.name, l.ID(), got, wantID, want)
			}
			mendFrom(t, l, source)
			if l = open(t, d.storage(), 3); intactRanges(t, l) != mended || l.ID() != wantID {
				t.Fatalf("byte %d of %s: after mending, id %d has %s", at, s.name, l.ID(), intactRanges(t, l))
			}
		}
	}
}

func TestLostFilesAreDamage(t *testing.T) {
	whole := newTestDisk(lost, 0)
	source := open(t, whole.storage(), 1)
	fill(t, source, 10, 1, 1000) // four in each segment
	earlier := whole.clone()
	fill(t, source, 10, 1, 1000)
	must(t, source.TruncateStart(t.Context(), topic.Position{Epoch: 1, Offset: 5}))
	segment, state := func(number uint64) string { return segmentName(source.files.prefix, number) }, source.files.stateName()
	remove := func(names ...string) func(*testDisk) {
		return func(d *testDisk) {
			maps.DeleteFunc(d.files, func(name string, _ *testFile) bool { return slices.Contains(names, name) })
		}
	}
	for name, tc := range map[string]struct {
		harm         func(d *testDisk)
		id           topic.ID
		left, mended string
	}{
		"first segment":    {remove(segment(1)), 1, "8-20", "5-20"},
		"middle segment":   {remove(segment(3)), 1, "5-12 16-20", "5-20"},
		"three segments":   {remove(segment(1), segment(2), segment(3)), 1, "16-20", "5-20"},
		"last segment":     {remove(segment(4)), 2, "5-16", "5-16"},
		"head":             {remove(testHead), 1, "5-20", "5-20"},
		"state":            {remove(state), 1, "5-20", "5-20"},
		"both slots":       {remove(testHead, state), 2, "4-20", "4-20"},
		"first sector":     {func(d *testDisk) { clear(d.files[segment(2)].visible[:2000]) }, 1, "5-8 10-20", "5-20"},
		"shortened":        {func(d *testDisk) { d.put(segment(4), d.files[segment(4)].visible[:3000]) }, 2, "5-18", "5-18"},
		"zeroed":           {func(d *testDisk) { clear(d.files[segment(4)].visible[3000:]) }, 2, "5-18", "5-18"},
		"before the start": {func(d *testDisk) { d.put(segment(1), d.files[segment(1)].visible[:100]) }, 1, "8-20", "5-20"},
		"unreadable block": {func(d *testDisk) { d.files[segment(2)].unreadable = 4200 }, 1, "5-11 12-20", "5-20"},
		"older slots": {func(d *testDisk) {
			d.put(testHead, earlier.files[testHead].visible)
			d.put(state, earlier.files[state].visible)
		}, 2, "0-20", "0-20"},
	} {
		t.Run(name, func(t *testing.T) {
			d := whole.clone()
			tc.harm(d)
			s := d.storage()
			if keys, err := s.List(t.Context(), topic.Host{Node: 1}); err != nil || !slices.Equal(keys, []topic.Key{testKey}) {
				t.Fatalf("List = %v, %v", keys, err)
			}
			for i, want := range []string{tc.left, tc.left, tc.mended} {
				l := open(t, s, topic.ID(2+i))
				if got := intactRanges(t, l); l.ID() != tc.id || got != want {
					t.Fatalf("opening %d: id %d has %s, want id %d with %s", i, l.ID(), got, tc.id, want)
				}
				if i == 1 {
					mendFrom(t, l, source)
				}
			}
		})
	}
	t.Run("swapped", func(t *testing.T) {
		d := whole.clone()
		d.put(segment(2), d.files[segment(3)].visible)
		if _, err := d.storage().Open(t.Context(), topic.Host{Node: 1}, testKey, 2); err == nil || !strings.Contains(err.Error(), segment(2)) || d.bytes() != whole.bytes() {
			t.Errorf("the files have %d bytes, want %d; error %v", d.bytes(), whole.bytes(), err)
		}
	})
}

// In version 1, both slots lie in that sector.
func TestSmallLogOutlivesItsFirstSector(t *testing.T) {
	d := newTestDisk(lost, 0)
	fillVersion1(t, open(t, realSizes(d), 1), 10, 1, 1000)
	clear(d.files[testHead].visible[:blockSize])
	if l := open(t, realSizes(d), 2); l.ID() != 2 || intactRanges(t, l) != "3-10" {
		t.Errorf("id %d has %s", l.ID(), intactRanges(t, l))
	}
}

func TestUnreadableEndIsNotCutOff(t *testing.T) {
	d := newTestDisk(lost, 0)
	l := open(t, realSizes(d), 1)
	fill(t, l, 10, 1, 1000)
	must(t, l.Close())
	d.files[testHead].unreadable = len(d.files[testHead].visible) - 1
	if _, err := realSizes(d).Open(t.Context(), topic.Host{Node: 1}, testKey, 2); !errors.Is(err, syscall.EIO) {
		t.Fatalf("Open = %v", err)
	}
	d.files[testHead].unreadable = 0
	if l := open(t, realSizes(d), 2); l.ID() != 1 || intactRanges(t, l) != "0-10" {
		t.Errorf("id %d has %s", l.ID(), intactRanges(t, l))
	}
}

func TestFullDiskLeavesTheLogOpen(t *testing.T) {
	for count := 2; count < 10; count++ { // it is full at an upgrade, within a segment and at a new one
		d := newTestDisk(lost, 0)
		l := open(t, d.storage(), 1)
		fillVersion1(t, l, 2, 1, 1000)
		fill(t, l, count-2, 1, 1000)
		d.isFull = true
		if err := l.Append(t.Context(), []storage.Batch{batchAt(uint64(count), 1000)}); !errors.Is(err, ErrFull) {
			t.Fatalf("after %d batches: %v", count, err)
		}
		must(t, l.TruncateStart(t.Context(), topic.Position{Epoch: 1, Offset: uint64(count - 1)}))
		l = open(t, d.storage(), 2)
		d.isFull = false
		if fill(t, l, 1, 1, 10); l.ID() != 1 || intactRanges(t, l) != fmt.Sprintf("%d-%d", count-1, count+1) {
			t.Errorf("after %d batches: id %d has %s", count, l.ID(), intactRanges(t, l))
		}
	}
}

// history returns batches as leaders write them: each epoch begins with one that has no events.
func history(r *rand.Rand) (all []*logpb.Batch) {
	for end := (topic.Position{}); len(all) < 60; end = all[len(all)-1].End() {
		b := &logpb.Batch{Epoch: end.Epoch + 1 + r.Uint64N(3)}
		if end.Epoch > 0 && r.IntN(6) > 0 {
			b = logpb.Encode(slices.Repeat([][]byte{bytes.Repeat([]byte{byte(len(all))}, r.IntN(500))}, 1+r.IntN(3)), r.IntN(3) == 0)
			b.Epoch = end.Epoch
		}
		b.Offset, b.Time = end.Offset, int64(1+len(all))
		all = append(all, b)
	}
	return all
}

// contents returns what a leader would send to a new follower.
func contents(t *testing.T, l *log) (all []*logpb.Batch) {
	t.Helper()
	at, end := l.Bounds()
	for skip := int64(0); at != end; {
		batches, err := l.ReadAfter(t.Context(), at, 1000)
		if gap := GapOf(err); gap != nil {
			at, skip = gap.To.Position(), skip+gap.To.Pos-gap.From.Pos
			continue
		}
		must(t, err)
		batches[0].Skip = skip
		all, at, skip = append(all, batches...), batches[len(batches)-1].End(), 0
	}
	return all
}

// harm damages anything but the log's last segment and its state file.
func harm(r *rand.Rand, d *testDisk, l *log) {
	for range 1 + r.IntN(4) {
		name := l.segments.all[r.IntN(len(l.segments.all)-1)].name
		f := d.files[name]
		if f == nil || len(f.visible) <= segmentHeaderSize {
			continue
		}
		switch at := segmentHeaderSize + r.IntN(len(f.visible)-segmentHeaderSize); r.IntN(4) {
		case 0:
			delete(d.files, name)
		case 1:
			d.put(name, f.visible[:at])
		case 2:
			clear(f.visible[at:min(at+r.IntN(2000), len(f.visible))])
		default:
			f.visible[at] ^= 1
		}
	}
}

// TestCopiesMendEachOther damages three copies at random, and makes a fourth from one of them. In the end each must
// have every batch that any had intact.
func TestCopiesMendEachOther(t *testing.T) {
	for seed := range await.ScaleLong[uint64](100, 1000) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			r, ctx := rand.New(rand.NewPCG(seed, 1)), t.Context()
			all := history(r)
			first, start := 0, topic.Position{}
			if i := r.IntN(20); all[i].Count > 0 && r.IntN(2) == 0 {
				first, start = i+1, all[i].End()
			}
			var copies []*log
			var stores []storage.Storage
			intact := map[topic.Position]bool{}
			for id := range topic.ID(3) {
				d := newTestDisk(lost, 0)
				s := d.storage()
				l := open(t, s, 1+id)
				l.options.segmentBytes = 1000 + r.Int64N(3000)
				must(t, errors.Join(l.AppendPacked(ctx, all), l.Sync(ctx)))
				if harm(r, d, l); r.IntN(2) == 0 || d.files[testHead] == nil {
					s = d.storage()
					l = open(t, s, 9)
				}
				must(t, l.TruncateStart(ctx, start))
				scrubAll(t, l)
				for _, b := range contents(t, l) {
					intact[b.End()] = true
				}
				copies = append(copies, l)
				stores = append(stores, s)
			}
			stores = append(stores, newTestDisk(lost, 0).storage())
			fresh := open(t, stores[3], 4)
			must(t, errors.Join(fresh.Reset(ctx, start), fresh.AppendPacked(ctx, contents(t, copies[0])), fresh.Sync(ctx)))
			copies = append(copies, fresh)
			isMarker := func(b *logpb.Batch) bool { return b.Count == 0 }
			want := slices.DeleteFunc(all[first:], func(b *logpb.Batch) bool { return !intact[b.End()] || isMarker(b) })
			for i, l := range slices.Backward(copies) {
				mendFrom(t, l, copies[:3]...)
				l = open(t, stores[i], 9)
				got := slices.DeleteFunc(contents(t, l), isMarker)
				if l.ID() != topic.ID(1+i) || !slices.EqualFunc(got, want, func(a, b *logpb.Batch) bool { return a.End() == b.End() && bytes.Equal(a.Events, b.Events) }) {
					t.Fatalf("copy %d has the id %d and %d of %d batches, with the gaps %v", i, l.ID(), len(got), len(want), l.gaps.all)
				}
			}
		})
	}
}

func TestCopyWithAnotherHistoryDoesNotMend(t *testing.T) {
	var copies []*log
	d := newTestDisk(lost, 0)
	for _, rest := range [][]storage.Batch{
		{{Epoch: 3, Offset: 2}, {Epoch: 3, Offset: 2, Events: [][]byte{[]byte("right")}}, {Epoch: 3, Offset: 3, Events: [][]byte{nil}}},
		{{Epoch: 2, Offset: 2}, {Epoch: 2, Offset: 2, Events: [][]byte{[]byte("wrong")}}},
	} {
		l := open(t, d.storage(), 1)
		fill(t, l, 1, 2, 20)
		must(t, errors.Join(l.Append(t.Context(), rest), l.Sync(t.Context())))
		if len(copies) == 0 {
			clear(d.files[testHead].visible[headSize+2*93:][:100])
		}
		copies, d = append(copies, l), newTestDisk(lost, 0)
	}
	if scrubAll(t, copies[0]); mendFrom(t, copies[0], copies[1]) > 0 || len(copies[0].gaps.all) != 1 {
		t.Errorf("the gaps are %v, want one", copies[0].gaps.all)
	}
}

func TestStampsOfRemovedBatchesAreBounded(t *testing.T) {
	d := newTestDisk(lost, 0)
	l := open(t, realSizes(d), 1)
	var batches []storage.Batch
	for offset := range uint64(10 * (maxWriters + 1)) {
		batches = append(batches, storage.Batch{Epoch: 1, Offset: offset, Writer: offset / 10, Sequence: offset % 10, Events: [][]byte{nil}})
	}
	must(t, errors.Join(l.Append(t.Context(), batches), l.Sync(t.Context()), l.TruncateStart(t.Context(), batches[502].End()), l.TruncateStart(t.Context(), l.frames.tail.end)))
	stamps, err := open(t, realSizes(d), 2).Stamps(t.Context())
	must(t, err)
	if oldest := stamps.Batches[len(stamps.Batches)-1]; len(stamps.Batches) != maxWriters*writertable.RemovedPerWriter || oldest.Writer != 1 || oldest.Sequence != 5 || stamps.Since.Offset != 10 {
		t.Errorf("%d stamps since %v end with %v", len(stamps.Batches), stamps.Since, oldest)
	}
}

func TestWritesToADeletedFileAreNotSynced(t *testing.T) {
	host := topic.Host{Node: 1, DataDir: t.TempDir()}
	l, err := InDirectory("events").Open(t.Context(), host, testKey, 1)
	must(t, err)
	defer l.Close()
	fill(t, l, 1, 1, 10)
	isDeleted := os.RemoveAll(filepath.Join(host.DataDir, "events", "orders")) == nil // Windows refuses
	if err := errors.Join(l.Append(t.Context(), []storage.Batch{batchAt(1, 10)}), l.Sync(t.Context())); errors.Is(err, fs.ErrNotExist) != isDeleted {
		t.Errorf("the append has ended with %v", err)
	}
}
