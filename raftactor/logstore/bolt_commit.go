package logstore

import (
	"cmp"
	"errors"
	"fmt"
	"runtime/debug"
	"sync"
	"sync/atomic"
	"time"

	"go.etcd.io/bbolt"

	"github.com/hupe1980/rivven-cluster/internal/disk/boltfile"
)

// maxRecord is the size at which a new record begins. A larger entry has a record of its own.
const maxRecord = 256 << 10

// fullDiskDivisor is the factor by which segments are smaller while the disk is full.
const fullDiskDivisor = 16

// boltJob is a Submit, a SetIdentity, a RecordLevel or a WipeStep.
type boltJob struct {
	batch      []GroupWrite
	seq        uint64
	notify     func(Completion)
	identity   *Identity
	features   *features
	generation uint64 // to begin, if not 0
	reply      chan error
	direct     bool // write to the database
	noCleaning bool // copy nothing from old segments
	wipe       *wipeJob
}

// boltWriter is the state of the writer goroutine.
type boltWriter struct {
	space           boltfile.Preallocation // used by the transaction in progress
	segment         uint64                 // to which records are appended; 0: the next write begins a new one
	failed          error
	plan            batchPlan   // of the last write
	batch           recordBatch // of the commit in progress
	cleaned         bool        // nothing can be cleaned until the next transaction
	cleaningBlocked bool        // the oldest segment is damaged, so no segment can be freed

	writeBack *writeBack   // in progress; nil: none
	room      int64        // bytes that the database has for records of the journal
	full      bool         // see boltfile.Preallocation
	shrinks   atomic.Int32 // attempts that are left to make the file smaller; others read it
	shrinking shrinking
	wipe      *boltWipe // the last one; nil: none

	// commit ends a transaction; a test makes it fail.
	commit func(*bbolt.Tx) error
}

func (w *boltWriter) open(s *bolt, path string) error {
	w.commit, w.space.Growth = (*bbolt.Tx).Commit, s.opts.growth
	if err := w.space.Open(path, s.opts.PreallocateBytes); err != nil {
		return err
	}
	if s.opts.opened != nil {
		s.opts.opened(s)
	}
	return nil
}

// jobQueue passes jobs to the writer goroutine. It has no limit: its callers wait for completions.
type jobQueue struct {
	mu     sync.Mutex
	notify func(Completion)
	jobs   []boltJob
	closed bool
	wake   chan struct{} // closed with the queue
}

// add reports whether the queue took the job, which it does until it is closed. The caller holds the lock.
func (q *jobQueue) add(job boltJob) bool {
	if q.closed {
		return false
	}
	q.jobs = append(q.jobs, job)
	select {
	case q.wake <- struct{}{}:
	default:
	}
	return true
}

func (q *jobQueue) take() []boltJob {
	q.mu.Lock()
	defer q.mu.Unlock()
	jobs := q.jobs
	q.jobs = nil
	return jobs
}

func (q *jobQueue) isClosed() bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.closed
}

// close reports whether the queue was open.
func (q *jobQueue) close() bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.closed {
		return false
	}
	q.closed = true
	close(q.wake)
	return true
}

func (s *bolt) Submit(batch []GroupWrite, seq uint64) {
	s.queue.mu.Lock()
	job := boltJob{batch: batch, seq: seq, notify: s.queue.notify}
	added := s.queue.add(job)
	s.queue.mu.Unlock()
	if !added {
		job.notify(Completion{Seq: seq, Err: ErrStopped})
	}
}

func (s *bolt) SetIdentity(id Identity, groups []GroupWrite) error {
	return s.await(boltJob{batch: groups, identity: &id})
}

// await hands a job to the writer, and returns its result.
func (s *bolt) await(job boltJob) error {
	job.reply = make(chan error, 1)
	s.queue.mu.Lock()
	added := s.queue.add(job)
	s.queue.mu.Unlock()
	if !added {
		return ErrStopped
	}
	return <-job.reply
}

// Close completes what was submitted, and then closes the file and releases the lock.
func (s *bolt) Close() error {
	first := s.queue.close()
	<-s.done
	if !first {
		return nil
	}
	return errors.Join(s.closeErr, s.closeFiles(), s.lock.Close())
}

