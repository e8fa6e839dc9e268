package logstore

import (
	"errors"
	"os"
	"path/filepath"

	"github.com/hupe1980/rivven-cluster/internal/disk/boltfile"
	"github.com/hupe1980/rivven-cluster/internal/disk/filesystem"
	"github.com/hupe1980/rivven-cluster/internal/messages/wiping"
)

// wipePages is how many pages of the database one step of a wipe looks at.
const wipePages = relocateBytes / boltfile.PageSize

var errWipeBlocked = errors.New("a log has a damaged record, which stays until a snapshot replaces it")

// boltWipe removes from the files what was dead when it began. It cleans all segments of that time, then
// zeroes the unused pages of the database, and then blanks the old frames of the journal. Each step leaves
// ordinary files, and later writes add nothing to the segments and frames that have to go.
type boltWipe struct {
	segment        uint64 // the newest one that has to go
	page, lastPage int    // lastPage is 0 until the segments are gone
	blanked        bool   // the journal is done
}

// wipeJob is a call of WipeStep.
type wipeJob struct {
	begin  bool
	notify func(done bool, err error)
}

var _ wiping.Log = (*bolt)(nil)

// WipeStep implements [wiping.Log]. Writes wait for the step.
func (s *bolt) WipeStep(begin bool, notify func(done bool, err error)) {
	s.queue.mu.Lock()
	added := s.queue.add(boltJob{wipe: &wipeJob{begin, notify}})
	s.queue.mu.Unlock()
	if !added {
		notify(false, ErrStopped)
	}
}

func (s *bolt) processWipe(job *wipeJob) {
	if job.begin || s.w.wipe == nil {
		s.w.wipe = &boltWipe{segment: s.index.lastSegment()}
		if s.journal != nil {
			s.journal.BeginWipe()
		}
	}
	if s.w.fail(s.finishWriteBack()); s.w.failed != nil {
		job.notify(false, s.w.failed)
		return
	}
	done := false
	err := recoverDamage(func() (err error) {
		done, err = s.stepWipe(s.w.wipe)
		return err
	})
	if _, passes := errors.AsType[postponedError](err); !passes && !errors.Is(err, ErrNoSpace) {
		s.w.fail(err)
	}
	s.startWriteBack(s.dueRecords())
	job.notify(done && err == nil, err)
}

// postponedError is an error of a wipe that leaves the store usable.
type postponedError struct{ error }

// postponeWipe is for operations on bytes that nothing needs. Only a failed sync concerns other data.
func postponeWipe(err error) error {
	if err == nil || errors.Is(err, filesystem.ErrInDoubt) {
		return err
	}
	return postponedError{err}
}

// stepWipe is called while no records are being moved to the database.
func (s *bolt) stepWipe(w *boltWipe) (done bool, err error) {
	switch {
	case len(s.index.segments) > 0 && s.index.segments[0].id <= w.segment:
		err = s.cleanForWipe(w)
	case w.page <= w.lastPage:
		err = postponeWipe(s.zeroPages(w))
	case s.journal != nil && !w.blanked:
		w.blanked, err = s.blankJournal()
	default:
		return true, postponeWipe(s.removeUnusedFiles())
	}
	return false, err
}

// cleanForWipe does the next step towards dropping the oldest segment.
func (s *bolt) cleanForWipe(w *boltWipe) error {
	if len(s.index.unusedSegments()) > 0 {
		return s.advanceDatabase()
	}
	batch := &s.w.batch
	defer batch.reset()
	if s.index.lastSegment() <= w.segment { // the newest segment is never dropped, so another one has to begin
		s.w.segment = 0
		batch.records = append(batch.records, flushRecord{body: beginRecord(nil)})
	} else {
		step := s.planEmptying(s.index.segments[0], batchPlan{})
		if err := s.relocateRuns(batch, step); err != nil {
			return err
		}
		if batch.addAll(step.checkpoints); len(batch.records) == 0 {
			return postponedError{errWipeBlocked}
		}
	}
	return s.commitBatch(&boltJob{}, batchPlan{}, batch, onlyShrinks(batch.ops))
}

// advanceDatabase runs one small transaction, which drops unused segments and releases frames.
func (s *bolt) advanceDatabase() error {
	if len(s.pending.records) == 0 {
		return s.commit(&boltJob{direct: true, noCleaning: true}, batchPlan{})
	}
	s.startWriteBack(s.pending.oldest(s.index, relocateBytes, 0))
	return s.finishWriteBack()
}

func (s *bolt) zeroPages(w *boltWipe) error {
	if w.lastPage == 0 {
		info, err := filesystem.Stat(filepath.Join(s.dir, DatabaseFile))
		if err != nil {
			return err
		}
		w.lastPage = int(info.Size() / boltfile.PageSize)
	}
	s.awaitReaders()
	if err := s.w.space.ZeroUnused(s.db, w.page, wipePages); err != nil {
		return err
	}
	w.page += wipePages
	return nil
}

// awaitReaders waits for the read transactions in progress, which may still use pages that are free by now.
func (s *bolt) awaitReaders() {
	s.reading.Lock()
	defer s.reading.Unlock()
}

func (s *bolt) blankJournal() (done bool, err error) {
	empty := recordBatch{segment: s.index.lastSegment(), first: s.index.lastSeq + 1}
	done, blocked, err := s.journal.StepWipe(empty.encodeFrame()...)
	if blocked {
		return false, s.advanceDatabase()
	}
	return done, err
}

// removeUnusedFiles removes a copy of the database that a shortage has left, and a journal that couldn't be
// opened or replaced. Without an open journal the database is complete.
func (s *bolt) removeUnusedFiles() error {
	names := []string{shrinkingFile}
	if s.journal == nil {
		names = append(names, JournalFile)
	}
	for _, name := range names {
		if err := filesystem.Remove(filepath.Join(s.dir, name)); err != nil && !errors.Is(err, os.ErrNotExist) {
			return err
		}
	}
	return filesystem.SyncDir(s.dir)
}
