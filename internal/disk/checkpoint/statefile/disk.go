// Package statefile keeps the records of each group in a bbolt file of its own.
//
// bbolt writes the files, and is open only for that. It has no checksums for data, trusts every
// page, and reads through a memory map, where a slow disk stops a processor and a bad sector ends
// the process. So records have checksums here, and are read with package boltfile into a cache of
// verified pages. Before bbolt changes a page, that page is verified, too.
package statefile

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/internal/disk/checkpoint"
	"github.com/hupe1980/rivven-cluster/internal/disk/filesystem"
)

// Stored format: a file is named GROUP.NUMBER.db, with a decimal number. Of several files of a
// group, the one with the highest number counts.
const (
	fileSuffix = ".db"
	tempSuffix = ".tmp"
)

// maxReaders is how many pages a node reads into its cache at the same time. Each read blocks a thread,
// and a process with 10,000 threads is ended.
const maxReaders = 256

// Disk is the [checkpoint.Disk] of a directory, which only one process may use.
type Disk struct {
	dir    string
	cache  *cache
	synced func(path string)

	readers   chan struct{} // has an element for each page that is being read into the cache
	readDelay atomic.Int64  // see DelayReads

	mu      sync.Mutex
	numbers map[string]uint64 // of the groups' files
}

var _ checkpoint.Disk = (*Disk)(nil)

// OpenDisk reads the names in a directory, which is created with its first file. It removes what a
// crash has left, and the files of all groups but the given ones. cacheBytes bounds the pages that
// are kept in memory.
func OpenDisk(dir string, groups []string, cacheBytes uint64, m actors.Metrics) (*Disk, error) {
	d := &Disk{dir: dir, cache: newCache(cacheBytes, m), numbers: map[string]uint64{}, synced: func(string) {}, readers: make(chan struct{}, maxReaders)}
	entries, err := os.ReadDir(dir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("open the state files: %w", err)
	}
	groups = slices.Sorted(slices.Values(groups))
	for _, e := range entries {
		if group, number, ok := parseName(e.Name()); ok {
			if _, known := slices.BinarySearch(groups, group); known {
				d.numbers[group] = max(d.numbers[group], number)
			}
		}
	}
	for _, e := range entries {
		if group, number, ok := parseName(e.Name()); ok && number != d.numbers[group] || strings.HasSuffix(e.Name(), tempSuffix) {
			if err := os.Remove(filepath.Join(dir, e.Name())); err != nil {
				return nil, fmt.Errorf("remove a state file that is no longer needed: %w", err)
			}
		}
	}
	return d, nil
}

func parseName(name string) (group string, number uint64, ok bool) {
	name, ok = strings.CutSuffix(name, fileSuffix)
	dot := strings.LastIndexByte(name, '.')
	number, err := strconv.ParseUint(name[dot+1:], 10, 64)
	return name[:max(dot, 0)], number, ok && dot > 0 && err == nil && number > 0
}

func (d *Disk) path(group string, number uint64) string {
	return filepath.Join(d.dir, fmt.Sprintf("%s.%d%s", group, number, fileSuffix))
}

func (d *Disk) number(group string) uint64 {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.numbers[group]
}

func (d *Disk) setNumber(group string, number uint64) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.numbers[group] = number; number == 0 {
		delete(d.numbers, group)
	}
}

// Open implements [checkpoint.Disk].
func (d *Disk) Open(group string) (checkpoint.File, error) {
	number := d.number(group)
	if number == 0 {
		return nil, nil
	}
	f := &file{disk: d, group: group, number: number, path: d.path(group, number)}
	if err := f.open(); err != nil {
		return nil, errors.Join(fmt.Errorf("%s: %w", f.path, err), f.Close())
	}
	return f, nil
}

// Create implements [checkpoint.Disk].
func (d *Disk) Create(group string) (checkpoint.File, error) {
	empty, err := d.createTemp()
	if err != nil {
		return nil, err
	}
	f := &file{disk: d, group: group, path: empty.Name()}
	if err = empty.Close(); err == nil {
		err = f.create()
	}
	if err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return f, nil
}

// Remove implements [checkpoint.Disk].
func (d *Disk) Remove(group string) error {
	number := d.number(group)
	if number == 0 {
		return nil
	}
	if err := os.Remove(d.path(group, number)); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	d.setNumber(group, 0)
	return d.syncDir(d.dir)
}

// ObserveSyncs lets f see each file and directory that was just synced, so that a simulation knows
// what a power failure leaves. It must be called before the disk is used.
func (d *Disk) ObserveSyncs(f func(path string)) { d.synced = f }

// DelayReads makes each page that the cache lacks take a time to read, as if the system had not cached it
// either. It is for measurements, and may be called at any time.
func (d *Disk) DelayReads(delay time.Duration) { d.readDelay.Store(int64(delay)) }

func (d *Disk) syncDir(dir string) error {
	err := filesystem.SyncDir(dir)
	if err == nil {
		d.synced(dir)
	}
	return err
}

// syncFile opens the file for writing, because Windows syncs no other.
func (d *Disk) syncFile(path string) error {
	f, err := os.OpenFile(path, os.O_RDWR, 0) //nolint:gosec // the disk's own
	if err != nil {
		return err
	}
	if err = errors.Join(f.Sync(), f.Close()); err == nil {
		d.synced(path)
	}
	return err
}

func (d *Disk) createTemp() (*os.File, error) {
	if err := os.MkdirAll(d.dir, 0o700); err != nil {
		return nil, err
	}
	return os.CreateTemp(d.dir, "*"+tempSuffix)
}

// Temp implements [checkpoint.Disk].
func (d *Disk) Temp() (checkpoint.Temp, error) {
	f, err := d.createTemp()
	if err != nil {
		return nil, err
	}
	return temp{f}, nil
}

type temp struct{ *os.File }

func (t temp) Close() error { return errors.Join(t.File.Close(), os.Remove(t.Name())) }

// Free implements [checkpoint.Disk].
func (d *Disk) Free() (uint64, bool) {
	free, known := filesystem.FreeAt(filepath.Dir(d.dir))
	return uint64(max(free, 0)), known
}
