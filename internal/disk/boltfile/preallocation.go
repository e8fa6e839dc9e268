package boltfile

import (
	"fmt"
	"os"

	"go.etcd.io/bbolt"

	"github.com/hupe1980/rivven-cluster/internal/disk/filesystem"
)

// Preallocation extends the file with zeros beyond the pages that bbolt uses, and a commit needs no new blocks. So a full
// disk is noticed before a transaction begins. bbolt doesn't use pages beyond its high water mark and never truncates the file.
type Preallocation struct {
	// Full is true if the file could not grow at the last Reserve.
	Full bool
	// Growth says which sizes the file can have.
	Growth Growth
	// Extend, Write, Sync and Free are the calls of the operating system. Tests replace them after Open.
	Extend func(file *os.File, zeros []byte, at int64) error
	Write  func(file *os.File, data []byte, at int64) (int, error)
	Sync   func(*os.File) error
	Free   func(*os.File) (int64, bool)

	file  *os.File
	size  int64 // of the file
	ahead int64
	zeros []byte
}

// allocSize is bbolt's default.
const allocSize = 16 << 20

// ReservedPages are kept free for transactions that make the log shorter.
const ReservedPages = 256

// PagesPerTransaction is an upper bound of the pages that a transaction rewrites besides its records.
const PagesPerTransaction = 64

// Open opens a file that bbolt has created. It will grow by ahead bytes more than is needed.
func (p *Preallocation) Open(path string, ahead int64) error {
	file, err := filesystem.OpenFile(path, os.O_RDWR, 0)
	if err != nil {
		return err
	}
	info, err := file.Stat()
	if err != nil {
		_ = file.Close()
		return err
	}
	p.file, p.size, p.ahead = file, info.Size(), ahead
	p.zeros, p.Sync, p.Free = make([]byte, 256<<10), filesystem.Sync, filesystem.Free
	p.Extend, p.Write = filesystem.Extend, filesystem.WriteAt
	return nil
}

// Close closes the file, if it was opened.
func (p *Preallocation) Close() error {
	if p.file == nil {
		return nil
	}
	return p.file.Close()
}

// Reserve makes room for a transaction of so many new pages. If the disk is full, the transaction may use the free pages within the file. If
// those don't suffice, bbolt returns ErrMaxSizeReached before it writes anything. The disk counts as full if the file would take the room that
// the next snapshot needs, because only a snapshot makes the log shorter.
func (p *Preallocation) Reserve(db *bbolt.DB, pages int64, shrinks bool, snapshot func() int64) error {
	var used int64
	if err := db.View(func(tx *bbolt.Tx) error { used = tx.Size(); return nil }); err != nil {
		return err
	}
	need, kept := used+(pages+1)*PageSize, int64(0)
	if !shrinks {
		kept = ReservedPages * PageSize
	}
	db.MaxSize, db.AllocSize, p.Full = 0, allocSize, false
	if need+kept <= p.size {
		return nil
	}
	p.size = max(p.size, used)
	err := p.grow(p.leaveRoom(int64(p.Growth.FileSize(uint64(need+kept+p.ahead))), snapshot()))
	if need+kept <= p.size && (err == nil || filesystem.IsShortage(err)) {
		return nil
	}
	if err == nil || filesystem.IsShortage(err) {
		db.MaxSize, db.AllocSize, p.Full = int(max(p.size-kept, PageSize)), 0, true
		return nil
	}
	return fmt.Errorf("extend %s: %w", p.file.Name(), err)
}

// Room returns how many bytes of records the database can take without a new block on the disk.
func (p *Preallocation) Room(db *bbolt.DB) int64 {
	var used int64
	if err := db.View(func(tx *bbolt.Tx) error { used = tx.Size(); return nil }); err != nil {
		return 0
	}
	return p.size - used - (PagesPerTransaction+1)*PageSize
}

// Size returns the size of the file.
func (p *Preallocation) Size() int64 { return p.size }

// FreeBytes returns how many bytes this process may still write to the disk, and false if that is unknown.
func (p *Preallocation) FreeBytes() (int64, bool) { return p.Free(p.file) }

// leaveRoom returns the size to which the file may grow, at most to.
func (p *Preallocation) leaveRoom(to, snapshot int64) int64 {
	free, known := p.Free(p.file)
	if !known {
		return to
	}
	room := max(free-snapshot, 0)
	if p.Growth.hasSteps() {
		room /= 2 // a step is large, and the entries that fill it make the snapshot grow by as much
	}
	return min(to, p.size+room)
}

func (p *Preallocation) grow(to int64) error {
	if p.Growth.hasSteps() {
		return p.step(stepWithin(to))
	}
	for p.size < to {
		n := min(int64(len(p.zeros)), to-p.size)
		if err := p.Extend(p.file, p.zeros[:n], p.size); err != nil {
			return err
		}
		p.size += n
	}
	return p.Sync(p.file)
}

// step takes all of the space or none, because bbolt would complete half a step. NTFS reserves the blocks of a file
// whose size is set.
func (p *Preallocation) step(to int64) error {
	if to > p.size {
		if err := filesystem.Truncate(p.file.Name(), to); err != nil {
			return err
		}
		p.size = to
	}
	return p.Sync(p.file)
}
