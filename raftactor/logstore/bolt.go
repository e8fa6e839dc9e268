package logstore

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime/debug"
	"sync"
	"sync/atomic"
	"time"

	"go.etcd.io/bbolt"
	bolterrors "go.etcd.io/bbolt/errors"
	"go.etcd.io/raft/v3/raftpb"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/internal/disk/boltfile"
	"github.com/hupe1980/rivven-cluster/internal/disk/filesystem"
	"github.com/hupe1980/rivven-cluster/raftactor/logstore/internal/journal"
)

// BoltOptions configures OpenBolt. NodeID is required, and DirectoryID too if the directory is new. Sizes that are zero take their defaults.
type BoltOptions struct {
	// NodeID must be the id with which the directory was created.
	NodeID uint64
	// DirectoryID is the id of a new directory. An existing one keeps its id.
	DirectoryID actors.ID
	// NowMs is the start time of the process in Unix milliseconds. The generation is at least that.
	NowMs uint64
	// SegmentBytes is the size at which a new segment begins. The default is 16 MiB.
	SegmentBytes uint64
	// CacheBytes is the size of the newest entries, over all groups, that are kept in memory. Each counts with 1 KiB more than its data. The default is 8 MiB.
	CacheBytes int
	// PreallocateBytes is how much the file grows at a time. The default is 8 MiB.
	PreallocateBytes int64
	// JournalBytes is the size of the journal, if there is none yet. The default is 32 MiB.
	JournalBytes int64
	// BudgetBytes is the size that the entries of all logs are kept below, 0 if there is none. A small
	// budget lowers the defaults above. A database of more than three times that size is made smaller.
	BudgetBytes uint64
	// Synchronous moves records from the journal to the database only before a write completes, and not in the background. Between writes nobody
	// changes the files then. It is for simulations, which copy them.
	Synchronous bool
	// WriteBackLag lets a Synchronous store behave as if it moved records in the background: a move
	// reaches the database so many writes after it began, and ends after as many more.
	WriteBackLag int

	openJournalFile func(path string) (journal.File, error)
	opened          func(*bolt)     // called by tests before the first write
	shrinkInterval  time.Duration   // shortened by a test
	growth          boltfile.Growth // that of Windows in some tests
}

func (o BoltOptions) withDefaults() BoltOptions {
	o = o.fitBudget()
	if o.SegmentBytes == 0 {
		o.SegmentBytes = 16 << 20
	}
	if o.CacheBytes == 0 {
		o.CacheBytes = 8 << 20
	}
	if o.PreallocateBytes == 0 {
		o.PreallocateBytes = 8 << 20
	}
	if o.JournalBytes == 0 {
		o.JournalBytes = 32 << 20
	}
	if o.openJournalFile == nil {
		o.openJournalFile = journal.OpenFile
	}
	return o
}

// DatabaseFile is the name of the database in the data directory.
const DatabaseFile = "raft.db"

// bolt stores logs in a bbolt file with a journal. One goroutine writes. Readers use an index in memory.
type bolt struct {
	dir     string
	opts    BoltOptions
	lock    *os.File
	db      *bbolt.DB
	journal *journal.Journal // nil: there was no space for it

	mu       sync.RWMutex // guards index, pending and identity, which only the writer goroutine changes
	index    *index
	pending  pendingRecords
	identity Identity
	level    atomic.Uint32 // the recorded feature level, or 0

	reading sync.RWMutex  // shared by the readers of the database, for the time of their transactions
	damaged atomic.Uint64 // the newest segment in which a read may have met damage; 0: none

	queue    jobQueue
	done     chan struct{}
	closeErr error // set before done is closed

	w boltWriter // used by the writer goroutine only

	entrySize func(*raftpb.Entry) uint64 // replaced by a test
}

// OpenBolt opens the log store in a data directory, and creates it if there is none. It reads and verifies the whole file. Errors wrap
// ErrLocked, ErrForeign or ErrNewerFormat, or are a *DamageError.
func OpenBolt(dir string, opts BoltOptions) (Store, error) {
	opts = opts.withDefaults()
	if opts.NodeID == 0 {
		return nil, errors.New("open the log store: the node id is 0")
	}
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, fmt.Errorf("open the log store: %w", err)
	}
	lock, err := filesystem.Lock(filepath.Join(dir, "LOCK"))
	if err != nil {
		return nil, fmt.Errorf("open the log store in %s: %w", dir, err)
	}
	s, err := openLocked(dir, opts)
	if err != nil {
		_ = lock.Close()
		return nil, fmt.Errorf("open the log store in %s: %w", dir, err)
	}
	s.lock = lock
	go s.run()
	return s, nil
}

