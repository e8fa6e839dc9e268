package journal_test

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"testing"

	"pgregory.net/rapid"

	"github.com/hupe1980/rivven-cluster/raftactor/logstore/internal/journal"
	"github.com/hupe1980/rivven-cluster/raftactor/logstore/storetest"
)

var directory = [16]byte{1}

// memoryFile is a file in memory that records writes and syncs on a tape.
type memoryFile struct {
	content []byte
	tape    *storetest.Tape
	failing error // of the next sync
}

func newFile(size int) *memoryFile {
	f := &memoryFile{content: make([]byte, size)}
	f.tape = storetest.NewTape(map[string][]byte{"": slices.Clone(f.content)})
	return f
}

func (f *memoryFile) ReadAt(p []byte, at int64) (int, error) {
	return bytes.NewReader(f.content).ReadAt(p, at)
}

func (f *memoryFile) WriteSync(p []byte, at int64) error {
	f.tape.Write("", p, at)
	copy(f.content[at:], p)
	f.tape.Sync("")
	return f.failing
}

func (f *memoryFile) Close() error { return nil }

// begin starts the first generation in a file with two regions of 4 KiB.
func begin(t testing.TB) (*journal.Journal, *memoryFile) {
	t.Helper()
	f := newFile(3 * 4096)
	j, err := journal.Open(f, int64(len(f.content)))
	if err != nil {
		t.Fatal(err)
	}
	if err := j.Begin(directory, 7, 0); err != nil {
		t.Fatal(err)
	}
	return j, f
}

// recovered returns the frames in a file as text.
func recovered(content []byte, generation, contained uint64) (string, error) {
	j, err := journal.Open(&memoryFile{content: content}, int64(len(content)))
	if err != nil {
		return "", err
	}
	frames, err := j.Recover(directory, generation, contained)
	return text(frames), err
}

func text(frames []journal.Frame) string {
	var out []byte
	for _, f := range frames {
		out = fmt.Appendf(out, "%d:%x ", f.Number, f.Data)
	}
	return string(out)
}

// frameData returns data that differs for each frame.
func frameData(number uint64, size int) []byte {
	data := bytes.Repeat([]byte{byte(number)}, size)
	data[0] = byte(number >> 8)
	return data
}

// TestPowerFailure appends and releases frames of drawn sizes. After a power failure at any point, with any sectors of the unsynced write, the journal
// has all acknowledged frames, and at most one more.
func TestPowerFailure(t *testing.T) {
	rapid.Check(t, func(rt *rapid.T) {
		j, f := begin(t)
		type point struct {
			events    int
			contained uint64
		}
		var frames []journal.Frame
		acked, contained := []point{{f.tape.Len(), 0}}, uint64(0)
		for range rapid.IntRange(1, 30).Draw(rt, "frames") {
			data := frameData(j.Last()+1, rapid.SampledFrom([]int{1, 100, 488, 489, 1500, 3900}).Draw(rt, "size"))
			if !j.HasRoom(len(data)) || rapid.IntRange(0, 5).Draw(rt, "release") == 0 {
				contained = j.Last()
				j.Release(contained)
			}
			frames = append(frames, journal.Frame{Number: j.Last() + 1, Data: data})
			if err := j.Append(data[:1], data[1:]); err != nil {
				rt.Fatal(err)
			}
			acked = append(acked, point{f.tape.Len(), contained})
		}
		keep := rapid.Bool()
		for range 10 {
			at := rapid.IntRange(acked[0].events, f.tape.Len()).Draw(rt, "crash")
			last := 0
			for last+1 < len(acked) && acked[last+1].events <= at {
				last++
			}
			image := f.tape.Image(at, func() bool { return keep.Draw(rt, "keep") })[""]
			// The database may have been told to release frames during the write that failed.
			from := acked[min(last+1, len(acked)-1)].contained
			got, err := recovered(image, 7, from)
			if err != nil {
				rt.Fatalf("power failed after %d events, %d frames acknowledged, %d in the database: %v", at, last, from, err)
			}
			if got != text(frames[from:last]) && (last == len(frames) || got != text(frames[from:last+1])) {
				rt.Fatalf("power failed after %d events, %d frames acknowledged, %d in the database: recovered %.300s", at, last, from, got)
			}
		}
	})
}

