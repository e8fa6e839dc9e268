package segments

import (
	"bytes"
	"errors"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/hupe1980/rivven-cluster/ringactor/topic"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/internal/writertable"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/storage"
)

func openWithWriters(t testing.TB, s storage.Storage) *log {
	l := open(t, s, 1)
	l.KeepWriters(writertable.Max)
	return l
}

func settle(t testing.TB, l *log) error {
	_, err := l.Settle(t.Context(), 0)
	return err
}

// appendWriters appends one batch for each of so many writers, whose ids are their offsets.
func appendWriters(t testing.TB, l *log, count, size int) {
	for range count {
		offset := l.frames.tail.end.Offset
		must(t, l.Append(t.Context(), []storage.Batch{{Epoch: 1, Offset: offset, Writer: offset, Events: [][]byte{make([]byte, size)}}}))
	}
	must(t, errors.Join(l.Sync(t.Context()), settle(t, l)))
}

func expectVerdict(t testing.TB, l *log, writer uint64, want writertable.Verdict) {
	t.Helper()
	must(t, l.LoadWriters(t.Context()))
	if got, _ := l.writers.table.Find(writertable.Question{Writer: writer, Rises: true}); got != want {
		t.Fatalf("writer %d has the verdict %d, want %d", writer, got, want)
	}
}

// Each batch has a writer of its own. The memo and one snapshot are lost now and then, and calls fail at any point.
func TestWritersFollowTheLogThroughCrashes(t *testing.T) {
	for seed := range uint64(30) {
		d, random, ctx := newTestDisk(anyOfThem, seed), rand.New(rand.NewPCG(seed, 0)), t.Context()
		s := d.storage()
		s.(*store).snapshotBytes = 500
		l, epoch := openWithWriters(t, s), uint64(1)
		var history []storage.Batch
		for step := range uint64(80) {
			if random.IntN(3) == 0 {
				d.left = random.IntN(25)
			}
			start, end := l.Bounds()
			var err error
			switch draw := random.IntN(6); {
			case draw > 1 || start == end:
				history = append(history, storage.Batch{Epoch: epoch, Offset: end.Offset, Writer: step, Events: [][]byte{make([]byte, 900)}})
				err = errors.Join(l.Append(ctx, history[end.Offset:]), l.Sync(ctx))
			case draw == 0:
				err = l.TruncateStart(ctx, history[start.Offset+random.Uint64N(end.Offset-start.Offset)].End())
			default:
				err = l.TruncateEnd(ctx, history[start.Offset+random.Uint64N(end.Offset-start.Offset)].End())
				epoch++
			}
			if errors.Join(err, settle(t, l)) != nil || d.left != -1 {
				d.crash()
				l = openWithWriters(t, s)
				l.head.memo = extent{}
				epoch++
			} else if l.writers.table != nil && random.IntN(5) == 0 {
				delete(d.files, l.files.snapshotName(step))
				l = openWithWriters(t, s)
			}
			history = history[:l.frames.tail.end.Offset]
			for writer := range (step + 1) * random.Uint64N(2) { // otherwise the next step finds the table unloaded
				want := writertable.Absent
				if slices.ContainsFunc(history, func(b storage.Batch) bool { return b.Writer == writer }) {
					want = writertable.Stored
				}
				expectVerdict(t, l, writer, want)
			}
		}
		must(t, s.Drop(ctx, topic.Host{}, testKey))
		if len(d.files) > 0 {
			t.Fatalf("a dropped log has left %v", d.names())
		}
	}
}

// The memo has no room for so many writers.
func TestWritersOutliveATrimOnAFullDiskAndReachANewCopy(t *testing.T) {
	d := newTestDisk(lost, 0)
	l := openWithWriters(t, realSizes(d))
	appendWriters(t, l, 2*maxWriters, 1)
	d.isFull = true
	must(t, l.TruncateStart(t.Context(), l.frames.tail.end))
	d.isFull = false
	must(t, settle(t, l))
	stamps, err := openWithWriters(t, realSizes(d)).Handover(t.Context())
	must(t, err)

	other := realSizes(newTestDisk(lost, 0))
	fresh := openWithWriters(t, other)
	must(t, errors.Join(fresh.ResetWith(t.Context(), l.frames.tail.end, stamps), settle(t, fresh)))
	expectVerdict(t, openWithWriters(t, other), 0, writertable.Stored)
}

func TestScrubReplacesDamagedSnapshots(t *testing.T) {
	d := newTestDisk(lost, 0)
	l := openWithWriters(t, realSizes(d))
	appendWriters(t, l, 2*maxWriters, 1)
	must(t, l.TruncateStart(t.Context(), l.frames.tail.end))
	d.flip(l.files.snapshotName(0), 100)
	d.files[l.files.snapshotName(1)].unreadable = 100
	scrubAll(t, l)
	must(t, settle(t, l))
	expectVerdict(t, openWithWriters(t, realSizes(d)), 0, writertable.Stored)
}

