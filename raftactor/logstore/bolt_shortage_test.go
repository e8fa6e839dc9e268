package logstore

import (
	"errors"
	"testing"

	"go.etcd.io/bbolt"

	"github.com/hupe1980/rivven-cluster/internal/disk/filesystem/faults"
	"github.com/hupe1980/rivven-cluster/internal/fortests/await"
	"github.com/hupe1980/rivven-cluster/raftactor/logstore/internal/journal"
)

type journalWithFault struct {
	journal.File
	path  string
	fault *faults.Fault
}

func (j journalWithFault) WriteSync(data []byte, at int64) error {
	return j.fault.Synced(j.path, func() error { return j.File.WriteSync(data, at) })
}

// optionsWithFault lets a fault also hit the writes of the journal and the commits of bbolt.
func optionsWithFault(fault *faults.Fault) BoltOptions {
	opts := testOptions()
	opts.openJournalFile = func(path string) (journal.File, error) {
		file, err := journal.OpenFile(path)
		return journalWithFault{file, path, fault}, err
	}
	opts.opened = func(s *bolt) {
		s.w.commit = func(tx *bbolt.Tx) error { return fault.Synced(s.dir, tx.Commit) }
	}
	return opts
}

// The store grows, is compacted and replaces its file with a smaller copy.
func TestBoltOutlastsAShortageAtEveryOperation(t *testing.T) {
	await.Medium(t)
	const compacted, last = 8, 11
	faults.Each(t, await.ScaleLong(7, 1), func(t *testing.T, fault *faults.Fault) {
		opts := optionsWithFault(fault)
		opts.SegmentBytes = 64 << 10
		r, stopped, acknowledged := openRig(t, opts), false, uint64(0)
		write := func(w GroupWrite) bool {
			for attempt := 0; !stopped; attempt++ {
				switch err := r.submit(w).Err; {
				case err == nil:
					return true
				case errors.Is(err, ErrNoSpace) && attempt < 5:
				case fault.SyncFailed():
					stopped = true
				default:
					t.Fatal(err)
				}
			}
			return false
		}
		for index := uint64(1); index <= last; index++ {
			if index == compacted+2 {
				r.opts.BudgetBytes = 600 << 10
				if r.reopen(); !r.Oversized() {
					t.Fatalf("%+v is not too large", r.Size())
				}
				fault.Arm(r.dir)
				write(GroupWrite{Group: "g", Snapshot: &SnapshotRef{Group: "g", Index: compacted, Term: 1}, Compact: compacted})
				for range 5 { // each write is a further attempt to shrink
					write(GroupWrite{Group: "g", HardState: testHard(1, 1, acknowledged)})
				}
			}
			if write(GroupWrite{Group: "g", Entries: sizedEntries(index, 1, 1, 150_000), HardState: testHard(1, 1, index)}) {
				acknowledged = index
			}
		}
		fault.Disarm()
		write(GroupWrite{Group: "g", HardState: testHard(1, 1, acknowledged)})
		if stopped != fault.SyncFailed() || !stopped && r.Oversized() {
			t.Errorf("stopped: %v, a sync has failed: %v, sizes: %+v", stopped, fault.SyncFailed(), r.Size())
		}
		_ = r.Close() // it fails if the store has stopped
		r.open()
		if entries, err := r.Entries("g", compacted+1, acknowledged+1, 1<<20); err != nil || uint64(len(entries)) != acknowledged-compacted {
			t.Errorf("%d entries up to %d are left: %v", len(entries), acknowledged, err)
		}
	})
}
