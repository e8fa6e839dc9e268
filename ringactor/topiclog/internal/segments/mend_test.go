package segments

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/hupe1980/rivven-cluster/internal/fortests/await"
	"github.com/hupe1980/rivven-cluster/ringactor/topic"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/storage"
)

// blockDisk is a test disk that behaves like btrfs: it reads a block before it changes a part of it. It can rename files.
type blockDisk struct {
	*testDisk
	failedReads int
}

func (d *blockDisk) splitsBadBlock(name string, at int64) bool {
	f := d.files[name]
	return f != nil && at%blockSize != 0 && f.isUnreadable(int(at-at%blockSize), blockSize)
}

func (d *blockDisk) Write(ctx context.Context, name string, offset int64, data []byte) error {
	if d.splitsBadBlock(name, offset) || d.splitsBadBlock(name, offset+int64(len(data))) {
		return syscall.EIO
	}
	return d.testDisk.Write(ctx, name, offset, data)
}

func (d *blockDisk) Read(ctx context.Context, name string, offset int64, length int) ([]byte, error) {
	data, err := d.testDisk.Read(ctx, name, offset, length)
	if errors.Is(err, syscall.EIO) || err == nil && (d.splitsBadBlock(name, offset) || d.splitsBadBlock(name, offset+int64(len(data)))) {
		d.failedReads++
		return nil, syscall.EIO
	}
	return data, err
}

func (d *blockDisk) ReplaceFile(_ context.Context, name, draft, aside string) error {
	if aside != "" {
		err := d.call("link", name, func(f *testFile, _ bool) { d.put(aside, f.synced) })
		if err != nil {
			return err
		}
	}
	return d.call("rename", draft, func(f *testFile, _ bool) {
		d.files[name] = f
		delete(d.files, draft)
	})
}

// blockVolume knows the size of a file without reading it.
type blockVolume struct{ onDisk }

func (v blockVolume) claim(_ context.Context, prefix string) (files, error) {
	return blockVolume{onDisk{v.Disk, prefix}}, nil
}

func (v blockVolume) size(_ context.Context, name string) (int64, error) {
	if f := v.Disk.(*blockDisk).files[name]; f != nil {
		return int64(len(f.visible)), nil
	}
	return 0, fs.ErrNotExist
}

func (d *blockDisk) storage() storage.Storage {
	o := d.testDisk.storage().(*store).options
	o.segmentBytes, o.slackBytes = 20_000, 20_000
	return newStore(o, func(topic.Host) (volume, error) { return blockVolume{onDisk{Disk: d}}, nil })
}

// twoCopies returns a log with 50 events in files of 19, and a disk with a copy of it.
func twoCopies(t *testing.T) (*log, *blockDisk) {
	d := &blockDisk{testDisk: newTestDisk(lost, 0)}
	source := open(t, d.storage(), 1)
	fill(t, source, 50, 1, 1000)
	return source, &blockDisk{testDisk: d.clone()}
}

func (d *blockDisk) asides() []string {
	return slices.DeleteFunc(d.names(), func(name string) bool { return !strings.HasSuffix(name, ".aside") })
}

func expectRanges(t *testing.T, l *log, id topic.ID, want string) {
	t.Helper()
	if got := intactRanges(t, l); got != want || l.ID() != id {
		t.Fatalf("id %d has %s, want id %d with %s", l.ID(), got, id, want)
	}
}

func TestFileThatIsPutBackIsUsed(t *testing.T) {
	for name, tc := range map[string]struct {
		number                          uint64
		scrubs, isSlow, hasBrokenHeader bool
	}{
		"oldest":                  {number: 1, scrubs: true},
		"oldest, before a scrub":  {number: 1},
		"oldest, copied slowly":   {number: 1, scrubs: true, isSlow: true},
		"oldest, without header":  {number: 1, scrubs: true, hasBrokenHeader: true},
		"from the middle":         {number: 2},
		"from the middle, slowly": {number: 2, scrubs: true, isSlow: true},
	} {
		t.Run(name, func(t *testing.T) {
			_, d := twoCopies(t)
			l := open(t, d.storage(), 1)
			fill(t, l, 30, 1, 1000)
			must(t, l.TruncateStart(t.Context(), topic.Position{Epoch: 3, Offset: 25}))
			file := segmentName(l.files.prefix, tc.number)
			content := d.files[file].visible
			delete(d.files, file)
			l = open(t, d.storage(), 2)
			for size := 0; tc.isSlow && size < len(content); size += 7000 {
				d.put(file, content[:size])
				scrubAll(t, l)
				if !bytes.Equal(d.files[file].visible, content[:size]) {
					t.Fatalf("the scrub has changed the file at %d bytes", size)
				}
			}
			d.put(file, content)
			if tc.hasBrokenHeader {
				d.flip(file, 25)
			}
			if tc.scrubs {
				scrubAll(t, l)
			}
			question, err := l.Question(t.Context(), l.gaps.all[0])
			if isSame := bytes.Equal(d.files[file].visible, content); question != nil || err != nil || !isSame {
				t.Fatalf("the file is unchanged: %t; the log asks for %v; error %v", isSame, question.GetGap(), err)
			}
			expectRanges(t, l, 1, "25-80")
			expectRanges(t, open(t, d.storage(), 2), 1, "25-80")
		})
	}
}

