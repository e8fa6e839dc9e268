package logstore

import (
	"errors"
	"fmt"
	"os"
	"reflect"
	"testing"

	"go.etcd.io/bbolt"

	"github.com/hupe1980/rivven-cluster/internal/disk/boltfile"
)

// asOnWindows makes the file as large as bbolt's memory map whenever that changes, which bbolt itself does only on
// Windows. The file has a disk of its own, of a size, and the test fails if bbolt needs more.
func asOnWindows(t *testing.T, opts BoltOptions, disk int64) BoltOptions {
	opened := opts.opened
	opts.growth = boltfile.Stepwise
	opts.opened = func(b *bolt) {
		path := b.db.Path()
		size := func() int64 {
			info, err := os.Stat(path)
			if err != nil {
				t.Error(err)
				return 0
			}
			return info.Size()
		}
		followMap := func() (err error) {
			mapped := reflect.ValueOf(b.db).Elem().FieldByName("datasz").Int()
			if mapped > size() {
				err = os.Truncate(path, mapped)
			}
			if size() > disk {
				t.Errorf("the file needs %d bytes on a disk of %d", size(), disk)
			}
			return err
		}
		if err := errors.Join(followMap(), b.w.space.Close(), b.w.space.Open(path, b.opts.PreallocateBytes)); err != nil {
			t.Error(err)
		}
		b.w.space.Free = func(*os.File) (int64, bool) { return disk - size(), true }
		b.w.commit = func(tx *bbolt.Tx) error { return errors.Join(tx.Commit(), followMap()) }
		if opened != nil {
			opened(b)
		}
	}
	return opts
}

func budgetOptions(budget uint64) BoltOptions {
	opts := testOptions()
	opts.BudgetBytes, opts.PreallocateBytes, opts.JournalBytes = budget, 0, 0
	return opts
}

// checkSize ends the writer's goroutine of a store that was just opened, and runs its checks of the file's size for some time.
func checkSize(t *testing.T, r *boltRig) {
	t.Helper()
	r.queue.close()
	<-r.bolt.done
	defer func() { _ = errors.Join(r.closeFiles(), r.lock.Close()) }()
	r.finishTransaction(r.newTransaction(&recordBatch{})) // the writer's last one may have dropped segments
	for range 3 * shrinkChecks {
		if err := r.shrinkIfWasteful(); err != nil {
			t.Fatal(err)
		}
	}
}

func TestBoltKeepsTheFileOfAnIdleNode(t *testing.T) {
	for _, mib := range []uint64{8, 20, 64} {
		for _, windows := range []bool{false, true} {
			t.Run(fmt.Sprintf("log_mib=%d,windows=%t", mib, windows), func(t *testing.T) {
				opts, opens := budgetOptions(mib<<20), 0
				opts.opened = func(*bolt) { opens++ }
				if windows {
					opts = asOnWindows(t, opts, 1<<30)
				}
				r := openRig(t, opts)
				r.write(GroupWrite{Group: "g", Entries: sizedEntries(1, 1, 5, 100), HardState: testHard(1, 1, 5)})
				r.reopen()
				if size := r.Size(); r.Oversized() || size.File+size.Journal > 2*opts.BudgetBytes {
					t.Errorf("the store has %+v, and takes that for too large: %t", size, r.Oversized())
				}
				if checkSize(t, r); opens != 2 {
					t.Errorf("the file was replaced %d times: %+v", opens-2, r.Size())
				}
			})
		}
	}
}

// A file within its budget may be rounded up beyond that. One that has lost its logs must still shrink.
func TestBoltTellsStepsFromWaste(t *testing.T) {
	const last, budget = 30, 8 << 20
	r := openRig(t, asOnWindows(t, budgetOptions(budget), 1<<30))
	for i := range uint64(last) {
		interleave(r, i+1)
	}
	r.reopen()
	if r.Size().File != 4*budget || r.Oversized() {
		t.Errorf("the store has %+v, and takes that for too large: %t", r.Size(), r.Oversized())
	}
	compactInterleaved(r, last)
	r.reopen()
	if checkSize(t, r); r.Size().File > budget {
		t.Errorf("the store has %+v after its logs were compacted", r.Size())
	}
}

// A step is so large that the entries which fill it count for the size of the next snapshot.
func TestBoltStepsLeaveRoomForTheNextSnapshot(t *testing.T) {
	r := openRig(t, asOnWindows(t, testOptions(), 24<<20))
	last := uint64(0)
	for last < 1000 && r.submit(GroupWrite{Group: "g", Entries: sizedEntries(last+1, 1, 1, 60_000)}).Err == nil {
		last++
	}
	if free, _ := r.w.space.FreeBytes(); uint64(free) < last*60_000 || last*60_000 < 4<<20 {
		t.Errorf("%d bytes are free for a snapshot of %d bytes of entries", free, last*60_000)
	}
}

// bbolt must never be the one that notices a full disk, because its error would be final.
func TestBoltTakesOnlyStepsThatFitTheDisk(t *testing.T) {
	opts := testOptions()
	opts.SegmentBytes = 1 << 20
	r := openRig(t, asOnWindows(t, opts, 15<<20))
	last := uint64(0)
	for round := range 3 {
		first := last
		for last < first+100 && interleave(r, last+1) {
			last++
		}
		if written := (last - first) * interleavedGroups * 60_000; written < 4<<20 || written > 15<<20 {
			t.Fatalf("round %d: the store took %d bytes, and has %+v", round, written, r.Size())
		}
		r.reopen()
		compactInterleaved(r, last)
	}
}
