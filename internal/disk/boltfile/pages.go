package boltfile

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"hash/fnv"
	"io"
)

// The format is version 2 of bbolt, in the byte order of the machine. See internal/common of go.etcd.io/bbolt.
const (
	// PageSize is the size of a page. It is the same on all machines, so that a file can be moved between them.
	PageSize = 4096

	pageHead    = 16
	pageElement = 16
	pageBranch  = 0x01
	pageLeaf    = 0x02
	leafBucket  = 0x01
	boltMagic   = 0xED0CDAED
	boltVersion = 2
	metaBytes   = 64
	maxDepth    = 32
)

// Pages reads the pages of a bbolt file, each at most once.
type Pages struct {
	file   io.ReaderAt
	commit Commit   // without free pages: the file need not have a freelist
	seen   []uint64 // a bit for each page
}

type meta struct{ root, freelist, hwm, txid uint64 }

// DamageError says what is wrong with a file.
type DamageError struct{ detail string }

func (e *DamageError) Error() string { return e.detail }

func damage(format string, args ...any) error {
	return &DamageError{detail: fmt.Sprintf(format, args...)}
}

// Open reads the meta pages of a file and selects that of the last commit. A meta page fits into one sector and can't be torn, so an invalid one means damage.
// bbolt would use the other one and silently lose the last commit.
func Open(file io.ReaderAt, size int64) (*Pages, error) {
	m, err := lastMeta(file, size)
	if err != nil {
		return nil, err
	}
	return &Pages{file: file, commit: Commit{root: m.root, hwm: m.hwm}, seen: make([]uint64, m.hwm/64+1)}, nil
}

func lastMeta(file io.ReaderAt, size int64) (*meta, error) {
	var metas [2]meta
	for i := range metas {
		buf := make([]byte, pageHead+metaBytes)
		if _, err := file.ReadAt(buf, int64(i)*PageSize); err != nil {
			return nil, damage("meta page %d: %v", i, err)
		}
		m := buf[pageHead:]
		sum := fnv.New64a()
		_, _ = sum.Write(m[:metaBytes-8])
		u32, u64 := binary.NativeEndian.Uint32, binary.NativeEndian.Uint64
		if u32(m) != boltMagic || u32(m[4:]) != boltVersion || u32(m[8:]) != PageSize || u64(m[56:]) != sum.Sum64() {
			return nil, damage("meta page %d has a wrong checksum", i)
		}
		metas[i] = meta{root: u64(m[16:]), freelist: u64(m[32:]), hwm: u64(m[40:]), txid: u64(m[48:])}
	}
	m, old := metas[0], metas[1]
	if old.txid > m.txid {
		m, old = old, m
	}
	if m.txid != old.txid+1 {
		return nil, damage("meta pages are of transactions %d and %d", old.txid, m.txid)
	}
	if m.hwm > uint64(size)/PageSize || m.hwm < 4 {
		return nil, damage("%d pages in use in a file of %d bytes", m.hwm, size)
	}
	return &m, nil
}

// Used returns how many bytes of the file are in use.
func (p *Pages) Used() int64 { return p.commit.Bytes() }

// A Visitor gets the elements of a bucket in the order of their keys. For a bucket in it, value is what [Pages.Bucket] takes. Its errors end the visit and are returned as they are.
type Visitor = func(key, value []byte, bucket bool) error

// Root visits the elements of the root bucket, and checks what bbolt relies on.
func (p *Pages) Root(visit Visitor) error { return p.walk(p.commit.root, nil, nil, 0, visit) }

// Bucket visits the elements of a bucket. value is the bucket's value in the parent; it contains the elements of a small bucket.
func (p *Pages) Bucket(value []byte, visit Visitor) error {
	id, inline, err := bucketRoot(value)
	switch {
	case err != nil:
		return err
	case inline != nil:
		return visitLeaf(inline, visit)
	}
	return p.walk(id, nil, nil, 0, visit)
}

// walk visits the elements below a page. Their keys must be at least low and less than high, where nil is no bound.
func (p *Pages) walk(id uint64, low, high []byte, depth int, visit Visitor) error {
	if depth > maxDepth {
		return damage("page %d is more than %d levels deep", id, maxDepth)
	}
	page, err := p.commit.load(p.file, id)
	if err != nil {
		return damage("%v", err) // also if the disk can't read it
	}
	for i := id; i < id+page.pages(); i++ {
		if p.seen[i/64]&(1<<(i%64)) != 0 {
			return damage("page %d is referenced twice", i)
		}
		p.seen[i/64] |= 1 << (i % 64)
	}
	last := page.Len() - 1
	if last >= 0 && (bytes.Compare(page.Key(0), low) < 0 || high != nil && bytes.Compare(page.Key(last), high) >= 0) {
		return damage("page %d has keys that are out of order with its parent", id)
	}
	if page.Leaf() {
		return visitLeaf(page, visit)
	}
	for i := range last {
		if err := p.walk(page.Child(i), page.Key(i), page.Key(i+1), depth+1, visit); err != nil {
			return err
		}
	}
	return p.walk(page.Child(last), page.Key(last), high, depth+1, visit)
}

func visitLeaf(leaf Page, visit Visitor) error {
	for i := range leaf.Len() {
		if err := visit(leaf.Key(i), leaf.Value(i), leaf.IsBucket(i)); err != nil {
			return err
		}
	}
	return nil
}
