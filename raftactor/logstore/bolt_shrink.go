package logstore

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"go.etcd.io/bbolt"

	"github.com/hupe1980/rivven-cluster/internal/disk/boltfile"
	"github.com/hupe1980/rivven-cluster/internal/disk/filesystem"
)

const (
	// shrinkingFile is the copy of the database until it is complete.
	shrinkingFile = DatabaseFile + ".shrinking"
	// filePerBudget is how many times the budget for entries the database may take on disk.
	filePerBudget = 3
	// maxShrinkCopy bounds the records that are copied, because writes wait meanwhile.
	maxShrinkCopy = 256 << 20
	// A running store looks at its file every shrinkInterval, and makes it smaller from the
	// shrinkChecks-th time on.
	shrinkInterval = 2 * time.Second
	shrinkChecks   = 10
	// maxNeeds is more than the bytes that a new file takes for each live one: half of its records
	// may be dead, and its pages a third full.
	maxNeeds = 6
	// reopenPause is the time between two attempts to open the database during a shortage.
	reopenPause = 10 * time.Millisecond
)

// fitBudget lowers the sizes that are not set, so that the files take at most filePerBudget times
// the budget.
func (o BoltOptions) fitBudget() BoltOptions {
	const mib = 1 << 20
	if o.BudgetBytes == 0 {
		return o
	}
	if o.SegmentBytes == 0 {
		o.SegmentBytes = min(max(o.BudgetBytes/16, mib/4), 16*mib)
	}
	if o.PreallocateBytes == 0 {
		o.PreallocateBytes = int64(min(max(o.BudgetBytes/16/mib, 1), 8) * mib)
	}
	if o.JournalBytes == 0 {
		o.JournalBytes = int64(min(max(o.BudgetBytes/4/mib, 1), 32) * mib)
	}
	return o
}

// shrinkIfDue returns the space of a database that was too large for the budget when it was opened,
// as soon as the logs are short enough. bbolt never makes a file smaller, and snapshots need the
// space. An error is final.
func (s *bolt) shrinkIfDue() error {
	_, live := s.index.sizes()
	if live > min(s.opts.BudgetBytes/2, maxShrinkCopy) || !s.hasRoomForCopy(live) {
		return nil
	}
	if err := s.freeSegments(); err != nil {
		return err
	}
	if stored, _ := s.index.sizes(); stored > min(s.opts.BudgetBytes, maxShrinkCopy) || !s.hasRoomForCopy(stored) {
		return nil
	}
	s.w.shrinks.Add(-1)
	_, err := s.shrink()
	return err
}

// shrinking decides from time to time whether a running store makes its file smaller.
type shrinking struct {
	peak   uint64  // the most live bytes at the last checks
	checks int     // in a row at which the file was too large
	needs  float64 // the bytes that the last copy took for each live one; some sizes of entries need more than 2
}

// shrinkIfWasteful returns the space of logs that were long, or whose groups were removed. The file
// must have been too large for some checks, because logs grow and shrink all the time. An error is
// final.
func (s *bolt) shrinkIfWasteful() error {
	size, w := s.Size(), &s.w.shrinking
	w.peak = max(w.peak, size.Live)
	reserved := uint64((s.journalPages()+boltfile.ReservedPages)*boltfile.PageSize+s.opts.PreallocateBytes) + 2*s.opts.SegmentBytes
	if size.File <= s.opts.growth.FileSize(reserved+uint64(max(2, 1.25*w.needs)*float64(w.peak))) || w.peak > maxShrinkCopy/2 {
		w.peak, w.checks = 0, 0
		return nil
	}
	if w.checks++; w.checks < shrinkChecks {
		return nil
	}
	if err := s.freeSegments(); err != nil {
		return err
	}
	stored, live := s.index.sizes()
	if stored > 2*live+s.opts.SegmentBytes*3/2 || !s.hasRoomForCopy(stored) {
		return nil // the next check frees further segments
	}
	if postponed, err := s.shrink(); postponed || err != nil {
		w.checks = 0
		return err
	}
	copied := s.Size()
	// The limit is for a copy that failed, and left the file as it was.
	*w = shrinking{needs: min(float64(copied.File-min(copied.File, reserved))/float64(max(copied.Live, 1)), maxNeeds)}
	return nil
}

// shrink replaces the database with a copy. It reports whether a shortage has kept it from that, such
// as when a snapshot has taken the space.
func (s *bolt) shrink() (postponed bool, err error) {
	if err := s.writeBackAll(); err != nil {
		return false, err
	}
	temp := filepath.Join(s.dir, shrinkingFile)
	defer func() { _ = filesystem.Remove(temp) }()
	if err := copyDatabase(temp, s.db, s.opts.growth); err != nil {
		return filesystem.IsShortage(err), nil
	}
	if postponed, err = s.replaceDatabase(temp); err != nil {
		return false, fmt.Errorf("replace %s with a smaller copy: %w", DatabaseFile, err)
	}
	if !postponed {
		s.w.shrinks.Store(0)
	}
	return postponed, nil
}

