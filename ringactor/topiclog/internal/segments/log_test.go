package segments

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/ringactor/topic"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/storage"
)

var (
	testKey  = topic.Key{Topic: "orders", TopicID: strings.Repeat("ab", 16), Partition: 7}
	testHead = "orders/" + testKey.TopicID + "-7.head"
)

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func open(t testing.TB, s storage.Storage, newID topic.ID) *log {
	t.Helper()
	l, err := s.Open(t.Context(), topic.Host{Node: 1}, testKey, newID)
	must(t, err)
	return l.(*log)
}

// batchAt returns the batch that the tests store at an offset. It has one event, and was written a second after its predecessor.
func batchAt(offset uint64, size int) storage.Batch {
	event := bytes.Repeat(fmt.Appendf(nil, "<%d>", offset), size/3+1)[:size]
	return storage.Batch{Epoch: 1 + offset/10, Offset: offset, Time: int64(1+offset) * 1000, Writer: 5, Sequence: offset, Events: [][]byte{event}}
}

// fill appends and syncs groups of batches.
func fill(t testing.TB, l storage.Log, groups, perGroup, size int) {
	t.Helper()
	for range groups {
		var batches []storage.Batch
		for _, end := l.Bounds(); len(batches) < perGroup; end.Offset++ {
			batches = append(batches, batchAt(end.Offset, size))
		}
		must(t, errors.Join(l.Append(t.Context(), batches), l.Sync(t.Context())))
	}
}

// readFrom checks the batches from an offset on, and returns where reading ends.
func readFrom(t testing.TB, l storage.Log, offset uint64, maxBytes int) (uint64, error) {
	t.Helper()
	for _, end := l.Bounds(); offset < end.Offset; {
		batches, err := l.Read(t.Context(), offset, maxBytes)
		if err != nil || len(batches) == 0 {
			return offset, errors.Join(err, errors.New("no batch"))
		}
		for _, b := range batches {
			if !reflect.DeepEqual(b, batchAt(offset, len(b.Events[0]))) {
				t.Fatalf("offset %d has %+v", offset, b)
			}
			offset++
		}
	}
	return offset, nil
}

// realSizes returns a storage on a test disk that has the sizes of one in a directory. Its seals are never due.
func realSizes(d *testDisk) storage.Storage {
	o := InDirectory("").(*store).options
	o.later = func(time.Duration, func()) {}
	return newStore(o, d.storage().(*store).volume)
}

// Without a seal, the frames of later writes prove that an earlier one was synced.
func TestDamageIsToldFromATornEndWithoutASeal(t *testing.T) {
	for batch, want := range map[int]string{1: "0-1 2-6", 3: "0-3 4-6", 4: "0-4", 5: "0-5"} {
		d := newTestDisk(lost, 0)
		fill(t, open(t, realSizes(d), 1), 3, 2, 20)
		d.flip(testHead, headSize+93*batch+10)
		if l := open(t, realSizes(d), 2); l.ID() != 1 || intactRanges(t, l) != want {
			t.Errorf("batch %d: id %d has %s, want id 1 with %s", batch, l.ID(), intactRanges(t, l), want)
		}
	}
}

// The second frame of a write has landed without the first. It must not return when another batch fills the hole.
func TestFramesAfterAHoleAreGoneForGood(t *testing.T) {
	d := newTestDisk(lost, 0)
	must(t, open(t, d.storage(), 1).Append(t.Context(), []storage.Batch{batchAt(0, 20), batchAt(1, 20)}))
	clear(d.files[testHead].visible[headSize : headSize+93])
	d = d.clone()
	fill(t, open(t, d.storage(), 2), 1, 1, 20)
	if l := open(t, d.storage(), 3); l.ID() != 1 || l.frames.tail.end.Offset != 1 {
		t.Errorf("id %d up to %v, want 1 up to offset 1", l.ID(), l.frames.tail.end)
	}
}

func TestFramesWithinEventsAreNotTakenForFrames(t *testing.T) {
	d := newTestDisk(lost, 0)
	l := open(t, realSizes(d), 1)
	fill(t, l, 1, 100, 20)
	b := batchAt(100, 0)
	b.Events[0] = bytes.Repeat(d.files[testHead].visible, 8)
	must(t, l.Append(t.Context(), []storage.Batch{b}))
	fill(t, l, 1, 100, 20)
	if end, err := readFrom(t, l, 101, 1); end != 201 || err != nil {
		t.Errorf("reading ends at %d with %v", end, err)
	}
	if got, err := l.Read(t.Context(), 100, 1); err != nil || len(got) != 1 || !reflect.DeepEqual(got[0], b) {
		t.Errorf("got %d batches and %v", len(got), err)
	}
}

