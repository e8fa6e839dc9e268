package logstore_test

import (
	"errors"
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"testing"

	"pgregory.net/rapid"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/internal/fortests/await"
	"github.com/hupe1980/rivven-cluster/raftactor/logstore"
	"github.com/hupe1980/rivven-cluster/raftactor/logstore/storetest"
)

// taped is a bolt store whose file is recorded, from an opening on. states[i] is what the store held once acked[i] events had happened,
// and lives[i] the generation of the last opening that was complete by then.
type taped struct {
	logstore.Store
	t      testing.TB
	dir    string
	opts   logstore.BoltOptions
	tape   *storetest.Tape
	syncs  bool
	done   chan logstore.Completion
	seq    uint64
	acked  []int
	states []string
	lives  []uint64
}

// crashOptions have small segments and a small cache, so that segments begin, are emptied and dropped.
func crashOptions() logstore.BoltOptions {
	return logstore.BoltOptions{NodeID: 1, DirectoryID: actors.ID{1}, NowMs: 1000, SegmentBytes: 4000, CacheBytes: 12000, PreallocateBytes: 8 << 10, JournalBytes: 32 << 10}
}

// tapeBolt begins to record with the second opening. Without syncs nothing that the store promises is on the tape as durable.
func tapeBolt(t testing.TB, syncs bool) *taped {
	t.Helper()
	return tapeBoltWith(t, syncs, crashOptions())
}

func tapeBoltWith(t testing.TB, syncs bool, opts logstore.BoltOptions) *taped {
	t.Helper()
	s := &taped{t: t, dir: logstore.MemoryDir(t), opts: opts, syncs: syncs, done: make(chan logstore.Completion, 1)}
	var err error
	if s.Store, err = logstore.OpenBolt(s.dir, crashOptions()); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = s.Close() })
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
	files := make(map[string][]byte)
	for _, name := range []string{logstore.DatabaseFile, logstore.JournalFile} {
		if files[name], err = os.ReadFile(filepath.Join(s.dir, name)); err != nil {
			t.Fatal(err)
		}
	}
	s.tape = storetest.NewTape(files)
	s.mark()
	s.reopen()
	return s
}

// reopen begins another life, whose first writes are on the tape too.
func (s *taped) reopen() {
	s.t.Helper()
	if err := s.Close(); err != nil {
		s.t.Fatal(err)
	}
	var err error
	if s.Store, err = logstore.OpenBolt(s.dir, logstore.RecordBolt(s.opts, s)); err != nil {
		s.t.Fatal(err)
	}
	s.Attach(func(d logstore.Completion) { s.done <- d })
	s.mark()
}

// Write records a write to a file.
func (s *taped) Write(file string, data []byte, at int64) { s.tape.Write(file, data, at) }

// Sync records the sync of a file.
func (s *taped) Sync(file string) {
	if s.syncs {
		s.tape.Sync(file)
	}
}

func (s *taped) write(batch ...logstore.GroupWrite) {
	s.t.Helper()
	s.seq++
	s.Submit(batch, s.seq)
	if d := await.Value(s.t, s.done); d.Err != nil || len(d.Refused) > 0 {
		s.t.Fatalf("%+v", d)
	}
	s.mark()
}

func (s *taped) mark() {
	s.t.Helper()
	state, err := logstore.Digest(s)
	if err != nil {
		s.t.Fatal(err)
	}
	s.acked, s.states, s.lives = append(s.acked, s.tape.Len()), append(s.states, state), append(s.lives, s.Identity().Generation)
}

// crash opens an image of a power failure after n events, and requires what was acknowledged by then, or that and the whole
// of the transaction under way.
func (s *taped) crash(n int, keep func() bool) error {
	dir, err := os.MkdirTemp(s.dir, "image")
	if err != nil {
		return err
	}
	defer func() { _ = os.RemoveAll(dir) }()
	for name, content := range s.tape.Image(n, keep) {
		if err := os.WriteFile(filepath.Join(dir, name), content, 0o600); err != nil {
			return err
		}
	}
	image, err := logstore.OpenBolt(dir, crashOptions())
	if err != nil {
		return fmt.Errorf("power failed after event %d of %d: %w", n, s.tape.Len(), err)
	}
	life := image.Identity().Generation
	got, err := logstore.Digest(image)
	if err = errors.Join(err, image.Close()); err != nil {
		return fmt.Errorf("power failed after event %d of %d: %w", n, s.tape.Len(), err)
	}
	last := 0
	for last+1 < len(s.acked) && s.acked[last+1] <= n {
		last++
	}
	if life <= s.lives[last] {
		return fmt.Errorf("power failed after event %d of %d: the next life is %d, after life %d", n, s.tape.Len(), life, s.lives[last])
	}
	if got != s.states[last] && (last+1 == len(s.states) || got != s.states[last+1]) {
		return fmt.Errorf("power failed after event %d of %d, %d batches acknowledged; the store holds\n%s\ninstead of\n%s", n, s.tape.Len(), last, got, s.states[last])
	}
	return nil
}