func TestPatchSparesAFileThatHasJustBeenPutBack(t *testing.T) {
	source, d := twoCopies(t)
	must(t, open(t, d.storage(), 1).TruncateStart(t.Context(), topic.Position{Epoch: 3, Offset: 25}))
	file := segmentName(source.files.prefix, 1)
	content := d.files[file].visible
	delete(d.files, file)
	l := open(t, d.storage(), 2)
	question, err := l.Question(t.Context(), l.gaps.all[0])
	must(t, err)
	patch, err := source.Patch(t.Context(), question, 2000)
	must(t, err)
	d.put(file, content)
	if _, err := l.Fill(t.Context(), question.Gap, patch); err != nil || !bytes.Equal(d.files[file].visible, content) {
		t.Errorf("the file was overwritten, or the error is %v", err)
	}
}

// Each block of each file goes bad, while the log is open or before that. Only that with the last header keeps it from opening.
func TestBadBlockCostsOnlyItsEvents(t *testing.T) {
	source, whole := twoCopies(t)
	fill(t, source, 1, 1, 1000)
	for _, name := range whole.names() {
		size := len(whole.files[name].visible)
		for at := 1; at < size; at += blockSize {
			for _, reopens := range []bool{false, true} {
				if reopens && name == source.segments.active().name && at/blockSize == (size-1074)/blockSize {
					continue
				}
				t.Run(fmt.Sprint(strings.TrimPrefix(name, source.files.prefix), "/", at, reopens), func(t *testing.T) {
					d := &blockDisk{testDisk: whole.clone()}
					l := open(t, d.storage(), 2)
					d.files[name].unreadable = at
					if reopens {
						l = open(t, d.storage(), 2)
					}
					fill(t, l, 1, 1, 1000)
					scrubAll(t, l)
					must(t, l.Prove(t.Context()))
					if left := len(contents(t, l)); left < 46 {
						t.Fatalf("%d of 51 events are left", left)
					}
					mendFrom(t, l, source)
					scrubAll(t, l)
					expectRanges(t, open(t, d.storage(), 2), 1, "0-51")
					if len(d.asides()) > 0 {
						t.Errorf("%v stays after the mending", d.asides())
					}
				})
			}
		}
	}
}

func TestOnlyCopyKeepsTheFileWithItsBadBlock(t *testing.T) {
	source, d := twoCopies(t)
	name := segmentName(source.files.prefix, 1)
	d.files[name].unreadable = 1
	l := open(t, d.storage(), 2)
	scrubAll(t, l)
	scrubAll(t, l)
	expectRanges(t, l, 1, "0-19 23-50")
	if len(d.asides()) != 1 {
		t.Fatalf("the files are %v", d.names())
	}
	d.put(name, d.files[d.asides()[0]].visible) // the block has recovered
	expectRanges(t, open(t, d.storage(), 2), 1, "0-50")
	must(t, d.storage().Drop(t.Context(), topic.Host{Node: 1}, testKey))
	if len(d.files) > 0 {
		t.Errorf("%v outlive their log", d.names())
	}
}

func TestBadBlockWaitsForRoom(t *testing.T) {
	source, d := twoCopies(t)
	d.files[testHead].unreadable = 9000
	l := open(t, d.storage(), 2)
	scrubAll(t, l)
	question, err := l.Question(t.Context(), l.gaps.all[0])
	must(t, err)
	patch, err := source.Patch(t.Context(), question, 2000)
	must(t, err)
	before := d.bytes()
	d.isFull = true
	if filled, err := l.Fill(t.Context(), question.Gap, patch); filled || err != nil || d.bytes() != before {
		t.Fatalf("Fill = %t, %v, and leaves %v", filled, err, d.names())
	}
	d.isFull = false
	mendFrom(t, l, source)
	expectRanges(t, l, 1, "0-50")
}

// In a minute, a reader polls 600 times, and the replica asks 6 times.
func TestBadBlockIsRarelyRead(t *testing.T) {
	_, d := twoCopies(t)
	l := open(t, d.storage(), 2)
	d.files[testHead].unreadable = 9000
	for i := range 600 {
		_, err := l.ReadPacked(t.Context(), 8, 1<<20, nil)
		if GapOf(err) == nil {
			t.Fatalf("the read has ended with %v", err)
		}
		if i%100 == 0 {
			_, err = l.Question(t.Context(), l.gaps.all[0])
			must(t, err)
		}
	}
	t.Logf("%d reads have failed", d.failedReads)
	if d.failedReads > 30 {
		t.Error("want at most 30")
	}
	d.files[testHead].unreadable = 0
	if question, err := l.Question(t.Context(), l.gaps.all[0]); question != nil || err != nil {
		t.Errorf("after the block has recovered, Question = %v, %v", question, err)
	}
}

