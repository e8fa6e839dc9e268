package logstore

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"runtime"
	"syscall"
	"testing"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/hupe1980/rivven-cluster/internal/disk/boltfile"
	"github.com/hupe1980/rivven-cluster/internal/disk/filesystem/faults"
	"github.com/hupe1980/rivven-cluster/internal/fortests/await"
	"github.com/hupe1980/rivven-cluster/raftactor/logstore/internal/journal"
)

var marker = []byte("<erased>")

// marked fills the entries from one position up to another with the marker.
func marked(entries []*raftpb.Entry, from, to int) []*raftpb.Entry {
	for _, e := range entries[from:to] {
		e.Data = bytes.Repeat(marker, len(e.Data)/len(marker))
	}
	return entries
}

func compaction(group string, index uint64) GroupWrite {
	return GroupWrite{Group: group, Snapshot: &SnapshotRef{Group: group, Index: index, Term: 1}, Compact: index}
}

// bury leaves the marker in dead entries of every sort, which share their records with live ones.
func (r *boltRig) bury() {
	r.t.Helper()
	r.write(
		GroupWrite{Group: "compacted", Entries: marked(sizedEntries(1, 1, 4, 100), 0, 2)},
		GroupWrite{Group: "truncated", Entries: marked(sizedEntries(1, 1, 4, 100), 2, 4)},
		GroupWrite{Group: "both", Entries: marked(sizedEntries(1, 1, 4, 100), 0, 4)},
		GroupWrite{Group: "removed", Entries: marked(sizedEntries(1, 1, 2, 9000), 0, 2)},
		GroupWrite{Group: "voted", HardState: testHard(3, 7, 0)},
	)
	r.reopen()
	for index := uint64(3); index < 9; index++ {
		r.write(GroupWrite{Group: "removed", Entries: marked(sizedEntries(index, 1, 1, 7000), 0, 1)})
	}
	r.write(compaction("compacted", 2), compaction("both", 2))
	r.reopen() // so that "both" has nothing but its dead entries in the oldest segment
	r.write(GroupWrite{Group: "removed", Entries: marked(sizedEntries(9, 1, 1, 100), 0, 1)})
	r.write(
		GroupWrite{Group: "truncated", Entries: sizedEntries(3, 2, 1, 100)},
		GroupWrite{Group: "both", Entries: sizedEntries(3, 2, 1, 100)},
		GroupWrite{Group: "removed", Remove: true},
	)
	if files := r.markedFiles(); len(files) != 2 {
		r.t.Fatalf("before the wipe, the marker is in %q, want database and journal", files)
	}
}

func (r *boltRig) markedFiles() []string { return FilesWith(r.t, r.dir, marker) }

// wipe calls between after each step but the last, and returns the first error.
func (r *boltRig) wipe(begin bool, between func()) error {
	r.t.Helper()
	for range 1000 {
		if done, err := WipeStep(r.bolt, begin); done || err != nil {
			return err
		}
		begin = false
		between()
	}
	r.t.Fatal("the wipe doesn't end")
	return nil
}

func (r *boltRig) content() string {
	r.t.Helper()
	content, err := digest(r.bolt)
	if err != nil {
		r.t.Fatal(err)
	}
	return content
}

// checkWipe lets a wipe end. That must remove the marker, and change no log.
func (r *boltRig) checkWipe(begin bool, want string) {
	r.t.Helper()
	if err := r.wipe(begin, func() {}); err != nil {
		r.t.Fatal(err)
	}
	if files := r.markedFiles(); len(files) > 0 {
		r.t.Errorf("the marker is still in %q", files)
	}
	running := r.content()
	if r.reopen(); running != want || r.content() != want {
		r.t.Error("the wipe has changed the logs")
	}
}