func openLocked(dir string, opts BoltOptions) (*bolt, error) {
	path := filepath.Join(dir, DatabaseFile)
	if _, err := os.Stat(path); errors.Is(err, os.ErrNotExist) {
		if err := createBolt(dir, opts); err != nil {
			return nil, err
		}
	}
	found, err := scanFile(path, opts.CacheBytes)
	if err != nil {
		return nil, err
	}
	if found.identity.NodeID != opts.NodeID {
		return nil, fmt.Errorf("%w: it belongs to node %d (directory %s), this is node %d: use this node's own directory, or an empty one",
			ErrForeign, found.identity.NodeID, found.identity.DirectoryID, opts.NodeID)
	}
	s := &bolt{dir: dir, opts: opts, index: found.index, identity: found.identity, entrySize: entrySize,
		queue: jobQueue{notify: func(Completion) {}, wake: make(chan struct{}, 1)}, done: make(chan struct{})}
	s.level.Store(found.level)
	s.identity.PreviousGeneration = found.identity.Generation
	s.identity.Generation = max(found.identity.Generation+1, opts.NowMs)
	err = s.openJournal(found)
	if err == nil {
		err = s.index.finishReplay()
	}
	if err == nil {
		err = recoverDamage(func() error { return s.openDB(path) })
	}
	if err != nil {
		_ = s.closeFiles()
		return nil, err
	}
	return s, nil
}

func (s *bolt) closeFiles() error {
	err := s.w.space.Close()
	if s.db != nil {
		err = errors.Join(err, s.db.Close())
	}
	if s.journal != nil {
		err = errors.Join(err, s.journal.Close())
	}
	return err
}

func boltOptions(growth boltfile.Growth) *bbolt.Options {
	return &bbolt.Options{
		PageSize: boltfile.PageSize, NoFreelistSync: true, FreelistType: bbolt.FreelistMapType, InitialMmapSize: growth.InitialMap(64 << 20), NoStatistics: true,
		OpenFile: filesystem.OpenFile,
	}
}

func (s *bolt) openDB(path string) (err error) {
	if s.db, err = bbolt.Open(path, 0o600, boltOptions(s.opts.growth)); err != nil {
		return err
	}
	if err := s.w.open(s, path); err != nil {
		return err
	}
	if err := s.planShrinking(); err != nil {
		return err
	}
	if s.journal == nil {
		if err := s.createJournal(); err != nil {
			return err
		}
	}
	return s.beginGeneration()
}

// beginGeneration writes the new identity, and what the database didn't contain yet, in one transaction.
func (s *bolt) beginGeneration() error {
	if s.journal != nil {
		if err := s.journal.Begin(s.identity.DirectoryID, s.identity.Generation, s.identity.PreviousGeneration); err != nil {
			return err
		}
	}
	// The store opens on a full disk too, and then refuses writes that need space.
	if err := s.w.space.Reserve(s.db, s.pending.size.database/boltfile.PageSize+boltfile.PagesPerTransaction, true, s.snapshotRoom); err != nil {
		return err
	}
	t := s.newTransaction(&recordBatch{})
	t.identity = &s.identity
	if err := t.run(s.db, s.w.commit); err != nil {
		return err
	}
	s.mu.Lock()
	s.finishTransaction(t)
	s.pending = pendingRecords{}
	s.mu.Unlock()
	if err := s.w.space.Reserve(s.db, s.journalPages(), false, s.keptFree(false)); err != nil {
		return err
	}
	s.w.room, s.w.full = s.w.space.Room(s.db), s.w.space.Full
	return nil
}

// createBolt creates the file under a temporary name and renames it when it is complete.
func createBolt(dir string, opts BoltOptions) error {
	if opts.DirectoryID.IsZero() {
		return errors.New("a new data directory needs a directory id")
	}
	temp := filepath.Join(dir, DatabaseFile+".tmp")
	if err := os.RemoveAll(temp); err != nil {
		return err
	}
	db, err := bbolt.Open(temp, 0o600, boltOptions(opts.growth))
	if err != nil {
		return err
	}
	db.AllocSize = boltfile.PageSize
	err = db.Update(func(tx *bbolt.Tx) error {
		meta, err := tx.CreateBucket(metaBucket)
		if err != nil {
			return err
		}
		id := Identity{DirectoryID: opts.DirectoryID, NodeID: opts.NodeID}
		return errors.Join(meta.Put(formatKey, sealMeta([]byte{0, 0, 0, completeFormat})), meta.Put(identityKey, encodeIdentity(id)), meta.Put(extentKey, extent{}.encode()))
	})
	var used int64
	err = errors.Join(err, db.View(func(tx *bbolt.Tx) error { used = tx.Size(); return nil }), db.Close())
	if err != nil {
		return err
	}
	// bbolt leaves a sparse area at the end. Preallocation reserves that area itself.
	if err := os.Truncate(temp, used); err != nil {
		return err
	}
	if err := os.Rename(temp, filepath.Join(dir, DatabaseFile)); err != nil {
		return err
	}
	if err := filesystem.SyncDir(dir); err != nil {
		return err
	}
	// The data directory may be new too. Its parent may be unreadable for this process.
	if err := filesystem.SyncDir(filepath.Dir(filepath.Clean(dir))); err != nil && !errors.Is(err, os.ErrPermission) {
		return err
	}
	return nil
}