// fillGaps does what a replica does, and returns the size of the frames that it has fetched.
func fillGaps(ctx context.Context, l, source *log, patchBytes int) (fetched int, _ error) {
	for len(l.gaps.all) > 0 {
		question, err := l.Question(ctx, l.gaps.all[0])
		if err != nil {
			return 0, err
		}
		patch, err := source.Patch(ctx, question, patchBytes)
		if err != nil {
			return 0, err
		}
		if filled, err := l.Fill(ctx, question.Gap, patch); !filled {
			return 0, errors.Join(err, errors.New("the patch wasn't taken"))
		}
		for _, b := range patch.Batches {
			fetched += FrameSize(b)
		}
		if _, err := l.Settle(ctx, 0); err != nil {
			return 0, err
		}
	}
	return fetched, nil
}

func TestMendingReadsAtMostThreeTimesItsSegment(t *testing.T) {
	size := await.ScaleLong(3<<20, 24<<20)
	for _, eventSize := range []int{1000, size / 24} {
		whole := &blockDisk{testDisk: newTestDisk(lost, 0)}
		source := open(t, whole.storage(), 1)
		fill(t, source, 1, 1, 30_000)
		fill(t, source, 1, 1, 10)
		source.options.segmentBytes = int64(size)
		fill(t, source, 1, size/(eventSize+frameHeaderSize)+1, eventSize)
		fill(t, source, 3, 1, 10)
		name := segmentName(source.files.prefix, 1)
		for harm, apply := range map[string]func(*testFile){
			"emptied":       func(f *testFile) { *f = testFile{} },
			"zeroed":        func(f *testFile) { clear(f.visible) },
			"from byte 500": func(f *testFile) { clear(f.visible[500:]) },
			"bad block":     func(f *testFile) { f.unreadable = size / 2 },
		} {
			d := &blockDisk{testDisk: whole.clone()}
			apply(d.files[name])
			l := open(t, d.storage(), 2)
			for place, err := l.Scrub(t.Context(), 0, 500_000); len(l.gaps.all) == 0; place, err = l.Scrub(t.Context(), place, 500_000) {
				must(t, err)
			}
			missing := int(l.gaps.all[0].To.Pos - l.gaps.all[0].From.Pos)
			d.read, whole.read = 0, 0
			fetched, err := fillGaps(t.Context(), l, source, 512<<10)
			must(t, err)
			t.Logf("%s, events of %d bytes: the copy has read %d KiB and its source %d, for a file of %d", harm, eventSize, d.read>>10, whole.read>>10, size>>10)
			if d.read+whole.read > 3*size || fetched != missing {
				t.Errorf("that is too much, or %d bytes were fetched for %d", fetched, missing)
			}
			expectRanges(t, l, 1, fmt.Sprint("0-", source.frames.tail.end.Offset))
		}
	}
}

// The power fails at each call of the disk, while the log renews its head and a segment, and fills three gaps.
func TestPowerCutsDuringMendingLoseNothing(t *testing.T) {
	source, whole := twoCopies(t)
	last := source.segments.active().name
	whole.flip(segmentName(source.files.prefix, 1), 9000)
	bad := map[string]int{testHead: 1, last: 5000}
	for loss := range anyOfThem + 1 {
		for calls, isDone := 0, false; !isDone; calls += await.ScaleLong(23, 1) {
			d := &blockDisk{testDisk: newTestDisk(loss, uint64(calls))}
			d.files = whole.clone().files
			l := open(t, d.storage(), 2)
			for name, at := range bad {
				d.files[name].unreadable = at
			}
			before := contents(t, l)
			d.left = calls + int(loss)
			_, err := fillGaps(t.Context(), l, source, 2000)
			if isDone = err == nil; !isDone && d.left != -2 {
				t.Fatal(err)
			}
			stillBad := []int{d.files[testHead].unreadable, d.files[last].unreadable}
			d.crash()
			d.files[testHead].unreadable, d.files[last].unreadable = stillBad[0], stillBad[1]
			l = open(t, d.storage(), 2)
			for _, b := range before {
				if _, err := l.Read(t.Context(), b.Offset, 1); err != nil {
					t.Fatalf("%v after %d calls: %v", loss, calls, err)
				}
			}
			scrubAll(t, l)
			if moved := mendFrom(t, l, source); isDone && moved > 0 {
				t.Fatalf("%v: a finished mending was lost", loss)
			}
			expectRanges(t, l, 1, "0-50")
			scrubAll(t, l)
			if !slices.Equal(d.names(), whole.names()) {
				t.Fatalf("%v after %d calls leaves %v", loss, calls, d.names())
			}
		}
	}
}

func TestScrubOfAGrowingLogEnds(t *testing.T) {
	l, _ := twoCopies(t)
	for place, steps := int64(0), 0; steps == 0 || place != 0; steps++ {
		var err error
		place, err = l.Scrub(t.Context(), place, 5000)
		must(t, err)
		fill(t, l, 1, 6, 1000)
		if steps > 11 {
			t.Fatalf("the pass goes on at %d", place)
		}
	}
}
