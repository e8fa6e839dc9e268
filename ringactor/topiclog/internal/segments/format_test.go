package segments

import (
	"bytes"
	"errors"
	"flag"
	"hash/crc32"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/ringactor/topic"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/internal/logpb"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/internal/writertable"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/storage"
)

var record = flag.Bool("record", false, "write the golden data of the present format, unless it exists")

var goldenKeys = []topic.Key{{Topic: "Aux", TopicID: strings.Repeat("cd", 16)}, testKey}

var (
	goldenStart   = topic.Position{Epoch: 1 << 40, Offset: 1 << 33}
	goldenBatches = []storage.Batch{
		{Epoch: 1<<63 + 1, Offset: 1 << 33, Time: 1_800_000_000_000},
		{Epoch: 1<<63 + 1, Offset: 1 << 33, Time: 1_700_000_000_000, Writer: 1<<64 - 1, Sequence: 9, Events: [][]byte{[]byte("a"), {}, make([]byte, 200)}},
	}
)

// The data has a log of one file with an unusual batch, and one whose start has moved and whose end is torn.
func TestGoldenDataOpens(t *testing.T) {
	golden := filepath.Join("testdata", "RVTLOG01")
	host, s := topic.Host{Node: 1, DataDir: t.TempDir()}, InDirectory("events")
	must(t, os.CopyFS(filepath.Join(host.DataDir, "events"), os.DirFS(golden)))
	if keys, err := s.List(t.Context(), host); err != nil || !reflect.DeepEqual(keys, goldenKeys) {
		t.Fatalf("List = %v, %v", keys, err)
	}
	small, err := s.Open(t.Context(), host, goldenKeys[0], 1)
	must(t, err)
	defer small.Close()
	start, _ := small.Bounds()
	if got, err := small.Read(t.Context(), start.Offset, 1000); err != nil || small.ID() != 11 || start != goldenStart || !reflect.DeepEqual(got, goldenBatches) {
		t.Errorf("id %d has %+v after %v; error %v", small.ID(), got, start, err)
	}
	l, err := s.Open(t.Context(), host, testKey, 1)
	must(t, err)
	defer l.Close()
	start, _ = l.Bounds()
	if end, err := readFrom(t, l, start.Offset, 1000); err != nil || l.ID() != 12 || start != (topic.Position{Epoch: 2, Offset: 13}) || end != 30 {
		t.Errorf("id %d from %v to %d; error %v", l.ID(), start, end, err)
	}
	if offset, _, err := l.(storage.Expirer).Expired(t.Context(), time.UnixMilli(21_000), 0); offset != 20 || err != nil {
		t.Errorf("Expired = %d, %v", offset, err)
	}
}

// fillVersion1 is fill as release 0.7 did it. A batch with one event has the same body in both versions.
func fillVersion1(t testing.TB, l *log, groups, perGroup, size int) {
	t.Helper()
	for range groups {
		var batches []*logpb.Batch
		for _, end := l.Bounds(); len(batches) < perGroup; end.Offset++ {
			batches = append(batches, logpb.Pack(new(batchAt(end.Offset, size))))
		}
		must(t, l.change(t.Context(), func() error { return l.appender.writeAll(t.Context(), batches) }))
		must(t, l.Sync(t.Context()))
	}
}

// withoutLandmarks returns a file as it was before slots had landmarks. Those have golden data of their own.
func withoutLandmarks(file []byte) []byte {
	file = bytes.Clone(file)
	slot := file[:min(slotSize, len(file))]
	if at := bytes.Index(slot, []byte(landmarksMagic)); at >= 0 {
		clear(slot[at:])
	}
	return file
}

// goldenDisk2 has a log that began in version 1. Its start has moved, and it has plain and compressed batches, a gap
// whose loss was accepted, and a safe offset.
func goldenDisk2(t testing.TB) *testDisk {
	d, ctx := newTestDisk(lost, 0), t.Context()
	l := open(t, d.storage(), 12)
	fillVersion1(t, l, 1, 10, 300)
	fill(t, l, 1, 5, 300)
	afterGap := logpb.Pack(new(batchAt(18, 300)))
	afterGap.Skip = 3 * int64(FrameSize(afterGap))
	// The encoder's output may change, so this is its output for batch 19.
	small := logpb.Pack(new(batchAt(19, 60)))
	small.Events, small.Compressed = []byte("\x3d\x10\x3c<19>\xde\x04\x00"), true
	must(t, errors.Join(l.AppendPacked(ctx, []*logpb.Batch{afterGap, small}), l.Sync(ctx), l.TruncateStart(ctx, topic.Position{Epoch: 1, Offset: 7})))
	l.Accept(l.gaps.all...)
	_, err := l.Settle(ctx, 19)
	must(t, err)
	return d
}

