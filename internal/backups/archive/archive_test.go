package archive

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io/fs"
	"maps"
	"math/rand/v2"
	"os"
	"reflect"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/internal/backups/bucket"
	"github.com/hupe1980/rivven-cluster/internal/backups/logcopy"
)

var writeGolden = flag.Bool("archive.golden", false, "write the golden data of a format that has none yet")

const goldenBucket, goldenIndex = "testdata/format1", "testdata/format1.json"

// store is a bucket in memory. It lists no folders.
type store struct {
	objects  map[string][]byte
	requests int
	failure  error
}

func (s *store) Put(_ context.Context, name string, data []byte) error {
	s.objects[name] = slices.Clone(data)
	return nil
}

func (s *store) Get(_ context.Context, name string, offset, length int64) ([]byte, error) {
	s.requests++
	data, ok := s.objects[name]
	if !ok && s.failure == nil {
		return nil, fs.ErrNotExist
	}
	return data[min(offset, int64(len(data))):min(offset+length, int64(len(data)))], s.failure
}

func (s *store) List(_ context.Context, folder, after string) (listed []bucket.Object, _ error) {
	for path, data := range s.objects {
		if name, ok := strings.CutPrefix(path, folder); ok && name > after {
			listed = append(listed, bucket.Object{Name: name, Size: int64(len(data))})
		}
	}
	slices.SortFunc(listed, func(a, b bucket.Object) int { return strings.Compare(a.Name, b.Name) })
	return listed, s.failure
}

func (s *store) Delete(_ context.Context, names []string) error {
	for _, name := range names {
		delete(s.objects, name)
	}
	return nil
}

// lab is an archive whose batches have one event each. That names its epoch and offset, and its time is the offset.
type lab struct {
	Reader
	t      testing.TB
	store  *store
	fanout int
	tokens uint64
}

func newLab(t testing.TB, fanout int) *lab {
	l := &lab{t: t, store: &store{objects: map[string][]byte{}}, fanout: fanout}
	ring := Keyring{{ID: 7, Owner: "c1", Secret: []byte("this key protects nothing at all")}}
	l.Reader = Reader{Bucket: l.store, Log: logcopy.Key{Topic: "t", TopicID: "ab"}, Index: &Index{Topic: "t", Owner: "c1"}}
	l.Keys = func() Keyring { return ring }
	return l
}

func (l *lab) must(err error) {
	l.t.Helper()
	if err != nil {
		l.t.Fatal(err)
	}
}

func eventAt(epoch, offset uint64) []byte { return fmt.Appendf(nil, "event %d/%04d", epoch, offset) }

// upload writes a section that continues the index, and returns what would add it.
func (l *lab) upload(epoch uint64, batches int) (add func()) {
	w := Writer{
		Bucket: l.Bucket, Log: l.Log, Owner: "c1", Key: &l.Keys()[0], SealedMs: 1 << 40, ExtentBytes: 150, Fanout: l.fanout,
		NewToken: func() uint64 { l.tokens += 2; return l.tokens },
	}
	l.must(w.Begin(l.Index.End, 0))
	for i := range uint64(batches) {
		offset := l.Index.End.Offset + i
		l.must(w.Add(logcopy.Batch{Epoch: epoch, Offset: offset, Time: int64(offset), Count: 1, Events: eventAt(epoch, offset)}, 0))
	}
	top, err := w.Finish(l.t.Context(), l.Index.Entries)
	l.must(err)
	return func() { l.Index.Add(top, w.Bytes()) }
}

func (l *lab) grow(epoch uint64, sections, batches int) {
	for range sections {
		l.upload(epoch, batches)()
	}
}

func (l *lab) wantEvents(epoch, from, to uint64) {
	l.t.Helper()
	for offset := from; offset < to; offset++ {
		piece, err := l.At(l.t.Context(), offset)
		if err != nil || !slices.Equal(piece.Batches[0].Events, eventAt(epoch, offset)) {
			l.t.Fatalf("offset %d has %+v, error %v", offset, piece, err)
		}
	}
}

func (l *lab) survey() *Survey {
	s, err := l.Survey(l.t.Context(), 0, []string{"c1"})
	l.must(err)
	return s
}

