package statefile

import (
	"cmp"
	"fmt"
	"io/fs"
	"slices"

	"github.com/hupe1980/rivven-cluster/internal/disk/checkpoint"
	"github.com/hupe1980/rivven-cluster/internal/disk/checkpoint/statefile/sorted"
	"github.com/hupe1980/rivven-cluster/internal/disk/filesystem"
	"github.com/hupe1980/rivven-cluster/internal/disk/room"
	"github.com/hupe1980/rivven-cluster/internal/disk/stored"
)

// HasPaged reports whether a directory has a file that has yet to be converted.
func HasPaged(dir string) bool {
	entries, _ := filesystem.ReadDir(dir) // OpenDisk reports that error
	return slices.ContainsFunc(entries, func(e fs.DirEntry) bool {
		_, isPaged := sorted.ParseName(e.Name(), fileSuffix)
		return isPaged
	})
}

// convert replaces the paged file of a group, if it has one, with a sorted file.
//
// The sorted file becomes durable first, and the paged one is removed only then. So a crash leaves the paged file,
// whose conversion starts over, or both, of which the sorted one counts. The group uses neither before the end.
func (d *Disk) convert(group string) error {
	path := d.pagedPath(group)
	if path == "" {
		return nil
	}
	d.converting.Lock()
	defer d.converting.Unlock()
	if !d.sorted.Has(group) {
		if err := d.copyPaged(group, path); err != nil {
			return fmt.Errorf("convert %s: %w", path, err)
		}
	}
	if err := d.sorted.SyncNames(); err != nil { // an earlier attempt may have ended in doubt
		return err
	}
	return d.removePaged(group)
}

func (d *Disk) copyPaged(group, path string) error {
	data, err := filesystem.Open(path)
	if err != nil {
		return err
	}
	defer func() { _ = data.Close() }() // it was only read
	info, err := data.Stat()
	if err != nil {
		return err
	}
	paged, err := openPaged(data, info.Size())
	if err != nil {
		return err
	}
	// A copy that filled the disk would also stop the logs of all other groups.
	needed := room.ForCopy(paged.recordBytes())
	if free, known := d.free(); known && free < needed {
		return fmt.Errorf("%w because %s: the copy needs %d MiB more", checkpoint.ErrPostponed, filesystem.NoSpace, (needed-free)>>20+1)
	}

	next := d.sorted.Create(group)
	defer func() { _ = next.Close() }() // it removes the segments unless they are published, and never fails
	var readErr error
	records := stored.Changes{
		Sorted: func(yield func(stored.Change) bool) { readErr = paged.scan(yield) },
		Growth: int64(paged.recordBytes()),
	}
	writeErr := next.Write(records, paged.head)
	if err := cmp.Or(writeErr, readErr); err != nil {
		return err
	}
	return next.Publish()
}