func TestGoldenDataOfVersion2Opens(t *testing.T) {
	golden := filepath.Join("testdata", headMagic2)
	_, missing := os.Stat(golden)
	for name, f := range goldenDisk2(t).files {
		if name = filepath.Join(golden, name); *record && missing != nil {
			must(t, errors.Join(os.MkdirAll(filepath.Dir(name), 0o755), os.WriteFile(name, f.visible, 0o644)))
		}
		if want, err := os.ReadFile(name); err != nil || !bytes.Equal(withoutLandmarks(want), withoutLandmarks(f.visible)) {
			t.Errorf("%s differs, so the format needs a new version; error %v", name, err)
		}
	}
	host := topic.Host{Node: 1, DataDir: t.TempDir()}
	must(t, os.CopyFS(filepath.Join(host.DataDir, "events"), os.DirFS(golden)))
	opened, err := InDirectory("events").Open(t.Context(), host, testKey, 1)
	must(t, err)
	defer opened.Close()
	l := opened.(*log)
	status, err := l.Settle(t.Context(), 0)
	if err != nil || l.ID() != 12 || status.Safe != 19 || status.OldestMs != 8000 || len(status.Gaps) != 1 || !status.Gaps[0].Accepted || intactRanges(t, l) != "7-15 18-20" {
		t.Errorf("id %d has %s, and %+v; error %v", l.ID(), intactRanges(t, l), status, err)
	}
	if stamps, err := l.Stamps(t.Context()); err != nil || len(stamps.GetBatches()) != writertable.RemovedPerWriter || stamps.Batches[0].Sequence != 6 {
		t.Errorf("the stamps are %v; error %v", stamps, err)
	}
}

func TestOtherFormatsAreRefusedAndKept(t *testing.T) {
	brokers := "orders/" + testKey.TopicID + "-7.log"
	for _, tc := range []struct{ name, content, want string }{
		{brokers, brokerMagic + "12345678", brokers + " is a log of the example broker (format events1)"},
		{testHead, brokerMagic + "12345678", "example broker"},
		{testHead, "RVTLOG07 and more", testHead + " has the format RVTLOG07"},
	} {
		d := newTestDisk(lost, 0)
		d.put(tc.name, []byte(tc.content))
		_, err := d.storage().Open(t.Context(), topic.Host{}, testKey, 1)
		_, second := d.storage().List(t.Context(), topic.Host{})
		if tc.name == testHead {
			second = d.storage().Drop(t.Context(), topic.Host{}, testKey)
		}
		for _, err := range []error{err, second} {
			if err == nil || !strings.Contains(err.Error(), tc.want) || errors.Is(err, storage.ErrDamaged) {
				t.Errorf("got %v, want %q", err, tc.want)
			}
		}
		if len(d.files) != 1 || string(d.files[tc.name].visible) != tc.content {
			t.Errorf("%s was changed: the disk has %v", tc.name, d.names())
		}
	}
}

// FuzzOpen overwrites a part of a log's file, and cuts the file off. The log must open, return no wrong
// batch, and keep its id only if it has kept its bounds.
func FuzzOpen(f *testing.F) {
	whole := newTestDisk(lost, 0)
	l := open(f, whole.storage(), 1)
	fill(f, l, 6, 5, 300)
	f.Add(uint8(0), uint16(60), uint16(9000), []byte("garbage"))
	f.Add(uint8(1), uint16(0), uint16(700), []byte{})
	f.Add(uint8(2), uint16(100), uint16(9000), make([]byte, 1500))
	f.Fuzz(func(t *testing.T, file uint8, at, size uint16, data []byte) {
		d := whole.clone()
		name := d.names()[int(file)%len(d.files)]
		content := change{int(at), append([]byte{}, data...)}.apply(d.files[name].visible)
		d.put(name, content[:min(int(size), len(content))])
		l, err := d.storage().Open(t.Context(), topic.Host{}, testKey, 2)
		if err != nil {
			if !strings.Contains(err.Error(), "format") && !strings.Contains(err.Error(), "left as they are") {
				t.Fatal(err)
			}
			return
		}
		if _, end := l.Bounds(); l.ID() == 1 && end.Offset != 30 {
			t.Errorf("the log has kept its id, and ends at %v", end)
		}
		for offset := uint64(0); offset < 30; offset++ {
			if offset, err = readFrom(t, l, offset, 500); err != nil && !errors.Is(err, storage.ErrDamaged) {
				t.Fatal(err)
			}
		}
		_, _, err = l.(storage.Expirer).Expired(t.Context(), time.UnixMilli(9000), 8000)
		must(t, err)
	})
}

// FuzzFrame gives any body a valid checksum.
func FuzzFrame(f *testing.F) {
	f.Add(uint16(2), []byte("\x01\x02abc"))
	f.Fuzz(func(t *testing.T, count uint16, body []byte) {
		data := append(make([]byte, frameHeaderSize), body...)
		fr := frame{count: uint32(count), bodySize: uint32(len(body)), bodySum: crc32.Checksum(body, castagnoli)}
		packed, ok := fr.batch(data)
		if b, err := packed.Unpack(); ok && err == nil && (len(b.Events) != int(count) || !bytes.HasSuffix(body, bytes.Join(b.Events, nil))) {
			t.Errorf("%q has the events %q", body, b.Events)
		}
	})
}
