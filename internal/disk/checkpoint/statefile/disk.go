// Package statefile is the directory with the state files of a node. Package sorted has their present
// format. The paged format of this package is still written while a cluster may go back to a release
// that reads no other, and is converted after that.
//
// bbolt writes paged files, and is open only for that. It has no checksums for data, trusts every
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
	"sync"
	"time"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/internal/disk/checkpoint"
	"github.com/hupe1980/rivven-cluster/internal/disk/checkpoint/statefile/sorted"
	"github.com/hupe1980/rivven-cluster/internal/disk/filesystem"
)

// Stored format: a paged file is named STEM.NUMBER.db, with the group's stem and a decimal number. Of
// several files of a group, a sorted one counts, or else the one with the highest number.
const fileSuffix = ".db"

// Disk is the [checkpoint.Disk] of a directory, which only one process may use.
type Disk struct {
	dir    string
	sorted *sorted.Directory
	cache  *cache
	synced func(path string)

	mu      sync.Mutex
	numbers map[string]uint64 // of the groups' paged files
}

var _ checkpoint.Disk = (*Disk)(nil)

// OpenDisk reads the names in a directory, which is created with its first file. It removes what a
// crash has left, and the files of all groups but the given ones. cacheBytes bounds what is kept of
// them in memory.
func OpenDisk(dir string, groups []string, cacheBytes uint64, m actors.Metrics) (*Disk, error) {
	d := &Disk{dir: dir, cache: newCache(cacheBytes, m), numbers: map[string]uint64{}, synced: func(string) {}}
	groups = slices.Sorted(slices.Values(groups))
	isKnown := func(group string) bool {
		_, known := slices.BinarySearch(groups, group)
		return known
	}
	entries, err := filesystem.ReadDir(dir)
	if err == nil || errors.Is(err, fs.ErrNotExist) {
		d.sorted, err = sorted.OpenDirectory(dir, isKnown, d.cache.blocks, m)
	}
	if err != nil {
		return nil, fmt.Errorf("open the state files: %w", err)
	}
	for _, e := range entries {
		if n, ok := sorted.ParseName(e.Name(), fileSuffix); ok && isKnown(n.Group) && !d.sorted.Has(n.Group) && n.Number > d.numbers[n.Group] {
			d.numbers[n.Group] = n.Number
			d.sorted.KeepStem(n.Group, n.Stem)
		}
	}
	for _, e := range entries {
		if n, ok := sorted.ParseName(e.Name(), fileSuffix); ok && n.Number != d.numbers[n.Group] {
			if err := filesystem.Remove(filepath.Join(dir, e.Name())); err != nil {
				return nil, fmt.Errorf("remove a state file that is no longer needed: %w", err)
			}
		}
	}
	return d, nil
}

func (d *Disk) path(group string, number uint64) string {
	return filepath.Join(d.dir, fmt.Sprintf("%s.%d%s", d.sorted.Stem(group), number, fileSuffix))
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
	if d.sorted.Has(group) {
		f, err := d.sorted.Open(group)
		if err != nil {
			return nil, err
		}
		return f, nil
	}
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
func (d *Disk) Create(group string, format checkpoint.Format) (checkpoint.File, error) {
	if format == checkpoint.Sorted {
		return d.sorted.Create(group, func() { d.setNumber(group, 0) }), nil
	}
	empty, err := d.sorted.CreateTemp()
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
	if err := d.removePaged(group); err != nil {
		return err
	}
	return d.sorted.Remove(group)
}

func (d *Disk) removePaged(group string) error {
	number := d.number(group)
	if number == 0 {
		return nil
	}
	if err := d.sorted.RemoveDurably(d.path(group, number)); err != nil {
		return err
	}
	d.setNumber(group, 0)
	return nil
}

// Unlisted implements [checkpoint.Disk].
func (d *Disk) Unlisted() (names []string, err error) {
	d.sorted.Sweep()
	entries, err := filesystem.ReadDir(d.dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	for _, e := range entries {
		n, isPaged := sorted.ParseName(e.Name(), fileSuffix)
		if isPaged && n.Number != d.number(n.Group) || d.sorted.IsUnlisted(e.Name()) {
			names = append(names, e.Name())
		}
	}
	return names, d.sorted.SyncNames()
}

// ObserveSyncs lets f see each file and directory that was just synced, so that a simulation knows
// what a power failure leaves. It must be called before the disk is used.
func (d *Disk) ObserveSyncs(f func(path string)) {
	d.synced = f
	d.sorted.ObserveSyncs(f)
}

// Shrink is for tests, see [sorted.Directory.Shrink].
func (d *Disk) Shrink() { d.sorted.Shrink() }

// DelayReads makes each block that the cache lacks take a time to read, as if the system had not cached it
// either. It is for measurements, and may be called at any time.
func (d *Disk) DelayReads(delay time.Duration) { d.cache.blocks.DelayReads(delay) }

// Temp implements [checkpoint.Disk].
func (d *Disk) Temp() (checkpoint.Temp, error) {
	f, err := d.sorted.CreateTemp()
	if err != nil {
		return nil, err
	}
	return temp{f, d.sorted}, nil
}

type temp struct {
	*os.File
	dir *sorted.Directory
}

func (t temp) Write(p []byte) (int, error) { return filesystem.Writer(t.File).Write(p) }

func (t temp) Close() error {
	defer t.dir.Discard(t.Name())
	return t.File.Close()
}

// Free implements [checkpoint.Disk].
func (d *Disk) Free() (uint64, bool) {
	free, known := filesystem.FreeAt(filepath.Dir(d.dir))
	return uint64(max(free, 0)), known
}