// TestBoltSurvivesPowerFailure draws what several groups write, and lets power fail at drawn points, with any sectors of
// what was not synced on the disk.
func TestBoltSurvivesPowerFailure(t *testing.T) {
	t.Parallel()
	await.Long(t)
	rapid.Check(t, func(rt *rapid.T) {
		s := tapeBolt(t, true)
		defer func() { _ = s.Close() }()
		history, wiped := storetest.NewHistory("a", "b", "c"), true
		for range rapid.IntRange(1, 10).Draw(rt, "batches") {
			if rapid.IntRange(0, 3).Draw(rt, "reopen") == 0 {
				s.reopen()
			}
			s.write(history.Batch(rt)...)
			for range rapid.SampledFrom([]int{0, 0, 3, 12}).Draw(rt, "steps of wipes") {
				var err error
				if wiped, err = logstore.WipeStep(s.Store, wiped); err != nil {
					rt.Fatal(err)
				}
			}
		}
		keep := rapid.Bool()
		for range 3 {
			if err := s.crash(rapid.IntRange(0, s.tape.Len()).Draw(rt, "crash"), func() bool { return keep.Draw(rt, "keep") }); err != nil {
				rt.Fatal(err)
			}
		}
	})
}

// TestBoltSurvivesATornPage cuts the power in a history with several lives. It keeps a pattern of sectors that
// leaves a page of the database half written, with its keys out of order.
func TestBoltSurvivesATornPage(t *testing.T) {
	t.Parallel()
	type write = logstore.GroupWrite
	s := tapeBolt(t, true)
	s.write(write{Group: "b", Snapshot: storetest.Snapshot("b", 4, 1)}, write{Group: "a", Entries: storetest.Entries(1, 1, 2, 300)}, write{Group: "c"})
	s.reopen()
	s.write(write{Group: "c"}, write{Group: "a", Remove: true})
	s.write(write{Group: "a", Entries: storetest.Entries(1, 1, 5, 300)})
	s.reopen()
	s.write(write{Group: "b", Snapshot: storetest.Snapshot("b", 9, 2)}, write{Group: "a"}, write{Group: "b"})
	s.write(write{Group: "c", Entries: storetest.Entries(1, 0, 18, 10)})
	s.write(write{Group: "c", Entries: storetest.Entries(1, 1, 5, 300)})
	s.reopen()
	s.write(write{Group: "c"})
	s.write(write{Group: "b", Entries: storetest.Entries(10, 3, 20, 5000)})
	const kept = "1011111111011001"
	for n := range s.tape.Len() + 1 {
		sector := -1
		if err := s.crash(n, func() bool { sector++; return kept[sector%len(kept)] == '1' }); err != nil {
			t.Fatal(err)
		}
	}
}

var crashImages = flag.Int("crash.images", 500, "images of a power failure that TestBoltSurvivesPowerFailureAtEveryPoint opens at least")

// TestBoltSurvivesPowerFailureAtEveryPoint goes through the prefixes of a history that begins segments, copies entries and drops segments, while records
// move from the journal to the database. For each prefix it tries several subsets of the sectors that were not synced. Files and images cover journal
// and database together.
func TestBoltSurvivesPowerFailureAtEveryPoint(t *testing.T) {
	t.Parallel()
	await.Long(t)
	rng := rand.New(rand.NewPCG(1, 2))
	images, events, acknowledged := 0, 0, 0
	for round := 0; images < *crashImages; round++ {
		opts := crashOptions()
		opts.Synchronous = round%2 == 0
		s := tapeBoltWith(t, true, opts)
		s.writeHistory(round)
		if opts.Synchronous && logstore.FirstSegment(s.Store) == 1 {
			t.Fatal("no segment was dropped: the history does not go where it should")
		}
		events += s.tape.Len()
		acknowledged += len(s.acked)
		// Every point in a long run, and some of them in a short one.
		for n := 0; n <= s.tape.Len() && images < *crashImages; n += 1 + rng.IntN(max(1, 8000 / *crashImages)) {
			sectors := 0
			s.tape.Image(n, func() bool { sectors++; return false })
			for name, keep := range keepSome(sectors, rng) {
				if err := s.crash(n, keep); err != nil {
					t.Fatalf("round %d, %s of %d sectors: %v", round, name, sectors, err)
				}
				images++
				if sectors == 0 {
					break
				}
			}
		}
	}
	t.Logf("%d images of %d events, %d batches acknowledged, none lost", images, events, acknowledged)
}