func TestGoldenDataOpens(t *testing.T) {
	l := newLab(t, 2)
	l.Bucket = bucket.Directory(goldenBucket)
	if *writeGolden {
		l.must(os.MkdirAll(goldenBucket, 0o750))
		l.grow(1, 3, 5)
		l.Index.AddGap(Gap{From: 20, End: Position{Epoch: 1, Offset: 30}})
		l.Index.Release(l.Index)
		l.must(SaveKeys(t.Context(), l.Bucket, "c1", l.Keys(), nil, "", 1))
		l.must(os.WriteFile(goldenIndex, l.Index.Encode(), 0o600))
	}
	value, err := os.ReadFile(goldenIndex)
	l.must(err)
	ring, err := LoadKeys(t.Context(), l.Bucket, "c1", nil)
	l.must(err)
	l.Index, l.Keys = DecodeIndex(Record{Value: value, Revision: 1}), func() Keyring { return ring }
	l.must(l.Index.Err)
	l.wantEvents(1, 0, 15)
	if s := l.survey(); len(s.Losses)+len(s.Unlisted)+len(s.Foreign) > 0 || l.Index.Released != 15 || l.Index.GapAt(20) == nil {
		t.Errorf("the survey of %+v is %+v", l.Index, s)
	}
}

// goldenMetadata is a copy of the metadata that has the state of format1-state.json.
type goldenMetadata struct {
	Metadata
	state []byte
}

func (goldenMetadata) Cluster() string         { return "c2" }
func (m goldenMetadata) Get(key string) Record { return Record{Key: key, Value: m.state, Revision: 1} }

// A field of the state that a later version didn't find would end a pause, or let the disks drop events after a loss.
func TestGoldenStateOpens(t *testing.T) {
	value, err := os.ReadFile("testdata/format1-state.json")
	if err != nil {
		t.Fatal(err)
	}
	want := &State{
		Cluster: "c2", Owner: "c2", To: "f1", Marker: 1<<63 + 1, SeenBy: []uint64{1, 3}, Key: 1<<63 + 2, SavedKeys: "f2",
		Pause: "paused", Rule: "a rule", Loss: "a loss", AcceptsMissing: true, Error: "failed", Adopted: []string{"c1"},
		CheckWanted: true, Revision: 1,
		Check: Check{
			Began: time.Minute, Ended: 1_800_000_000, Error: "stuck", ClaimedBy: []string{"c3"}, BorrowedBytes: 5,
			Absent: []string{"c4"}, Abandoned: []string{"c5"}, SparedFor: []string{"c6"}, Strays: 2, Stray: "a stray",
		},
	}
	if got := (&Catalog{Metadata: goldenMetadata{state: value}}).State(); !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v, want %+v", got, want)
	}
}

func TestGoldenMarkersAreFound(t *testing.T) {
	b := bucket.Directory("testdata/markers1")
	isHere, claimedBy, err := Markers(t.Context(), b, "c1")
	if err := errors.Join(err, CheckMarker(t.Context(), b, "c1", 0xabc)); err != nil || !isHere || !slices.Equal(claimedBy, []string{"c2"}) {
		t.Errorf("the folder is here: %t, and claimed by %q: %v", isHere, claimedBy, err)
	}
}

func TestIndexOfALaterFormatAllowsNothing(t *testing.T) {
	x := DecodeIndex(Record{Value: []byte(`{"format":2,"start":5,"released":9,"end":{"epoch":"1","offset":9}}`), Revision: 1})
	if x.Err == nil || x.Start != 0 || x.Removable(0) != 0 {
		t.Errorf("it is %+v", x)
	}
}

func TestEachChangedByteIsALossOrHarmless(t *testing.T) {
	l := newLab(t, 2)
	l.grow(1, 2, 3)
	for name, data := range l.store.objects {
		for i := range data {
			data[i] ^= 1
			_, isLost := errors.AsType[*LossError](l.Verify(t.Context(), 0, 6, 6))
			if isPage := name == l.Index.Entries[0].Object.Path(l.Log); isLost == isPage {
				t.Fatalf("byte %d of %s: lost: %t", i, name, isLost)
			}
			data[i] ^= 1
		}
	}
}

func TestBucketThatFailsHasLostNothing(t *testing.T) {
	l := newLab(t, 2)
	l.grow(1, 3, 3)
	l.store.failure = errors.New("it is down")
	_, readErr := l.At(t.Context(), 0)
	_, surveyErr := l.Survey(t.Context(), 0, []string{"c1"})
	_, seekErr := l.Seek(t.Context(), 2, 9)
	_, expiryErr := l.Expire(t.Context(), Retention{BeforeMs: 2, KeepBytes: 1 << 30})
	for _, err := range []error{readErr, surveyErr, seekErr, expiryErr} {
		if !errors.Is(err, l.store.failure) {
			t.Errorf("got %v", err)
		}
	}
}

func TestListingFindsOnlySectionsOfTheLog(t *testing.T) {
	l := newLab(t, 2)
	l.grow(1, 1, 4)
	l.upload(1, 4) // a deposed leader's, with events whose loss was accepted
	l.grow(2, 3, 4)
	for e := range l.Entries(t.Context(), After(0)) {
		if e.Object.Level > 0 {
			defer func() { // after the walk
				delete(l.store.objects, e.Object.Path(l.Log))
				l.wantEvents(1, 0, 4)
				l.wantEvents(2, 4, 16)
			}()
		}
	}
}