func TestWorkIsSmallBesideTheData(t *testing.T) {
	const total = 12 << 20
	for _, size := range []int{1 << 10, 512 << 10} {
		d := newTestDisk(lost, 0)
		s := realSizes(d)
		s.(*store).segmentBytes, s.(*store).checkpointBytes = 5<<20, 1<<20
		expect := func(what string, most int, work func()) {
			t.Helper()
			clear(d.calls)
			d.read = 0
			if work(); d.read > most {
				t.Errorf("%s with events of %d bytes reads %d bytes, want at most %d", what, size, d.read, most)
			}
		}
		var l *log
		perGroup := max(1, (64<<10)/size)
		expect("creating", 0, func() { l = open(t, s, 1) })
		if len(d.files) != 1 || d.calls["sync"] != 1 || d.calls["list"] != 0 {
			t.Errorf("a new log has the files %v after the calls %v", d.names(), d.calls)
		}
		fill(t, l, 1, 1, 10) // the first events bring the state file
		if expect("appending", 0, func() { fill(t, l, 1, min(perGroup, 9), size) }); fmt.Sprint(d.calls) != "map[sync:1 write:1]" {
			t.Errorf("Append and Sync make the calls %v", d.calls)
		}
		fill(t, l, total/size/perGroup-1, perGroup, size)
		d.crash()
		s.(*store).volume = func(topic.Host) (volume, error) { return sized{onDisk{Disk: d}}, nil }
		expect("opening after a power failure", 3<<20, func() { l = open(t, s, 2) })
		expect("opening again", 2*size+2*smallSegment, func() { l = open(t, s, 2) })
		expect("reading all", total*9/8, func() { _, err := readFrom(t, l, 0, 1<<20); must(t, err) })
		expect("reading single batches", total*3/2, func() { _, err := readFrom(t, l, 0, 1); must(t, err) })
		_, end := l.Bounds()
		fill(t, l, 1, 1, size)
		expect("reading the tail", size+100, func() { _, err := readFrom(t, l, end.Offset, 1<<20); must(t, err) })
		l.frames.token++
		expect("seeking", 6*size+maxProbe, func() { _, err := l.Read(t.Context(), end.Offset/2, 1); must(t, err) })
	}
}

func TestRetentionIsExactAndGivesSpaceBack(t *testing.T) {
	const keep, size = 256 << 10, 1000
	d := newTestDisk(lost, 0)
	l := open(t, realSizes(d), 1)
	expire := func(before time.Time, keepBytes int64, left uint64) {
		t.Helper()
		_, end := l.Bounds()
		offset, next, err := l.Expired(t.Context(), before, keepBytes)
		if err != nil || offset != end.Offset-left || left > 0 && next.UnixMilli() != batchAt(offset, 0).Time {
			t.Fatalf("Expired = %d, %v, %v; want %d", offset, next, err, end.Offset-left)
		}
		last := batchAt(offset-1, 0)
		must(t, l.TruncateStart(t.Context(), last.End()))
		if most := 2*int(left)*(size+74) + 66<<10; d.bytes() > most {
			t.Fatalf("%d batches take %d bytes, want at most %d", left, d.bytes(), most)
		}
		_, err = readFrom(t, l, offset, 1<<20)
		must(t, err)
	}
	random := rand.New(rand.NewPCG(1, 1))
	fill(t, l, 1, 4000, size)
	for range 40 {
		expire(time.Time{}, keep, keep/(size+74)+1)
		fill(t, l, 1, 1+random.IntN(150), size)
	}
	_, end := l.Bounds()
	expire(time.UnixMilli(batchAt(end.Offset-10, 0).Time), keep, 10)
	expire(time.UnixMilli(1<<40), 0, 0)
	l = open(t, realSizes(d), 2)
	if start, got := l.Bounds(); start != end || got != end || l.ID() != 1 || len(d.files) != 2 || len(d.files[testHead].visible) != headSize {
		t.Errorf("the emptied log has id %d from %v to %v in %d bytes, want its end %v", l.ID(), start, got, d.bytes(), end)
	}
}

func TestBadCallsAreRefused(t *testing.T) {
	for name, b := range map[string]storage.Batch{
		"gap":         batchAt(3, 1),
		"older epoch": {Offset: 2, Events: [][]byte{nil}},
		"no progress": {Epoch: 1, Offset: 2},
		"too large":   batchAt(2, storage.MaxBytes+1),
		"too many":    {Epoch: 1, Offset: 2, Events: make([][]byte, storage.MaxEvents+1)},
	} {
		d := newTestDisk(lost, 0)
		l := open(t, d.storage(), 1)
		fill(t, l, 1, 2, 10)
		size := d.bytes()
		if err := l.Append(t.Context(), []storage.Batch{b}); err == nil || d.bytes() != size {
			t.Errorf("%s: it was stored; error %v", name, err)
		}
	}
	for _, key := range []topic.Key{{Topic: "../x", TopicID: "ab"}, {Topic: "x", TopicID: "../ab"}} {
		if _, err := newTestDisk(lost, 0).storage().Open(t.Context(), topic.Host{}, key, 1); err == nil {
			t.Errorf("%#v was opened", key)
		}
	}
}

func TestSearchAmongLargeBatchesReadsLittle(t *testing.T) {
	const count, size = 200, 64 << 10
	d := newTestDisk(lost, 0)
	s := d.boot()
	s.segmentBytes = 2 * count * size
	l := openAt(t, s, topic.Host{}, 0, 1)
	fill(t, l, count, 1, size)
	for offset := uint64(1); offset < count; offset += 7 {
		l.frames.forgetPlaces()
		d.read = 0
		batches, err := l.Read(t.Context(), offset, 1)
		if err != nil || batches[0].Offset != offset || d.read > 9*size {
			t.Fatalf("finding offset %d has read %d bytes, with the error %v", offset, d.read, err)
		}
	}
}
