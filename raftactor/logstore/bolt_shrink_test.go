package logstore

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/internal/fortests/await"
)

const interleavedGroups = 8

// interleave gives each group one entry, and reports whether there was space.
func interleave(r *boltRig, index uint64) bool {
	var batch []GroupWrite
	for g := range interleavedGroups {
		batch = append(batch, GroupWrite{Group: fmt.Sprint(g), Entries: sizedEntries(index, 1, 1, 60_000), HardState: testHard(1, 1, index)})
	}
	err := r.submit(batch...).Err
	if err != nil && !errors.Is(err, ErrNoSpace) {
		r.t.Fatal(err)
	}
	return err == nil
}

func compactInterleaved(r *boltRig, index uint64) {
	for g := range interleavedGroups {
		name := fmt.Sprint(g)
		r.write(GroupWrite{Group: name, Snapshot: &SnapshotRef{Group: name, Index: index, Term: 1}, Compact: index})
	}
}

// Cleaning has no space to copy the entries of other groups. That must not stop a compaction.
func TestBoltCompactsInterleavedLogsOnAFullDisk(t *testing.T) {
	opts := testOptions()
	opts.SegmentBytes = 4 << 20
	r := openRig(t, opts)
	r.w.space.Free = func(*os.File) (int64, bool) { return 40<<20 - r.w.space.Size(), true }
	last := uint64(0)
	for interleave(r, last+1) {
		last++
	}
	r.w.space.Free = func(*os.File) (int64, bool) { return 0, true }
	compactInterleaved(r, last)
	if !interleave(r, last+1) {
		t.Error("there is no space after all logs were compacted")
	}
}

func TestBoltShrinksAFileThatExceedsItsBudget(t *testing.T) {
	const last, budget = 60, 5 << 20
	r := openRig(t, testOptions())
	for i := range uint64(last) {
		interleave(r, i+1)
	}
	if err := os.WriteFile(filepath.Join(r.dir, shrinkingFile), []byte("left by a crash"), 0o600); err != nil {
		t.Fatal(err)
	}
	r.opts.BudgetBytes = budget
	r.reopen()
	if !r.Oversized() {
		t.Fatalf("%+v is not too large", r.Size())
	}
	compactInterleaved(r, last-1)
	if r.Oversized() || r.Size().File > budget {
		t.Errorf("the store has %+v after its logs were compacted", r.Size())
	}
	interleave(r, last+1)
	killed := &boltRig{t: t, dir: copyStore(t, r.dir), opts: r.opts}
	killed.open()
	defer func() { _ = killed.Close() }()
	for _, store := range []*boltRig{r, killed} {
		for g := range interleavedGroups {
			if entries, err := store.Entries(fmt.Sprint(g), last, last+2, 1<<20); err != nil || len(entries) != 2 {
				t.Errorf("group %d has %d of its last 2 entries: %v", g, len(entries), err)
			}
		}
	}
}

func TestBoltReturnsTheSpaceOfRemovedGroupsWhileItRuns(t *testing.T) {
	const last = 60
	opts := testOptions()
	opts.Synchronous, opts.SegmentBytes, opts.shrinkInterval = false, 1<<20, time.Millisecond
	replaced := make(chan struct{}, 100)
	opts.opened = func(*bolt) { replaced <- struct{}{} }
	r := openRig(t, opts)
	for i := range uint64(last) {
		interleave(r, i+1)
	}
	full := r.Size()
	for g := 1; g < interleavedGroups; g++ {
		r.write(GroupWrite{Group: fmt.Sprint(g), Remove: true})
	}
	for r.Size().File >= full.File-full.Live/2 {
		await.Value(t, replaced)
	}
	r.write(GroupWrite{Group: "0", Entries: sizedEntries(last+1, 1, 1, 100)})
	r.reopen()
	for i := range uint64(last + 1) {
		if entries, err := r.Entries("0", i+1, i+2, 1<<20); err != nil || len(entries) != 1 {
			t.Fatalf("entry %d is lost: %v", i+1, err)
		}
	}
}

// Entries of a third of a page leave more than half of even a new file empty.
func TestBoltDoesNotCopyAFileAgainThatCannotShrink(t *testing.T) {
	const size = 1400
	opts, copies := testOptions(), -1
	opts.SegmentBytes, opts.PreallocateBytes = 64<<10, 64<<10
	opts.opened = func(*bolt) { copies++ }
	r := openRig(t, opts)
	for i := range uint64(60) {
		r.write(GroupWrite{Group: "kept", Entries: sizedEntries(40*i+1, 1, 40, size), HardState: testHard(1, 1, 1)},
			GroupWrite{Group: "removed", Entries: sizedEntries(60*i+1, 1, 60, size), HardState: testHard(1, 1, 1)})
	}
	r.write(GroupWrite{Group: "removed", Remove: true})
	// The checks belong to the writer, so the test ends its goroutine and takes its place.
	r.queue.close()
	<-r.bolt.done
	defer func() { _ = errors.Join(r.closeFiles(), r.lock.Close()) }()
	for range 10 * shrinkChecks {
		if err := r.shrinkIfWasteful(); err != nil {
			t.Fatal(err)
		}
	}
	if copies != 1 {
		t.Errorf("the file was copied %d times, want once: %+v", copies, r.Size())
	}
}