func (s *bolt) run() {
	defer close(s.done)
	defer debug.SetPanicOnFault(debug.SetPanicOnFault(true))
	delay := time.NewTimer(writeBackDelay)
	defer delay.Stop()
	waiting := true // for delay
	sizeCheck := time.NewTicker(cmp.Or(s.opts.shrinkInterval, shrinkInterval))
	defer sizeCheck.Stop()
	for open := true; open; {
		var moved chan struct{}
		if s.w.writeBack != nil && !s.opts.Synchronous {
			moved = s.w.writeBack.done
		}
		select {
		case _, open = <-s.queue.wake:
		case <-moved:
			waiting = false
			s.w.fail(s.finishWriteBack())
		case <-sizeCheck.C:
			if s.w.failed == nil && !s.opts.Synchronous && !s.Oversized() {
				s.w.fail(recoverDamage(s.shrinkIfWasteful))
			}
		case <-delay.C:
			if waiting = false; s.w.failed == nil && !s.opts.Synchronous {
				s.startWriteBack(len(s.pending.records))
			}
		}
		jobs := s.queue.take()
		for i := range jobs {
			s.process(&jobs[i])
		}
		if !waiting && len(s.pending.records) > 0 {
			waiting = true
			delay.Reset(writeBackDelay)
		}
	}
	s.closeErr = s.completeDatabase()
}

// completeDatabase makes the database usable without the journal, unless the store failed.
func (s *bolt) completeDatabase() error {
	err := s.finishWriteBack()
	if err != nil || s.w.failed != nil || s.journal == nil {
		return err
	}
	t := s.newTransaction(&recordBatch{})
	t.complete = true
	return recoverDamage(func() error {
		s.db.MaxSize = 0 // the space was reserved
		return t.run(s.db, s.w.commit)
	})
}

func (w *boltWriter) fail(err error) {
	if err != nil && w.failed == nil {
		w.failed = err
	}
}

func (s *bolt) process(job *boltJob) {
	if job.wipe != nil {
		s.processWipe(job.wipe)
		return
	}
	refused, err := s.write(job)
	if err != nil && !errors.Is(err, ErrNoSpace) && !errors.Is(err, errIdentity) {
		s.w.failed = ErrStopped
	}
	if err == nil {
		s.w.fail(s.dropDamaged(job.batch))
	}
	if s.Oversized() && s.w.failed == nil {
		s.w.fail(recoverDamage(s.shrinkIfDue))
	}
	if due := s.dueRecords(); due > 0 {
		s.startWriteBack(due)
	}
	if s.opts.Synchronous {
		s.w.fail(s.stepWriteBack())
	}
	if job.reply != nil {
		job.reply <- err
		return
	}
	job.notify(Completion{Seq: job.seq, Err: err, Refused: refused})
}

// errIdentity marks errors that make only a SetIdentity fail.
var errIdentity = errors.New("identity refused")

func (s *bolt) write(job *boltJob) ([]Refused, error) {
	if s.w.failed != nil {
		return nil, s.w.failed
	}
	if job.generation != 0 {
		return nil, s.raiseGeneration(job.generation)
	}
	if job.features != nil {
		return nil, s.recordFeatures(job)
	}
	if job.identity != nil {
		if err := s.identity.admits(*job.identity); err != nil {
			return nil, fmt.Errorf("%w: %w", errIdentity, err)
		}
	}
	plan := planBatch(s.w.plan, job.batch, func(group string) *position {
		if g, ok := s.index.groups[group]; ok {
			return g.position
		}
		return newPosition()
	})
	s.w.plan = plan
	if job.identity != nil && len(plan.refused) > 0 {
		return nil, fmt.Errorf("%w: %w", errIdentity, plan.refused[0].Err)
	}
	if len(plan.ops) == 0 && job.identity == nil {
		return plan.refused, nil
	}
	err := recoverDamage(func() error { return s.commit(job, plan) })
	if errors.Is(err, ErrNoSpace) {
		err = recoverDamage(func() error { return s.commitInFreedSpace(job, plan) })
	}
	return plan.refused, err
}

// commitInFreedSpace drops unused segments and commits again. The commit copies no entries: there
// may be no space for that until it has made a log shorter.
func (s *bolt) commitInFreedSpace(job *boltJob, plan batchPlan) error {
	if err := s.freeSegments(); err != nil {
		return err
	}
	job.noCleaning = true
	return s.commit(job, plan)
}