func TestRetentionAndSeekAreExact(t *testing.T) {
	l := newLab(t, 3)
	l.grow(1, 11, 5)
	each := l.Index.Bytes() / 55
	for offset := uint64(1); offset < 55; offset++ {
		at, err := l.Seek(t.Context(), int64(offset), 55)
		l.must(err)
		keep := Retention{BeforeMs: int64(offset), KeepBytes: 1 << 30}
		if offset%2 == 0 {
			keep = Retention{KeepBytes: each * int64(55-offset)}
		}
		before := l.Reader
		change, err := before.Expire(t.Context(), keep)
		l.must(err)
		l.Index = l.Index.clone()
		change(l.Index)
		if at.Offset != offset || l.Index.Start != offset || l.Index.Bytes() != each*int64(55-offset) {
			t.Fatalf("for offset %d the search finds %+v, and the index is %+v", offset, at, l.Index)
		}
		l.wantEvents(1, offset, offset+1)
	}
}

func TestWhatIsDeleted(t *testing.T) {
	l := newLab(t, Fanout)
	l.grow(1, 1, 4)
	l.upload(1, 4) // it is spare
	l.grow(1, 2, 4)
	l.upload(1, 4) // it may have the only copy
	l.Index.RaiseStart(4)
	want := func(when string, kept *Kept, verdicts ...Verdict) {
		var got []Verdict
		s := l.survey()
		for i := range s.Unlisted {
			got = append(got, s.Judge(&s.Unlisted[i], l.Index, kept))
		}
		if !slices.Equal(got, verdicts) {
			t.Errorf("%s, the verdicts are %v, want %v", when, got, verdicts)
		}
	}
	want("before the release", &Kept{}, Wait, Wait, Keep)
	l.Index.Release(l.Index)
	want("without known points", nil, Wait, Wait, Keep)
	want("while a point has the old start", &Kept{}, Wait, Delete, Keep)
	want("afterwards", &Kept{Start: 4}, Delete, Delete, Keep)
	l.Index.Generation++
	want("after a cut", &Kept{Start: 4}, Delete, Wait, Keep)
	delete(l.store.objects, l.Index.Entries[0].Object.Path(l.Log))
	want("after a loss", &Kept{Start: 4, Generation: 1}, Delete, Keep, Keep)
}

func FuzzTables(f *testing.F) {
	l := newLab(f, 2)
	l.grow(1, 3, 5)
	section := l.Index.Entries[1].Object
	for _, o := range []Object{l.Index.Entries[0].Object, section} {
		rows, err := l.downloadTable(f.Context(), &o)
		l.must(err)
		f.Add(rows)
	}
	f.Add(l.Index.Encode())
	f.Fuzz(func(t *testing.T, rows []byte) {
		_, _ = decodeExtents(rows, &section)
		entries, _ := decodePage(rows, 1)
		for _, e := range append(entries, DecodeIndex(Record{Value: rows, Revision: 1}).Entries...) {
			var again Entry
			text, _ := e.MarshalText()
			if err := again.UnmarshalText(text); e != (Entry{}) && (err != nil || again != e) {
				t.Errorf("%+v comes back as %+v, error %v", e, again, err)
			}
		}
	})
}

// BenchmarkManySections reports what grows with an archive. A check is one survey of each log.
func BenchmarkManySections(b *testing.B) {
	for _, sections := range []int{10_000, 100_000, 1_000_000} {
		b.Run(fmt.Sprint(sections), func(b *testing.B) {
			l, began := newLab(b, Fanout), time.Now()
			l.grow(1, sections, 1)
			b.ReportMetric(float64(time.Since(began).Microseconds())/float64(sections), "µs/upload")
			b.ReportMetric(float64(len(l.Index.Encode())), "index-bytes")
			const reads = 1000
			for range reads {
				offset := rand.Uint64N(uint64(sections))
				l.wantEvents(1, offset, offset+1)
			}
			b.ReportMetric(float64(l.store.requests)/reads, "requests/seek")
			var before, after runtime.MemStats
			runtime.ReadMemStats(&before)
			began = time.Now()
			if s := l.survey(); len(s.Losses)+len(s.Unlisted) > 0 {
				b.Fatalf("the survey has %v of %v", s.Losses, slices.Collect(maps.Values(s.Bytes)))
			}
			b.ReportMetric(float64(time.Since(began).Microseconds())/float64(sections), "check-µs/section")
			runtime.ReadMemStats(&after)
			b.ReportMetric(float64(after.TotalAlloc-before.TotalAlloc)/float64(sections), "check-allocated/section")
		})
	}
}
