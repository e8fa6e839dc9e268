// Package statefile is the directory with the state files of a node. Package sorted has their present
// format. The releases 0.3 and 0.4 wrote paged files, which are converted when they are opened.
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
	cache  *sorted.Cache
	free   func() (uint64, bool)

	converting sync.Mutex // held for a conversion, so that the disk needs room for only one copy

	mu    sync.Mutex
	paged map[string]string // the paths of the groups' paged files
}

var _ checkpoint.Disk = (*Disk)(nil)

// OpenDisk reads the names in a directory, which is created with its first file. It removes what a
// crash has left, and the files of all groups but the given ones. cacheBytes bounds what is kept of
// them in memory.
func OpenDisk(dir string, groups []string, cacheBytes uint64, m actors.Metrics) (*Disk, error) {
	d := &Disk{dir: dir, cache: sorted.NewCache(cacheBytes, m), paged: map[string]string{}}
	d.free = d.Free
	groups = slices.Sorted(slices.Values(groups))
	isKnown := func(group string) bool {
		_, known := slices.BinarySearch(groups, group)
		return known
	}
	entries, err := filesystem.ReadDir(dir)
	if err == nil || errors.Is(err, fs.ErrNotExist) {
		d.sorted, err = sorted.OpenDirectory(dir, isKnown, d.cache, m)
	}
	if err != nil {
		return nil, fmt.Errorf("open the state files: %w", err)
	}
	numbers := map[string]uint64{}
	for _, e := range entries {
		n, isPaged := sorted.ParseName(e.Name(), fileSuffix)
		if isPaged && isKnown(n.Group) && !d.sorted.Has(n.Group) && n.Number > numbers[n.Group] {
			numbers[n.Group] = n.Number
			d.paged[n.Group] = filepath.Join(dir, e.Name())
			d.sorted.KeepStem(n.Group, n.Stem)
		}
	}
	for _, e := range entries {
		if n, isPaged := sorted.ParseName(e.Name(), fileSuffix); isPaged && n.Number != numbers[n.Group] {
			if err := filesystem.Remove(filepath.Join(dir, e.Name())); err != nil {
				return nil, fmt.Errorf("remove a state file that is no longer needed: %w", err)
			}
		}
	}
	return d, nil
}

// pagedPath returns "" if the group has no paged file.
func (d *Disk) pagedPath(group string) string {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.paged[group]
}

// Open implements [checkpoint.Disk]. It takes as long as a copy of the state if that is in a paged file.
func (d *Disk) Open(group string) (checkpoint.File, error) {
	if err := d.convert(group); err != nil || !d.sorted.Has(group) {
		return nil, err
	}
	f, err := d.sorted.Open(group)
	if err != nil {
		return nil, err
	}
	return f, nil
}

// Create implements [checkpoint.Disk].
func (d *Disk) Create(group string) (checkpoint.File, error) { return d.sorted.Create(group), nil }

// Remove implements [checkpoint.Disk].
func (d *Disk) Remove(group string) error {
	if err := d.removePaged(group); err != nil {
		return err
	}
	return d.sorted.Remove(group)
}

func (d *Disk) removePaged(group string) error {
	path := d.pagedPath(group)
	if path == "" {
		return nil
	}
	if err := d.sorted.RemoveDurably(path); err != nil {
		return err
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	delete(d.paged, group)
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
		if isPaged && d.sorted.Has(n.Group) || d.sorted.IsUnlisted(e.Name()) {
			names = append(names, e.Name())
		}
	}
	return names, d.sorted.SyncNames()
}

// ObserveSyncs lets f see each file and directory that was just synced, so that a simulation knows
// what a power failure leaves. It must be called before the disk is used.
func (d *Disk) ObserveSyncs(f func(path string)) { d.sorted.ObserveSyncs(f) }

// SetFree lets a test say how much room a conversion finds. It must be called before the disk is used.
func (d *Disk) SetFree(free func() (uint64, bool)) { d.free = free }

// Shrink is for tests, see [sorted.Directory.Shrink].
func (d *Disk) Shrink() { d.sorted.Shrink() }

// DelayReads makes each block that the cache lacks take a time to read, as if the system had not cached it
// either. It is for measurements, and may be called at any time.
func (d *Disk) DelayReads(delay time.Duration) { d.cache.DelayReads(delay) }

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