func TestWipeRemovesDeadBytes(t *testing.T) {
	r := openRig(t, testOptions())
	r.bury()
	// A commit before a crash may have written above the high water mark, and a shortage may leave a copy.
	file, err := os.OpenFile(filepath.Join(r.dir, DatabaseFile), os.O_WRONLY, 0)
	if err == nil {
		_, err = file.WriteAt(marker, r.w.space.Size()-boltfile.PageSize/2)
	}
	if err = errors.Join(err, file.Close(), os.WriteFile(filepath.Join(r.dir, shrinkingFile), marker, 0o600)); err != nil {
		t.Fatal(err)
	}
	r.checkWipe(true, r.content())
}

func TestWipeCanBeginAgainAtEveryStep(t *testing.T) {
	for _, empty := range []bool{true, false} {
		r := openRig(t, testOptions())
		if !empty {
			r.bury()
		}
		want := r.content()
		for round := range 36 {
			for step := range round / 3 {
				if _, err := WipeStep(r.bolt, step == 0); err != nil {
					t.Fatal(err)
				}
			}
		}
		r.checkWipe(true, want)
	}
}

func TestWipeEndsWhileLogsAreWrittenAndRead(t *testing.T) {
	const long, size = 40, 100_000
	opts := testOptions()
	opts.Synchronous, opts.CacheBytes = false, 1
	r := openRig(t, opts)
	r.write(GroupWrite{Group: "long", Entries: sizedEntries(1, 1, long, size)})
	r.bury()
	read, failure := make(chan struct{}, 1), make(chan error, 1)
	go func() {
		var failed error
		for range read {
			_, err := r.Entries("long", 1, long+1, long*size)
			failed = errors.Join(failed, err)
		}
		failure <- failed
	}()
	last := uint64(0)
	err := r.wipe(true, func() {
		for range 3 {
			last++
			r.write(GroupWrite{Group: "busy", Entries: sizedEntries(last, 1, 1, 5000)})
		}
		read <- struct{}{}
	})
	close(read)
	if err = errors.Join(err, <-failure); err != nil || len(r.markedFiles()) > 0 {
		t.Fatalf("the marker is in %q: %v", r.markedFiles(), err)
	}
	if r.reopen(); r.State("busy").LastIndex != last || r.State("long").LastIndex != long {
		t.Errorf("the logs are %+v and %+v, want %d and %d entries", r.State("busy"), r.State("long"), last, long)
	}
}

func TestWipeWaitsForRoomOnAFullDisk(t *testing.T) {
	if runtime.GOOS == "windows" {
		t.Skip("the file grows in steps there, and not through Extend")
	}
	r := openRig(t, testOptions())
	r.write(GroupWrite{Group: "long", Entries: sizedEntries(1, 1, 30, 100_000)})
	r.bury()
	r.w.space.Extend = func(*os.File, []byte, int64) error { return syscall.ENOSPC }
	if err := r.wipe(true, func() {}); !errors.Is(err, ErrNoSpace) {
		t.Fatalf("without room for the live entries: %v", err)
	}
	r.write(compaction("long", 30))
	r.checkWipe(false, r.content())
}

// plainFile is a journal's file without asynchronous I/O, which the system takes long to close.
type plainFile struct{ *os.File }

func (f plainFile) WriteSync(data []byte, at int64) error {
	_, err := f.WriteAt(data, at)
	return err
}

func TestWipeOutlastsAShortageAtEveryOperation(t *testing.T) {
	faults.Each(t, await.ScaleLong(7, 1), func(t *testing.T, fault *faults.Fault) {
		opts := optionsWithFault(fault)
		opts.openJournalFile = func(path string) (journal.File, error) {
			file, err := os.OpenFile(path, os.O_RDWR, 0)
			return journalWithFault{plainFile{file}, path, fault}, err
		}
		r := openRig(t, opts)
		r.bury()
		want := r.content()
		fault.Arm(r.dir)
		_ = r.wipe(true, func() {}) // checkWipe continues it
		fault.Disarm()
		if fault.SyncFailed() {
			if _, err := WipeStep(r.bolt, false); err == nil {
				t.Error("the store continues after a failed sync")
			}
			_ = r.Close() // it fails if the store has stopped
			r.open()
		}
		r.checkWipe(false, want)
	})
}