// TestFlippedBits flips single bits. The frames are the same afterwards, or the journal is refused.
func TestFlippedBits(t *testing.T) {
	j, f := begin(t)
	for n := uint64(1); n <= 12; n++ {
		if !j.HasRoom(900) {
			j.Release(j.Last() - 1)
		}
		if err := j.Append(frameData(n, 900)); err != nil {
			t.Fatal(err)
		}
	}
	want, err := recovered(f.content, 7, 6)
	if err != nil || want == "" {
		t.Fatal(want, err)
	}
	rng := rand.New(rand.NewPCG(1, 2))
	found := 0
	for range 5000 {
		bit := rng.IntN(len(f.content) * 8)
		f.content[bit/8] ^= 1 << (bit % 8)
		got, err := recovered(f.content, 7, 6)
		if err != nil {
			found++
		} else if got != want {
			t.Fatalf("bit %d of sector %d: silently %.200s", bit%4096, bit/4096, got)
		}
		f.content[bit/8] ^= 1 << (bit % 8)
	}
	if found < 1000 || found == 5000 {
		t.Fatalf("%d of 5000 flips were found", found)
	}
}

// TestMismatch pairs a journal with databases of another directory or time.
func TestMismatch(t *testing.T) {
	j, f := begin(t)
	older := slices.Clone(f.content)
	for n := uint64(1); n <= 3; n++ {
		if err := j.Append(frameData(n, 10)); err != nil {
			t.Fatal(err)
		}
	}
	sameGeneration := slices.Clone(f.content)
	if _, err := recovered(sameGeneration, 7, 4); !errors.Is(err, journal.ErrMismatch) {
		t.Fatalf("the database contains a later frame: %v", err)
	}
	if _, err := recovered(older, 8, 0); !errors.Is(err, journal.ErrMismatch) {
		t.Fatalf("an older journal: %v", err)
	}
	if err := j.Begin(directory, 8, 7); err != nil {
		t.Fatal(err)
	}
	if got, err := recovered(f.content, 7, 1); err != nil || got != text([]journal.Frame{{Number: 2, Data: frameData(2, 10)}, {Number: 3, Data: frameData(3, 10)}}) {
		t.Fatalf("the next generation was not in the database yet: %s, %v", got, err)
	}
	if got, err := recovered(f.content, 8, 0); err != nil || got != "" {
		t.Fatalf("frames of the generation before: %s, %v", got, err)
	}
	if err := j.Begin(directory, 9, 8); err != nil {
		t.Fatal(err)
	}
	if _, err := recovered(f.content, 7, 1); !errors.Is(err, journal.ErrMismatch) {
		t.Fatalf("an older database: %v", err)
	}
	foreign, err := journal.Open(f, int64(len(f.content)))
	if err != nil {
		t.Fatal(err)
	}
	if _, err := foreign.Recover([16]byte{2}, 9, 0); !errors.Is(err, journal.ErrMismatch) {
		t.Fatalf("another directory: %v", err)
	}
	if _, err := journal.Open(f, 4096); !errors.Is(err, journal.ErrDamaged) {
		t.Fatalf("a truncated file: %v", err)
	}
}

func TestFailedSync(t *testing.T) {
	j, f := begin(t)
	f.failing = errors.New("input/output error")
	if err := j.Append([]byte("a")); !errors.Is(err, f.failing) || j.Last() != 0 {
		t.Fatalf("%v, last %d", err, j.Last())
	}
}