// recoverDamage calls do and returns a *DamageError if bbolt panics or if its memory map faults.
func recoverDamage(do func() error) (err error) {
	defer debug.SetPanicOnFault(debug.SetPanicOnFault(true))
	defer func() {
		if r := recover(); r != nil {
			err = pageDamage("%v", r)
		}
	}()
	return do()
}

func (s *bolt) Attach(notify func(Completion)) {
	s.queue.mu.Lock()
	defer s.queue.mu.Unlock()
	s.queue.notify = notify
}

func (s *bolt) Identity() Identity {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return s.identity
}

func (s *bolt) Groups() []string {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return sortedKeys(s.index.groups)
}

func (s *bolt) State(group string) GroupState {
	s.mu.RLock()
	defer s.mu.RUnlock()
	if g, ok := s.index.groups[group]; ok {
		return g.state()
	}
	return GroupState{}
}

func (s *bolt) Term(group string, index uint64) (uint64, error) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	if g, ok := s.index.groups[group]; ok {
		return g.term(index)
	}
	return newPosition().term(index)
}

func (s *bolt) Entries(group string, lo, hi, maxBytes uint64) ([]*raftpb.Entry, error) {
	entries, tx, runs, err := s.locate(group, lo, hi, maxBytes)
	if tx == nil {
		return entries, err
	}
	err = recoverDamage(func() error {
		limit := entryLimit{maxBytes: maxBytes, size: s.entrySize}
		err = readRuns(tx, runs, lo, hi, &limit)
		entries = limit.entries
		return err
	})
	_ = tx.Rollback()
	s.reading.RUnlock()
	var damage *DamageError
	if errors.As(err, &damage) {
		s.noteDamage(runs)
		err = &DamageError{Group: group, Index: max(lo, damage.Index), Detail: damage.Detail}
	}
	return entries, err
}

// locatedRun is a run with its record, if that is not in the database yet.
type locatedRun struct {
	run
	pending []byte
}

// locate returns cached entries, or the runs of the entries and a transaction in which to read them. A segment is dropped only after the index
// stopped referring to it, so a transaction that begins under the lock has all segments in the index.
func (s *bolt) locate(group string, lo, hi, maxBytes uint64) ([]*raftpb.Entry, *bbolt.Tx, []locatedRun, error) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	g, ok := s.index.groups[group]
	if !ok {
		return nil, nil, nil, newPosition().checkRange(lo, hi)
	}
	if err := g.checkRange(lo, hi); err != nil || lo == hi {
		return nil, nil, nil, err
	}
	if entries, ok := g.cached.Range(lo, hi); ok {
		return limitEntries(entries, maxBytes), nil, nil, nil
	}
	s.reading.RLock() // the caller unlocks it when the transaction has ended
	tx, err := s.db.Begin(false)
	if err != nil {
		s.reading.RUnlock()
	}
	if errors.Is(err, bolterrors.ErrDatabaseNotOpen) {
		return nil, nil, nil, ErrStopped
	}
	if err != nil {
		return nil, nil, nil, err
	}
	runs := g.runsFrom(lo, hi, maxBytes)
	located := make([]locatedRun, len(runs))
	for i, r := range runs {
		located[i] = locatedRun{r, s.pending.find(r.at)}
	}
	return nil, tx, located, nil
}

func readRuns(tx *bbolt.Tx, runs []locatedRun, lo, hi uint64, limit *entryLimit) error {
	for _, r := range runs {
		from := max(lo, r.first)
		record, err := readRecord(tx, r.at, r.pending)
		if err != nil {
			return &DamageError{Index: from, Detail: err.Error()}
		}
		entries, err := decodeEntries(record, r.run, from, min(hi, r.end()))
		if err != nil {
			return &DamageError{Index: from, Detail: err.Error()}
		}
		if !limit.add(entries) {
			break
		}
	}
	return nil
}

// readRecord returns a verified record, from the database unless it is pending. It is valid until the transaction ends.
func readRecord(tx *bbolt.Tx, at location, pending []byte) ([]byte, error) {
	if pending != nil {
		return pending, nil
	}
	bucket := tx.Bucket(segmentName(at.segment))
	if bucket == nil {
		return nil, fmt.Errorf("segment %d is missing", at.segment)
	}
	key := seqKey(at.seq)
	record := bucket.Get(key)
	if record == nil {
		if own := bucket.Bucket(key); own != nil {
			record = own.Get(recordKey)
		}
	}
	_, err := openRecord(record, at.segment, at.seq)
	return record, err
}