func (s *taped) writeHistory(round int) {
	s.t.Helper()
	for i := range uint64(60) {
		batch := []logstore.GroupWrite{
			{Group: "fast", Entries: storetest.Entries(1+4*i, 1+i/5, 4, 300+round%7*50), HardState: storetest.Hard(1+i/5, 1, 4*i)},
			{Group: "slow", Entries: storetest.Entries(1+i, 1, 1, int(i%8)*20+int(i/59)*3000)},
		}
		if i%3 == 2 {
			batch = append(batch, logstore.GroupWrite{Group: "fast", Snapshot: &logstore.SnapshotRef{Group: "fast", Index: 4 * i, Term: 1 + (i-1)/5}, Compact: 4*i - 2})
		}
		s.write(batch...)
		if i%25 == 24 {
			s.reopen()
		}
	}
}

// keepSome returns functions that say which of so many unsynced sectors reached the disk.
func keepSome(sectors int, rng *rand.Rand) map[string]func() bool {
	kept := func(keep func(sector int) bool) func() bool {
		i := -1
		return func() bool { i++; return keep(i) }
	}
	return map[string]func() bool{
		"none": kept(func(int) bool { return false }), "all": kept(func(int) bool { return true }),
		"first": kept(func(i int) bool { return i == 0 }), "last": kept(func(i int) bool { return i == sectors-1 }),
		"hole": kept(func(i int) bool { return i != sectors/2 }), "random": func() bool { return rng.IntN(2) == 0 },
	}
}

// TestBoltSurvivesPowerFailureWhileItIsMade checks that files whose creation was interrupted are created again, and that a file under its final
// name is complete.
func TestBoltSurvivesPowerFailureWhileItIsMade(t *testing.T) {
	made := logstore.MemoryDir(t)
	s, err := logstore.OpenBolt(made, crashOptions())
	if err != nil {
		t.Fatal(err)
	}
	whole := make(map[string][]byte)
	for _, name := range []string{logstore.DatabaseFile, logstore.JournalFile} {
		content, readErr := os.ReadFile(filepath.Join(made, name))
		whole[name], err = content, errors.Join(err, readErr)
	}
	if err = errors.Join(err, s.Close()); err != nil {
		t.Fatal(err)
	}
	opens := func(what string, files map[string][]byte) {
		t.Helper()
		dir := logstore.MemoryDir(t)
		for name, content := range files {
			if err := os.WriteFile(filepath.Join(dir, name), content, 0o600); err != nil {
				t.Fatal(err)
			}
		}
		s, err := logstore.OpenBolt(dir, crashOptions())
		if err != nil {
			t.Fatalf("%s: %v", what, err)
		}
		if err := s.SetIdentity(logstore.Identity{DirectoryID: actors.ID{1}, NodeID: 1, Generation: s.Identity().Generation, ClusterID: "c"}, nil); err != nil {
			t.Fatalf("%s: %v", what, err)
		}
		left, err := filepath.Glob(filepath.Join(dir, "*.tmp"))
		if err = errors.Join(err, s.Close()); err != nil || len(left) > 0 {
			t.Fatalf("%s: left %v, %v", what, left, err)
		}
	}
	const page = 4096
	for name, content := range whole {
		for n := 0; n <= 6*page; n += page {
			opens(fmt.Sprintf("%d bytes of %s beside its place", n, name), map[string][]byte{name + ".tmp": content[:n]})
			hole := append([]byte(nil), content...)
			clear(hole[n : n+page])
			opens(fmt.Sprintf("all of %s but the page at %d beside its place", name, n), map[string][]byte{name + ".tmp": hole})
		}
		longer := maps.Clone(whole)
		longer[name] = append(append([]byte(nil), content...), make([]byte, 10*page)...)
		opens(name+" is longer than it was made", longer)
	}
	opens("a journal of an earlier attempt", map[string][]byte{logstore.JournalFile: whole[logstore.JournalFile]})
}

// TestBoltPowerFailureIsNoticedWithoutSyncs turns the test around: where nothing of what was acknowledged is synced, something is missing.
func TestBoltPowerFailureIsNoticedWithoutSyncs(t *testing.T) {
	s := tapeBolt(t, false)
	for i := range uint64(5) {
		s.write(logstore.GroupWrite{Group: "g", Entries: storetest.Entries(1+i, 1, 1, 100)})
	}
	if err := s.crash(s.tape.Len(), func() bool { return false }); err == nil {
		t.Fatal("the last acknowledged batch was never synced, and its loss went unnoticed")
	}
}
