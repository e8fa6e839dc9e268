package logstore

import (
	"bytes"
	"io/fs"
	"os"
	"path/filepath"
	"reflect"
	"testing"
	"unsafe"

	"go.etcd.io/bbolt"

	"github.com/hupe1980/rivven-cluster/internal/disk/boltfile"
	"github.com/hupe1980/rivven-cluster/raftactor/logstore/internal/journal"
)

// Digest is all that a store knows, as text.
var Digest = digest

// MemoryDir is a temporary directory in memory, if the system has one.
var MemoryDir = memoryDir

// FirstSegment is the oldest segment of a bolt store.
func FirstSegment(s Store) uint64 {
	b := s.(*bolt)
	b.mu.RLock()
	defer b.mu.RUnlock()
	return b.index.segments[0].id
}

// WipeStep waits for one step of a bolt store's wipe.
func WipeStep(s Store, begin bool) (done bool, err error) {
	result := make(chan error, 1)
	s.(*bolt).WipeStep(begin, func(finished bool, err error) {
		done = finished
		result <- err
	})
	err = <-result
	return done, err
}

// FilesWith returns the names of the files below a directory that contain a marker.
func FilesWith(t testing.TB, dir string, marker []byte) (names []string) {
	t.Helper()
	err := filepath.WalkDir(dir, func(path string, e fs.DirEntry, err error) error {
		if err != nil || e.IsDir() || e.Name() == "LOCK" {
			return err
		}
		data, err := os.ReadFile(path)
		if bytes.Contains(data, marker) {
			names = append(names, e.Name())
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return names
}

// WriteRecorder is told of every write to a file and of every sync.
type WriteRecorder interface {
	Write(file string, data []byte, at int64)
	Sync(file string)
}

// RecordBolt returns options of a store that tells of every write to its files from its opening on, and of every sync: those to the journal, those of
// bbolt, and the preallocation. bbolt syncs twice unless its NoSync is set: between a transaction's pages and the meta page that makes them the
// state, and after that one (tx.Commit of bbolt 1.5.0). It has no hook for syncs, and keeps the one for writes to itself. So a sync is recorded where
// bbolt decides about it.
func RecordBolt(o BoltOptions, tape WriteRecorder) BoltOptions {
	o.opened = func(b *bolt) { record(b, tape) }
	o.openJournalFile = func(path string) (journal.File, error) {
		f, err := journal.OpenFile(path)
		return recordedJournal{f, tape}, err
	}
	return o
}

type recordedJournal struct {
	journal.File
	tape WriteRecorder
}

func (f recordedJournal) WriteSync(data []byte, at int64) error {
	f.tape.Write(JournalFile, data, at)
	err := f.File.WriteSync(data, at)
	f.tape.Sync(JournalFile)
	return err
}

func record(b *bolt, tape WriteRecorder) {
	field := reflect.ValueOf(b.db).Elem().FieldByName("ops").FieldByName("writeAt")
	writeAt := (*func([]byte, int64) (int, error))(unsafe.Pointer(field.UnsafeAddr()))
	below, syncsMeta := *writeAt, false
	*writeAt = func(data []byte, at int64) (int, error) {
		if at < 2*boltfile.PageSize {
			if syncsMeta = !b.db.NoSync; syncsMeta {
				tape.Sync(DatabaseFile)
			}
		}
		tape.Write(DatabaseFile, data, at)
		return below(data, at)
	}
	commit := b.w.commit
	b.w.commit = func(tx *bbolt.Tx) error {
		syncsMeta = false
		err := commit(tx)
		if syncsMeta {
			tape.Sync(DatabaseFile)
		}
		return err
	}
	extend, syncSpace := b.w.space.Extend, b.w.space.Sync
	b.w.space.Extend = func(f *os.File, zeros []byte, at int64) error {
		tape.Write(DatabaseFile, zeros, at)
		return extend(f, zeros, at)
	}
	b.w.space.Write = func(f *os.File, data []byte, at int64) (int, error) {
		tape.Write(DatabaseFile, data, at)
		return f.WriteAt(data, at)
	}
	b.w.space.Sync = func(f *os.File) error {
		tape.Sync(DatabaseFile)
		return syncSpace(f)
	}
}