// freeSegments cleans and drops old segments, as far as there is space for their live entries.
func (s *bolt) freeSegments() error {
	for range 2 * manySegments {
		s.w.cleaned = false
		drop, step := len(s.index.unusedSegments()), s.planCleaning(batchPlan{})
		if drop+len(step.relocate)+len(step.checkpoints) == 0 {
			break
		}
		if err := s.commit(&boltJob{direct: true, noCleaning: drop > 0}, batchPlan{}); errors.Is(err, ErrNoSpace) {
			break
		} else if err != nil {
			return err
		}
	}
	return nil
}

// commit makes ops durable, together with what cleaning a segment adds to them. Copied entries come before the ops, which may replace them.
// Checkpoints come after the ops, because they contain the state after them.
func (s *bolt) commit(job *boltJob, plan batchPlan) error {
	batch := &s.w.batch
	defer batch.reset()
	if step := s.planCleaning(plan); !job.noCleaning && len(step.relocate)+len(step.checkpoints) > 0 {
		if err := s.relocateRuns(batch, step); err != nil {
			return err
		}
		batch.addAll(plan.ops)
		batch.addAll(step.checkpoints)
	} else {
		batch.addAll(plan.ops)
	}
	return s.commitBatch(job, plan, batch, onlyShrinks(plan.ops) && (!s.Oversized() || onlyShrinks(batch.ops)))
}

// commitBatch makes records durable. If shrinks is set, they may take the space that is reserved for making logs shorter.
func (s *bolt) commitBatch(job *boltJob, plan batchPlan, batch *recordBatch, shrinks bool) error {
	batch.seal(s.segmentForWrite(), s.index.lastSeq+1)
	journaled := false
	if job.identity == nil && !job.direct {
		var err error
		if journaled, err = s.appendToJournal(batch, shrinks); err != nil {
			return err
		}
	}
	var t *transaction
	if !journaled {
		var err error
		if t, err = s.commitToDatabase(job, batch, shrinks); err != nil {
			return err
		}
	}
	s.updateIndex(job, plan, batch, t)
	return nil
}

// commitToDatabase writes a batch to the database, after everything that is pending.
func (s *bolt) commitToDatabase(job *boltJob, batch *recordBatch, shrinks bool) (*transaction, error) {
	if err := s.writeBackAll(); err != nil {
		return nil, err
	}
	if err := s.w.space.Reserve(s.db, batch.databaseBytes()/boltfile.PageSize+boltfile.PagesPerTransaction, shrinks, s.keptFree(shrinks)); err != nil {
		return nil, err
	}
	s.w.full = s.w.space.Full
	t := s.newTransaction(batch)
	t.identity = job.identity
	t.features = job.features
	if err := t.run(s.db, s.w.commit); err != nil {
		return nil, err
	}
	s.w.room = s.w.space.Room(s.db)
	return t, nil
}

// segmentForWrite returns the segment of the next records.
func (s *bolt) segmentForWrite() uint64 {
	limit := s.opts.SegmentBytes
	if s.w.full {
		limit /= fullDiskDivisor // a segment can be dropped only as a whole
	}
	if active := s.index.segment(s.w.segment); active == nil || active.bytes >= limit || active.id <= s.damaged.Load() {
		return s.index.lastSegment() + 1
	}
	return s.w.segment
}

// updateIndex makes a durable batch visible to readers. t is nil if it is in the journal only.
func (s *bolt) updateIndex(job *boltJob, plan batchPlan, batch *recordBatch, t *transaction) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if job.identity != nil {
		s.identity = *job.identity
	}
	if t != nil {
		s.finishTransaction(t)
	}
	x := s.index
	if len(batch.records) > 0 && s.index.lastSegment() != batch.segment {
		x.segments = append(x.segments, &segment{id: batch.segment})
	}
	for i, r := range batch.records {
		s.w.segment = batch.segment
		x.lastSeq++
		x.segment(batch.segment).bytes += uint64(len(r.body))
		if t == nil {
			s.pending.add(batch.first+uint64(i), storedRecord{segment: batch.segment, body: r.body, frame: s.journal.Last()})
		}
	}
	for i := range batch.ops {
		x.apply(&batch.ops[i])
		if t == nil {
			s.pending.apply(&batch.ops[i])
		}
	}
	for group, p := range plan.after {
		if g, ok := x.groups[group]; ok {
			g.position = p
		}
	}
}
