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
	file io.ReaderAt
	size int64
	hwm  uint64 // high water mark: higher pages are unused
	root uint64
	seen []uint64 // a bit for each page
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
	return &Pages{file: file, size: size, hwm: m.hwm, root: m.root, seen: make([]uint64, m.hwm/64+1)}, nil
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
func (p *Pages) Used() int64 { return int64(p.hwm) * PageSize }

// A Visitor gets the elements of a bucket in the order of their keys. For a bucket in it, value is what [Pages.Bucket] takes. Its errors end the visit and are returned as they are.
type Visitor = func(key, value []byte, bucket bool) error

// Root visits the elements of the root bucket, and checks what bbolt relies on.
func (p *Pages) Root(visit Visitor) error { return p.walk(p.root, visit) }

func (p *Pages) walk(id uint64, visit Visitor) error {
	_, err := p.walkPage(id, nil, nil, 0, visit)
	return err
}

func (p *Pages) walkPage(id uint64, low, high []byte, depth int, visit Visitor) (last []byte, err error) {
	if depth > maxDepth {
		return nil, damage("page %d is more than %d levels deep", id, maxDepth)
	}
	page, err := p.load(id)
	if err != nil {
		return nil, err
	}
	return p.walkElements(id, page, low, high, depth, visit)
}

// load reads a page with its overflow pages and marks them as used.
func (p *Pages) load(id uint64) ([]byte, error) {
	if id < 2 || id >= p.hwm {
		return nil, damage("page %d is out of bounds, %d are in use", id, p.hwm)
	}
	page := make([]byte, PageSize)
	if _, err := p.file.ReadAt(page, int64(id)*PageSize); err != nil {
		return nil, damage("page %d: %v", id, err)
	}
	if self := binary.NativeEndian.Uint64(page); self != id {
		return nil, damage("page %d has the id %d", id, self)
	}
	overflow := uint64(binary.NativeEndian.Uint32(page[12:]))
	if id+overflow >= p.hwm {
		return nil, damage("page %d has %d overflow pages, %d pages are in use", id, overflow, p.hwm)
	}
	for i := id; i <= id+overflow; i++ {
		if p.seen[i/64]&(1<<(i%64)) != 0 {
			return nil, damage("page %d is referenced twice", i)
		}
		p.seen[i/64] |= 1 << (i % 64)
	}
	if overflow == 0 {
		return page, nil
	}
	whole := make([]byte, (overflow+1)*PageSize)
	if _, err := p.file.ReadAt(whole[copy(whole, page):], int64(id+1)*PageSize); err != nil {
		return nil, damage("page %d: %v", id, err)
	}
	return whole, nil
}

func (p *Pages) walkElements(id uint64, page, low, high []byte, depth int, visit Visitor) (last []byte, err error) {
	flags, count := binary.NativeEndian.Uint16(page[8:]), int(binary.NativeEndian.Uint16(page[10:]))
	if flags != pageBranch && flags != pageLeaf {
		return nil, damage("page %d has flags %x", id, flags)
	}
	if pageHead+count*pageElement > len(page) || (flags == pageBranch && count == 0) {
		return nil, damage("page %d has %d elements", id, count)
	}
	elements := make([]element, count)
	for i := range elements {
		if elements[i], err = readElement(page, i, flags); err != nil {
			return nil, damage("page %d: element %d: %v", id, i, err)
		}
		key := elements[i].key
		if (i == 0 && low != nil && bytes.Compare(key, low) < 0) || (i > 0 && bytes.Compare(key, elements[i-1].key) <= 0) || (high != nil && bytes.Compare(key, high) >= 0) {
			return nil, damage("page %d: key %x of element %d is out of order", id, key, i)
		}
	}
	for i, e := range elements {
		if flags == pageLeaf {
			if err := visit(e.key, e.value, e.bucket); err != nil {
				return nil, err
			}
			last = e.key
			continue
		}
		next := high
		if i+1 < count {
			next = elements[i+1].key
		}
		if last, err = p.walkPage(e.child, e.key, next, depth+1, visit); err != nil {
			return nil, err
		}
	}
	return last, nil
}

type element struct {
	key, value []byte
	bucket     bool
	child      uint64
}

func readElement(page []byte, i int, flags uint16) (element, error) {
	at := uint64(pageHead + i*pageElement)
	e := page[at : at+pageElement]
	u32 := binary.NativeEndian.Uint32
	var out element
	var pos, keySize, valueSize uint64
	if flags == pageBranch {
		pos, keySize, out.child = uint64(u32(e)), uint64(u32(e[4:])), binary.NativeEndian.Uint64(e[8:])
	} else {
		pos, keySize, valueSize = uint64(u32(e[4:])), uint64(u32(e[8:])), uint64(u32(e[12:]))
		if f := u32(e); f > leafBucket {
			return out, fmt.Errorf("flags %x", f)
		}
		out.bucket = u32(e) == leafBucket
	}
	if at+pos+keySize+valueSize > uint64(len(page)) {
		return out, fmt.Errorf("%d bytes at %d in a page of %d", keySize+valueSize, at+pos, len(page))
	}
	body := page[at+pos:]
	out.key, out.value = body[:keySize:keySize], body[keySize:keySize+valueSize]
	return out, nil
}

// Bucket visits the elements of a bucket. value is the bucket's value in the parent; it contains the elements of a small bucket.
func (p *Pages) Bucket(value []byte, visit Visitor) error {
	if len(value) < 16 {
		return damage("a bucket header has %d bytes", len(value))
	}
	if root := binary.NativeEndian.Uint64(value); root != 0 {
		return p.walk(root, visit)
	}
	page := value[16:]
	if len(page) < pageHead || binary.NativeEndian.Uint16(page[8:]) != pageLeaf {
		return damage("an inline bucket has no leaf page")
	}
	_, err := p.walkElements(0, page, nil, nil, 0, visit)
	return err
}
