package sorted

import (
	"container/list"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"sync/atomic"

	"github.com/hupe1980/rivven-cluster/internal/disk/filesystem"
)

// A segmentFile is removed once nothing holds it: no manifest, no layout and no writer.
type segmentFile struct {
	dir    *Directory
	stem   string
	number uint64

	holders  atomic.Int32
	unsynced atomic.Bool
	opened   atomic.Pointer[os.File]
	place    *list.Element // in dir.opened, under dir.mu
}

func (f *segmentFile) name() string { return fmt.Sprintf("%s.%d%s", f.stem, f.number, segmentSuffix) }

func (f *segmentFile) path() string { return filepath.Join(f.dir.path, f.name()) }

func (f *segmentFile) hold() { f.holders.Add(1) }

func (f *segmentFile) release() {
	if f.holders.Add(-1) == 0 {
		f.close()
		f.dir.Discard(f.path())
	}
}

// open opens the file for reading unless it is open. At the limit, it closes the file that has been
// open for longest.
func (f *segmentFile) open() (*os.File, error) {
	if file := f.opened.Load(); file != nil {
		return file, nil
	}
	file, err := filesystem.Open(f.path())
	if err != nil {
		return nil, err
	}
	d := f.dir
	d.mu.Lock()
	defer d.mu.Unlock()
	f.closeLocked() // another reader may have been quicker
	if d.opened.Len() >= d.sizes.openFiles {
		d.opened.Front().Value.(*segmentFile).closeLocked()
	}
	f.opened.Store(file)
	f.place = d.opened.PushBack(f)
	d.openFiles.Set(float64(d.opened.Len()))
	return file, nil
}

// close lets the reads in progress end. The next read opens the file again.
func (f *segmentFile) close() {
	f.dir.mu.Lock()
	defer f.dir.mu.Unlock()
	f.closeLocked()
}

func (f *segmentFile) closeLocked() {
	if file := f.opened.Swap(nil); file != nil {
		_ = file.Close() // it was only read
		f.dir.opened.Remove(f.place)
		f.dir.openFiles.Set(float64(f.dir.opened.Len()))
	}
}

func (f *segmentFile) readAt(p []byte, at int64, mayWait bool) error {
	if !mayWait {
		if file := f.opened.Load(); file == nil || !filesystem.ReadCached(file, p, at) {
			return errCold
		}
		return nil
	}
	for {
		file, err := f.open()
		if err == nil {
			_, err = filesystem.ReadAt(file, p, at)
		}
		if !errors.Is(err, os.ErrClosed) {
			return err
		}
	}
}

func (f *segmentFile) sync() error {
	if !f.unsynced.Load() {
		return nil
	}
	err := f.dir.SyncFile(f.path())
	f.unsynced.Store(err != nil)
	return err
}