func TestLoadingWritersReadsLittle(t *testing.T) {
	for _, isUpgraded := range []bool{false, true} {
		d := newTestDisk(lost, 0)
		l, want := openWithWriters(t, realSizes(d)), writertable.Stored
		if isUpgraded {
			l.KeepWriters(writertable.Count{})
			want = writertable.Unsure
		}
		for range 6 {
			appendWriters(t, l, 300, 10_000)
		}
		if hasSnapshot := d.files[l.files.snapshotName(1)] != nil; hasSnapshot == isUpgraded {
			t.Errorf("the disk has %v", d.names())
		}
		l = openWithWriters(t, realSizes(d))
		d.read = 0
		expectVerdict(t, l, 0, want)
		if d.read > 5<<20 {
			t.Errorf("it has read %d bytes", d.read)
		}
	}
}

func TestGoldenSnapshotOpens(t *testing.T) {
	table := writertable.New()
	table.SetLimit(writertable.Count{Lasting: 1, Single: 1})
	for i, writer := range []uint64{3, 1<<64 - 1, 1<<64 - 1, 4} {
		table.Add(writer, writertable.Stamp{Sequence: uint64(i), At: topic.Position{Epoch: 1 << 40, Offset: uint64(10 + 2*i)}, Events: 2}, 400_000)
	}
	table.GiveUpRepair()
	name, data := filepath.Join("testdata", writersMagic, "1"+writersSuffix), encodeSnapshot(77, 5, table)
	if _, missing := os.Stat(name); *record && missing != nil {
		must(t, errors.Join(os.MkdirAll(filepath.Dir(name), 0o755), os.WriteFile(name, data, 0o644)))
	}
	golden, err := os.ReadFile(name)
	must(t, err)
	if !bytes.Equal(golden, data) {
		t.Errorf("%s differs, so the format needs a new version", name)
	}
	got, number := decodeSnapshot(golden, 77)
	if got == nil || number != 5 || !bytes.Equal(got.Encode(), table.Encode()) {
		t.Fatalf("snapshot %d is %+v", number, got)
	}
	if _, s := got.Find(writertable.Question{Writer: 1<<64 - 1, Sequence: 1}); s.At.Offset != 12 {
		t.Errorf("the stamp is %+v", s)
	}
}

// FuzzSnapshot overwrites a part of one snapshot, which must cost no writer.
func FuzzSnapshot(f *testing.F) {
	whole := newTestDisk(lost, 0)
	l := openWithWriters(f, whole.storage())
	appendWriters(f, l, 5, 1)
	must(f, l.TruncateStart(f.Context(), l.frames.tail.end))
	f.Add(uint64(0), uint8(50), []byte("garbage"))
	f.Fuzz(func(t *testing.T, file uint64, at uint8, data []byte) {
		d, name := whole.clone(), l.files.snapshotName(file)
		d.put(name, change{int(at), data}.apply(d.files[name].visible))
		opened := openWithWriters(t, d.storage())
		opened.head.memo = extent{}
		expectVerdict(t, opened, 3, writertable.Stored)
	})
}

func TestWritersSurviveInRealFiles(t *testing.T) {
	host, s := topic.Host{Node: 1, DataDir: t.TempDir()}, InDirectory("events")
	reopen := func() *log {
		l, err := s.Open(t.Context(), host, testKey, 1)
		must(t, err)
		t.Cleanup(func() { l.Close() })
		l.(Log).KeepWriters(writertable.Max)
		return l.(*log)
	}
	l := reopen()
	for range 2 {
		appendWriters(t, l, 3, 1)
		must(t, l.TruncateStart(t.Context(), l.frames.tail.end))
		_ = os.Remove(l.files.volume.describe(l.files.snapshotName(0))) // Windows refuses
	}
	expectVerdict(t, reopen(), 0, writertable.Stored)
}

// BenchmarkAppendBesideTheTable syncs one event of 1 KiB for each of 64 writers.
func BenchmarkAppendBesideTheTable(b *testing.B) {
	for i, name := range []string{"without", "with"} {
		b.Run(name, func(b *testing.B) {
			opened, err := InDirectory("events").Open(b.Context(), topic.Host{Node: 1, DataDir: b.TempDir()}, testKey, 1)
			must(b, err)
			defer opened.Close()
			l, batches, events := opened.(*log), make([]storage.Batch, 64), [][]byte{make([]byte, 1024)}
			l.KeepWriters([]writertable.Count{{}, writertable.Max}[i])
			for b.Loop() {
				end := l.frames.tail.end.Offset
				for writer := range uint64(len(batches)) {
					batches[writer] = storage.Batch{Epoch: 1, Offset: end + writer, Writer: writer, Sequence: end, Events: events}
				}
				must(b, errors.Join(l.Append(b.Context(), batches), l.Sync(b.Context()), settle(b, l)))
			}
		})
	}
}