// planShrinking decides at the start whether the database is too large.
func (s *bolt) planShrinking() error {
	const attempts = 16
	size, budget := uint64(s.w.space.Size()), s.opts.BudgetBytes
	if budget > 0 && size > budget && size > s.opts.growth.FileSize(filePerBudget*budget) { // a huge budget would overflow
		s.w.shrinks.Store(attempts)
	}
	return os.RemoveAll(filepath.Join(s.dir, shrinkingFile))
}

// Oversized reports whether the store waits for short logs to make its file smaller.
func (s *bolt) Oversized() bool { return s.w.shrinks.Load() > 0 }

// keptFree returns the space that the file must leave on the disk. One that is too large leaves
// room for the snapshots and the copy that make it smaller.
func (s *bolt) keptFree(shrinks bool) func() int64 {
	switch {
	case !s.Oversized():
		return s.snapshotRoom
	case shrinks:
		return func() int64 { return 0 }
	}
	return func() int64 { return max(s.snapshotRoom(), int64(s.opts.BudgetBytes)) }
}

// cleaningUnit is the size of a segment by which cleaning decides how much may be dead.
func (s *bolt) cleaningUnit() uint64 {
	if s.Oversized() || s.w.shrinking.checks >= shrinkChecks {
		return s.opts.SegmentBytes / fullDiskDivisor
	}
	return s.opts.SegmentBytes
}

func (s *bolt) hasRoomForCopy(bytes uint64) bool {
	free, known := s.w.space.FreeBytes()
	return !known || free >= int64(s.opts.growth.FileSize(bytes+bytes/4+boltfile.PagesPerTransaction*boltfile.PageSize))
}

// sizes returns the bytes of all records, and of the entries that are still in a log.
func (x *index) sizes() (stored, live uint64) {
	for _, seg := range x.segments {
		stored += seg.bytes
		live += seg.live
	}
	return stored, live
}

// copyDatabase writes a synced file with the same content and no free pages.
func copyDatabase(path string, from *bbolt.DB, growth boltfile.Growth) error {
	const transactionBytes = 16 << 20
	if err := filesystem.Remove(path); err != nil && !errors.Is(err, os.ErrNotExist) { // an earlier attempt may have left it
		return err
	}
	to, err := bbolt.Open(path, 0o600, boltOptions(growth))
	if err != nil {
		return err
	}
	to.AllocSize = boltfile.PageSize
	var used int64
	err = errors.Join(
		bbolt.Compact(to, from, transactionBytes),
		to.View(func(tx *bbolt.Tx) error { used = tx.Size(); return nil }),
		to.Close(),
	)
	if err != nil {
		return err
	}
	return filesystem.Truncate(path, used) // the rest is sparse, and would count as reserved
}

// replaceDatabase continues with a copy. Both files have the same records, so a crash may leave
// either. The lock keeps new readers out, and Close waits for the others.
func (s *bolt) replaceDatabase(temp string) (postponed bool, err error) {
	if postponed, err = s.reopenAs(temp); err != nil {
		return false, err
	}
	if err := s.w.space.Reserve(s.db, s.journalPages(), false, s.snapshotRoom); err != nil {
		return false, err
	}
	s.w.room, s.w.full = s.w.space.Room(s.db), s.w.space.Full
	return postponed, nil
}

// reopenAs opens the old file again if a shortage prevents the rename.
func (s *bolt) reopenAs(temp string) (postponed bool, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	path := filepath.Join(s.dir, DatabaseFile)
	if err := errors.Join(s.db.Close(), s.w.space.Close()); err != nil { // Windows renames no open file
		return false, err
	}
	err = filesystem.ChangeDir(s.dir, func() error { return filesystem.Rename(temp, path) })
	if postponed = filesystem.IsShortage(err); err != nil && !postponed {
		return false, err
	}
	for { // the store can do nothing without its file
		if err := s.openAgain(path); !filesystem.IsShortage(err) || s.queue.isClosed() {
			return postponed, err
		}
		time.Sleep(reopenPause)
	}
}

func (s *bolt) openAgain(path string) error {
	db, err := bbolt.Open(path, 0o600, boltOptions(s.opts.growth))
	if err != nil {
		return err
	}
	s.db = db
	if err := s.w.open(s, path); err != nil {
		return errors.Join(err, db.Close())
	}
	return nil
}
