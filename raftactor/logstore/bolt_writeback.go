package logstore

import (
	"fmt"
	"sync"
	"time"

	"github.com/hupe1980/rivven-cluster/internal/disk/boltfile"
)

// writeBackDelay is the time without a move after which all pending records are moved.
const writeBackDelay = 5 * time.Second

// writeBack moves pending records to the database while the writer goroutine continues to append to the journal.
type writeBack struct {
	transaction *transaction
	err         error
	room        int64 // see boltWriter
	full        bool
	done        chan struct{}

	// Only in a synchronous store.
	run    func() // does the move, once
	writes int    // since it began
}

// startWriteBack begins to move the first pending records, unless a move is in progress already.
func (s *bolt) startWriteBack(count int) {
	if s.w.writeBack != nil || count == 0 {
		return
	}
	w := &writeBack{transaction: s.newPartialTransaction(count), done: make(chan struct{})}
	s.w.writeBack = w
	run := func() {
		defer close(w.done)
		w.err = recoverDamage(func() error {
			s.db.MaxSize = 0 // the space was reserved
			if err := w.transaction.run(s.db, s.w.commit); err != nil {
				// The space was reserved, so a full disk is final here like any other error.
				return fmt.Errorf("move records from the journal to the database: %v", err) //nolint:errorlint // it must not be ErrNoSpace
			}
			return s.w.space.Reserve(s.db, s.journalPages(), false, s.keptFree(false))
		})
		w.room, w.full = s.w.space.Room(s.db), s.w.space.Full
	}
	if s.opts.Synchronous {
		w.run = sync.OnceFunc(run)
		return
	}
	go run()
}

// stepWriteBack advances the move of a synchronous store after a write.
func (s *bolt) stepWriteBack() error {
	w := s.w.writeBack
	if w == nil {
		return nil
	}
	if w.writes >= 2*s.opts.WriteBackLag {
		return s.finishWriteBack()
	}
	if w.writes == s.opts.WriteBackLag {
		w.run()
	}
	w.writes++
	return nil
}

// finishWriteBack waits for the move in progress. After an error the store must stop. The journal still has the records.
func (s *bolt) finishWriteBack() error {
	w := s.w.writeBack
	if w == nil {
		return nil
	}
	if w.run != nil {
		w.run()
	}
	<-w.done
	s.w.writeBack = nil
	if w.err != nil {
		return w.err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.finishTransaction(w.transaction)
	s.pending.remove(len(w.transaction.records))
	s.w.room, s.w.full = w.room, w.full
	return nil
}

// finishTransaction updates the writer's state after the database contains a transaction. The caller holds the lock.
func (s *bolt) finishTransaction(t *transaction) {
	for i, r := range s.pending.records[:min(len(s.pending.records), len(t.records))] {
		s.index.segment(r.segment).bytes -= uint64(len(r.body) - len(t.records[i].body))
	}
	s.index.segments = s.index.segments[len(t.drop):]
	s.w.cleaned = false
	if s.journal != nil {
		s.journal.Release(t.journaled)
	}
}

// writeBackAll moves everything that is pending, and waits for it.
func (s *bolt) writeBackAll() error {
	for s.w.writeBack != nil || len(s.pending.records) > 0 {
		s.startWriteBack(len(s.pending.records))
		if err := s.finishWriteBack(); err != nil {
			return err
		}
	}
	return nil
}

// dueRecords returns how many records to move because the journal fills up. The newest ones stay, because a snapshot may still make them obsolete. A move is small, because
// commits wait while the disk syncs it.
func (s *bolt) dueRecords() int {
	if s.journal == nil || s.w.writeBack != nil || s.w.failed != nil {
		return 0
	}
	_, region := s.journal.Used() // with more pending records than that, a commit may find no room
	if s.pending.size.journal < region*5/8 {
		return 0
	}
	return s.pending.oldest(s.index, region/8, region*3/8)
}

// journalPages is the room for the content of a full journal in the database. If records need more, they are moved earlier.
func (s *bolt) journalPages() int64 {
	if s.journal == nil {
		return 0
	}
	return s.opts.JournalBytes*5/4/boltfile.PageSize + boltfile.PagesPerTransaction
}
