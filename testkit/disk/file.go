package disk

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/internal/disk/checkpoint"
	"github.com/hupe1980/rivven-cluster/internal/messages/wiping"
	"github.com/hupe1980/rivven-cluster/raftactor/logstore"
	"github.com/hupe1980/rivven-cluster/raftactor/snapshots"
)

// fileStore is the product's log store on a real file. It writes in a goroutine of its own; every call waits for that, so the world stays
// on one goroutine. The files contain what is durable, and a crash continues with a copy of them: a process that is killed closes nothing.
type fileStore struct {
	logstore.Store
	dir    string
	opts   logstore.BoltOptions
	done   chan logstore.Completion
	notify func(logstore.Completion)
	states []checkpoint.File // that the present life has opened
	synced syncedFiles       // of the state files
}

// openFile makes a store with small segments and a small cache, so that rolling, cleaning and reading from the file happen all the time.
// The random id of the directory decides how many writes overlap a move out of the journal.
func openFile(nodeID uint64, directory actors.ID) (*fileStore, error) {
	f := &fileStore{done: make(chan logstore.Completion, 1), opts: logstore.BoltOptions{
		NodeID: nodeID, DirectoryID: directory, NowMs: 1, SegmentBytes: 16 << 10, CacheBytes: 24 << 10, PreallocateBytes: 16 << 10,
		JournalBytes: 32 << 10, Synchronous: true, WriteBackLag: int(directory[0] % 8),
	}}
	return f, f.open("", false)
}

// open opens a copy of the files in a directory, and new files if from is empty. After a power
// failure the state files have only what was synced.
func (f *fileStore) open(from string, powerFailed bool) error {
	dir, err := os.MkdirTemp("/dev/shm", "testkit") // in memory: the store syncs each transaction
	if err != nil {
		dir, err = os.MkdirTemp("", "testkit")
	}
	if err != nil {
		return err
	}
	f.dir = dir
	if from != "" {
		states := filepath.Join(dir, stateDirectory)
		if powerFailed {
			err = f.synced.writeTo(states)
		} else {
			err = copyStateFiles(from, dir)
		}
		if err := errors.Join(err, f.synced.noteAll(states)); err != nil {
			return err
		}
		for _, name := range []string{logstore.DatabaseFile, logstore.JournalFile} {
			b, err := os.ReadFile(filepath.Join(from, name)) //nolint:gosec // the store's own
			if err == nil {
				err = os.WriteFile(filepath.Join(dir, name), b, 0o600)
			}
			if err != nil {
				return err
			}
		}
	}
	if f.Store, err = logstore.OpenBolt(dir, f.opts); err != nil {
		return fmt.Errorf("the log store does not open: %w", err)
	}
	f.Store.Attach(func(d logstore.Completion) { f.done <- d })
	return nil
}

func (f *fileStore) LogBytes(group string) uint64 { return f.Store.(logstore.Sized).LogBytes(group) }

func (f *fileStore) Size() logstore.Size { return f.Store.(logstore.Sized).Size() }

func (f *fileStore) Attach(notify func(logstore.Completion)) { f.notify = notify }

func (f *fileStore) Submit(writes []logstore.GroupWrite, seq uint64) {
	f.Store.Submit(writes, seq)
	f.notify(<-f.done)
}

// wipe does all steps at once, because their number depends on which pages bbolt has taken.
func (f *fileStore) wipe() (err error) {
	for begin, done := true, false; !done && err == nil; begin = false {
		f.Store.(wiping.Log).WipeStep(begin, func(finished bool, err error) {
			done = finished
			f.done <- logstore.Completion{Err: err}
		})
		err = (<-f.done).Err
	}
	return err
}

// crash continues with what the files contain.
func (f *fileStore) crash(powerFails bool) error {
	before, dir := f.Store, f.dir
	err := f.open(dir, powerFails)
	f.closeStates()
	return errors.Join(err, before.Close(), os.RemoveAll(dir))
}

func (f *fileStore) close() error {
	f.closeStates()
	return errors.Join(f.Store.Close(), os.RemoveAll(f.dir))
}

// Install replaces what the disk holds with the real data directory that an offline tool, such as a
// restore, writes to dir. The node must be down.
func (d *Disk) Install(write func(dir string) error) error {
	dir, err := os.MkdirTemp("", "testkit")
	if err != nil {
		return err
	}
	defer func() { _ = os.RemoveAll(dir) }()
	if err := write(dir); err != nil {
		return err
	}
	written := &Disk{host: d.host}
	if written.files, err = snapshots.OpenDirectory(filepath.Join(dir, "snapshots")); err != nil {
		return err
	}
	if written.durable, err = logstore.OpenBolt(dir, logstore.BoltOptions{NodeID: d.nodeID, NowMs: 1}); err != nil {
		return err
	}
	c := written.Copy()
	c.opened = c.identity.Generation
	c.identity.Generation, c.identity.PreviousGeneration = 0, 0 // Open sets them
	d.replace(c)
	return written.durable.Close()
}