func TestRoom(t *testing.T) {
	j, _ := begin(t)
	if j.CanHold(8*488+1) || !j.CanHold(8*488) {
		t.Fatal("a region has 8 sectors")
	}
	for _, fill := range []int{8 * 488, 488} {
		if err := j.Append(make([]byte, fill)); err != nil {
			t.Fatal(err)
		}
	}
	if j.HasRoom(8*488) || !j.HasRoom(7*488) {
		t.Fatal("the first region is in use, the second one has 7 free sectors")
	}
	if err := j.Append(make([]byte, 8*488)); err == nil {
		t.Fatal("a frame replaced one that was not released")
	}
	if j.Release(1); !j.HasRoom(8 * 488) {
		t.Fatal("the first region was released")
	}
}

func TestFileIsMadeWhole(t *testing.T) {
	path := filepath.Join(t.TempDir(), "journal")
	if err := journal.CreateFile(path, 64<<10); err != nil {
		t.Fatal(err)
	}
	f, err := journal.OpenFile(path)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = f.Close() }()
	j, err := journal.Open(f, 68<<10)
	if err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(j.Begin(directory, 1, 0), j.Append([]byte("a"))); err != nil {
		t.Fatal(err)
	}
	if frames, err := j.Recover(directory, 1, 0); err != nil || len(frames) != 1 || string(frames[0].Data) != "a" {
		t.Fatalf("%v, %v", frames, err)
	}
}

// FuzzRecover reads journals whose content is anything.
func FuzzRecover(f *testing.F) {
	j, file := begin(f)
	for n := uint64(1); n <= 6; n++ {
		if err := j.Append(frameData(n, 600)); err != nil {
			f.Fatal(err)
		}
	}
	f.Add(uint32(4096+4), []byte{0xff, 0xff, 0xff, 0xff})
	f.Fuzz(func(_ *testing.T, at uint32, patch []byte) {
		content := slices.Clone(file.content)
		copy(content[int(at)%len(content):], patch)
		journal.SealSectors(content)
		_, _ = recovered(content, 7, 0)
	})
}

// A journal without the header's extension has zeros in its unused sectors. It keeps its frames if
// the power fails while these are replaced, and afterwards zeros are damage.
func TestJournalWithoutExtension(t *testing.T) {
	j, f := begin(t)
	if err := j.Append([]byte("a")); err != nil {
		t.Fatal(err)
	}
	clear(f.content[48:4096])
	clear(f.content[4096+512:])
	if _, err := recovered(append(slices.Clone(f.content), 0), 7, 0); !errors.Is(err, journal.ErrDamaged) {
		t.Fatalf("a size that no journal has: %v", err)
	}
	f.tape = storetest.NewTape(map[string][]byte{"": slices.Clone(f.content)})
	if err := j.Begin(directory, 8, 7); err != nil {
		t.Fatal(err)
	}
	rng := rand.New(rand.NewPCG(3, 4))
	for at := range f.tape.Len() + 1 {
		image := f.tape.Image(at, func() bool { return rng.IntN(2) == 0 })[""]
		if got, err := recovered(image, 7, 0); err != nil || got != "1:61 " {
			t.Fatalf("power failed after %d events: %q, %v", at, got, err)
		}
	}
	clear(f.content[4096:])
	if _, err := recovered(f.content, 8, 0); !errors.Is(err, journal.ErrDamaged) {
		t.Fatalf("zeros: %v", err)
	}
}

// The bytes of the header and of a blank sector are stored formats.
func TestGoldenBytes(t *testing.T) {
	_, f := begin(t)
	const want = "2e7f43eb72766a6f75726e6c010000000100000000000000000000000000000007000000000000000000000000000000" +
		"761811bb010000000030000000000000 b0034d8801000000ffffffffffffffff0000000000000000"
	if got := fmt.Sprintf("%x %x", f.content[:64], f.content[4096:4096+24]); got != want {
		t.Fatalf("got %s", got)
	}
}
