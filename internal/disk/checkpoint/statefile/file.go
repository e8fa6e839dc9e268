package statefile

import (
	"errors"
	"fmt"
	"os"
	"runtime"

	"go.etcd.io/bbolt"

	"github.com/hupe1980/rivven-cluster/internal/disk/boltfile"
	"github.com/hupe1980/rivven-cluster/internal/disk/checkpoint"
	"github.com/hupe1980/rivven-cluster/internal/disk/filesystem"
	"github.com/hupe1980/rivven-cluster/internal/disk/stored"
)

// file is a [checkpoint.File].
type file struct {
	disk   *Disk
	group  string
	number uint64 // 0 until it is published
	path   string
	data   *os.File // for reading

	tree   *tree
	head   []byte
	totals totals
	synced int64 // the size of an unpublished file at its last sync

	db   *bbolt.DB // nil unless it is written
	pins []*pin

	scrubbedTo string // the first key that the scrub has not reached
	scrubbed   totals // of the records before it
}

func (f *file) open() error {
	if err := f.openData(); err != nil {
		return err
	}
	return f.readCommit()
}

// openData opens the file for reading, without the system's readahead. Pages that follow each other
// in the file rarely do so in the tree. And Linux caches what it reads ahead in large units, each of
// which is dirty as a whole once a checkpoint writes one page of it.
func (f *file) openData() (err error) {
	if f.data, err = filesystem.Open(f.path); err == nil {
		filesystem.NoReadahead(f.data)
	}
	return err
}

func (f *file) readCommit() error {
	info, err := f.data.Stat()
	if err != nil {
		return err
	}
	commit, err := boltfile.LastCommit(f.data, info.Size())
	if err != nil {
		return err
	}
	_, leaf, err := bucketRoot(f.data, commit, headBucket)
	if err != nil {
		return err
	}
	if f.totals, f.head, err = decodeHead(leaf); err != nil {
		return err
	}
	if f.tree != nil {
		f.disk.cache.committed(f, f.tree.commit, commit)
	}
	t, err := newTree(f, commit)
	if err == nil {
		f.tree = t
	}
	return err
}

func (f *file) Tree() stored.Tree { return f.tree }

func (f *file) Head() []byte { return f.head }

func (f *file) Size() checkpoint.Size {
	overhead := uint64(elementBytes + checksumBytes - stored.SizeOf(0, 0))
	c := f.tree.commit
	return checkpoint.Size{File: uint64(c.Bytes()), Unused: uint64(c.Bytes() - c.UsedBytes()), Records: f.totals.bytes - f.totals.count*overhead, Layers: 1}
}

func (*file) Format() checkpoint.Format { return checkpoint.Paged }

// DropPrevious and Merge have nothing to do, because bbolt reuses its pages.
func (*file) DropPrevious() {}

func (*file) Merge(checkpoint.Conditions) (bool, error) { return false, nil }

// Wipe never ends, because free pages keep old records. The wipe continues in the file's sorted copy.
func (*file) Wipe(bool) (waits string) {
	return "the state file has an older format, and waits for its conversion"
}

func (f *file) prefetch(first, pages uint64) {
	filesystem.Prefetch(f.data, int64(first)*boltfile.PageSize, int64(pages)*boltfile.PageSize)
}

// Publish keeps the file that it replaces, which may still be read. Close removes that one.
func (f *file) Publish() error {
	d := f.disk
	if err := d.sorted.SyncFile(f.path); err != nil {
		return err
	}
	if err := d.sorted.SyncParents(); err != nil {
		return err
	}
	if runtime.GOOS == "windows" { // it renames no open file
		_ = f.data.Close() // it was only read
		f.data = nil
	}
	number := d.number(f.group) + 1
	path := d.path(f.group, number)
	err := d.sorted.RenameDurably(f.path, path)
	if err != nil && !errors.Is(err, filesystem.ErrInDoubt) {
		return err
	}
	f.path, f.number = path, number
	d.setNumber(f.group, number)
	if f.data == nil {
		if err := f.openData(); err != nil {
			return fmt.Errorf("%w: %w", filesystem.ErrInDoubt, err)
		}
	}
	return err
}

func (f *file) Scrub(bytes int) (done bool, err error) {
	done = true
	err = f.tree.scan(f.scrubbedTo, func(k, v []byte) bool {
		if bytes <= 0 {
			f.scrubbedTo, done = string(k), false
			return false
		}
		f.scrubbed = f.scrubbed.plus(ofRecord(k, v))
		bytes -= elementBytes + len(k) + len(v)
		return true
	})
	if err != nil || !done {
		return false, err
	}
	found := f.scrubbed
	f.scrubbedTo, f.scrubbed = "", totals{}
	if found != f.totals {
		return false, fmt.Errorf("the records add up to %+v, but %+v were written", found, f.totals)
	}
	return true, f.checkTop()
}

// checkTop reads again what only a start reads, and what is kept in memory since.
func (f *file) checkTop() error {
	again := &file{disk: f.disk, data: f.data}
	if err := again.readCommit(); err != nil {
		return err
	}
	if again.totals != f.totals || string(again.head) != string(f.head) {
		return errors.New("the file has another head than was written")
	}
	return nil
}

func (f *file) Close() error {
	for _, p := range f.pins {
		p.saveAll()
	}
	f.pins = nil
	err := f.closeDB()
	if f.data != nil {
		err = errors.Join(err, f.data.Close())
	}
	f.disk.cache.closed(f)
	if f.number == 0 || f.disk.sorted.Has(f.group) && f.number != f.disk.number(f.group) {
		f.disk.sorted.Discard(f.path)
	} else if f.number != f.disk.number(f.group) { // a later paged file may get this name
		err = errors.Join(err, filesystem.Remove(f.path))
	}
	return err
}
