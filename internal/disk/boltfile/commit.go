package boltfile

import (
	"bytes"
	"encoding/binary"
	"io"
	"slices"
)

const (
	pageFreelist = 0x10
	bucketHead   = 16
	// longCount in the head of a freelist says that the first element is the count.
	longCount = 0xFFFF
)

// A Commit is the tree of pages that one transaction has left. bbolt doesn't overwrite them before
// the second transaction after it begins, nor while a read transaction of it is open.
type Commit struct {
	root uint64
	hwm  uint64
	free []uint64 // ascending
}

// LastCommit reads the meta pages and the freelist of a file.
func LastCommit(file io.ReaderAt, size int64) (*Commit, error) {
	m, err := lastMeta(file, size)
	if err != nil {
		return nil, err
	}
	c := &Commit{root: m.root, hwm: m.hwm}
	page, err := c.firstPage(file, m.freelist)
	if err != nil {
		return nil, err
	}
	count, start := uint64(page.Len()), uint64(pageHead)
	if count == longCount {
		count, start = binary.NativeEndian.Uint64(page[pageHead:]), pageHead+8
	}
	// bbolt chooses the size before it takes the pages from the list.
	needed := (start + 8*count + PageSize - 1) / PageSize
	if page.flags() != pageFreelist || count >= c.hwm || page.pages() < needed || page.pages() > needed+needed/256+2 {
		return nil, damage("the freelist has flags %x, and %d ids in %d pages", page.flags(), count, page.pages())
	}
	if page, err = c.withOverflow(file, m.freelist, page); err != nil {
		return nil, err
	}
	c.free = make([]uint64, count)
	last := uint64(1)
	for i := range c.free {
		id := binary.NativeEndian.Uint64(page[start+8*uint64(i):])
		if id <= last || id >= c.hwm || id >= m.freelist && id < m.freelist+page.pages() {
			return nil, damage("the freelist has page %d after %d, and %d are in use", id, last, c.hwm)
		}
		c.free[i], last = id, id
	}
	return c, nil
}

// Bytes returns the size of all pages, free ones included.
func (c *Commit) Bytes() int64 { return int64(c.hwm) * PageSize }

// checkInUse returns an error if some of so many pages from id on are free. A free page may hold an
// old copy of a page, which nothing else tells from the present one.
func (c *Commit) checkInUse(id, pages uint64) error {
	if i, _ := slices.BinarySearch(c.free, id); i < len(c.free) && c.free[i] < id+pages {
		return damage("page %d is in the tree and in the freelist", c.free[i])
	}
	return nil
}

// Load reads a branch or a leaf, and checks that it is laid out as bbolt writes it. The page has at least one element.
func (c *Commit) Load(file io.ReaderAt, id uint64) (Page, error) {
	page, err := c.load(file, id)
	if err == nil && page.Len() == 0 {
		return nil, damage("page %d has no elements", id)
	}
	return page, err
}

// load is Load for trees that may be empty.
func (c *Commit) load(file io.ReaderAt, id uint64) (Page, error) {
	page, err := c.firstPage(file, id)
	if err != nil {
		return nil, err
	}
	size, err := page.checkLayout()
	if err != nil || (size+PageSize-1)/PageSize != page.pages() {
		return nil, damage("page %d has %d elements of %d bytes in %d pages: %v", id, page.Len(), size, page.pages(), err)
	}
	if err := c.checkInUse(id, page.pages()); err != nil {
		return nil, err
	}
	if page, err = c.withOverflow(file, id, page); err != nil {
		return nil, err
	}
	return page, page.checkOrder(id)
}

// Bucket returns the root of a bucket at the top of the file: its id, or the page itself if the
// bucket is so small that it has none.
func (c *Commit) Bucket(file io.ReaderAt, name string) (id uint64, inline Page, err error) {
	top, err := c.Load(file, c.root)
	if err != nil {
		return 0, nil, err
	}
	i := top.Search(name)
	if !top.Leaf() || i == top.Len() || string(top.Key(i)) != name || !top.IsBucket(i) {
		return 0, nil, damage("there is no bucket %q", name)
	}
	if id, inline, err = bucketRoot(top.Value(i)); err != nil || inline != nil && inline.Len() == 0 {
		return 0, nil, damage("bucket %q has no leaf page", name)
	}
	return id, inline, nil
}

// bucketRoot decodes the value that a bucket has in its parent.
func bucketRoot(value []byte) (id uint64, inline Page, err error) {
	if len(value) < bucketHead {
		return 0, nil, damage("a bucket header has %d bytes", len(value))
	}
	if id = binary.NativeEndian.Uint64(value); id != 0 {
		return id, nil, nil
	}
	if inline = value[bucketHead:]; len(inline) >= pageHead && inline.Leaf() {
		if size, err := inline.checkLayout(); err == nil && size == uint64(len(inline)) {
			return 0, inline, inline.checkOrder(0)
		}
	}
	return 0, nil, damage("an inline bucket has no leaf page")
}

func (c *Commit) firstPage(file io.ReaderAt, id uint64) (Page, error) {
	if id < 2 || id >= c.hwm {
		return nil, damage("page %d is out of bounds, %d are in use", id, c.hwm)
	}
	page := make(Page, PageSize)
	if _, err := file.ReadAt(page, int64(id)*PageSize); err != nil {
		return nil, err
	}
	if self := binary.NativeEndian.Uint64(page); self != id || id+page.pages() > c.hwm {
		return nil, damage("page %d has the id %d and %d pages, %d are in use", id, self, page.pages(), c.hwm)
	}
	return page, nil
}

func (c *Commit) withOverflow(file io.ReaderAt, id uint64, first Page) (Page, error) {
	if first.pages() == 1 {
		return first, nil
	}
	whole := make(Page, first.pages()*PageSize)
	_, err := file.ReadAt(whole[copy(whole, first):], int64(id+1)*PageSize)
	return whole, err
}

// A Page is a branch or a leaf, and its overflow pages. Only the leaf of an empty bucket has no elements.
type Page []byte

func (p Page) flags() uint16 { return binary.NativeEndian.Uint16(p[8:]) }
func (p Page) pages() uint64 { return 1 + uint64(binary.NativeEndian.Uint32(p[12:])) }

// Leaf reports whether the elements have values, and not children.
func (p Page) Leaf() bool { return p.flags() == pageLeaf }

// Len returns the number of elements.
func (p Page) Len() int { return int(binary.NativeEndian.Uint16(p[10:])) }

// extent returns where the key of an element begins, where it ends, and where its value ends.
func (p Page) extent(i int) (key, value, end uint64) {
	at, u32 := pageHead+i*pageElement, binary.NativeEndian.Uint32
	if !p.Leaf() {
		key = uint64(at) + uint64(u32(p[at:]))
		end = key + uint64(u32(p[at+4:]))
		return key, end, end
	}
	key = uint64(at) + uint64(u32(p[at+4:]))
	value = key + uint64(u32(p[at+8:]))
	return key, value, value + uint64(u32(p[at+12:]))
}

// Key returns the key of an element. In a branch it is the first key of the child.
func (p Page) Key(i int) []byte {
	start, end, _ := p.extent(i)
	return p[start:end:end]
}

// Value returns the value of an element of a leaf.
func (p Page) Value(i int) []byte {
	_, start, end := p.extent(i)
	return p[start:end:end]
}

// IsBucket reports whether an element of a leaf is a bucket.
func (p Page) IsBucket(i int) bool { return p.leafFlags(i) == leafBucket }

func (p Page) leafFlags(i int) uint32 { return binary.NativeEndian.Uint32(p[pageHead+i*pageElement:]) }

// Child returns the page of an element of a branch.
func (p Page) Child(i int) uint64 { return binary.NativeEndian.Uint64(p[pageHead+i*pageElement+8:]) }

// Search returns the first element whose key is not below key, or Len.
func (p Page) Search(key string) int {
	low, high := 0, p.Len()
	for low < high {
		if mid := (low + high) / 2; string(p.Key(mid)) < key {
			low = mid + 1
		} else {
			high = mid
		}
	}
	return low
}

// checkLayout returns the bytes that the page uses. bbolt writes keys and values without a gap
// behind the elements, so a wrong count, position or length shows here.
func (p Page) checkLayout() (uint64, error) {
	next := uint64(pageHead + p.Len()*pageElement)
	if !p.Leaf() && (p.flags() != pageBranch || p.Len() == 0) || next > uint64(len(p)) {
		return 0, damage("it has the flags %x", p.flags())
	}
	for i := range p.Len() {
		key, _, end := p.extent(i)
		if key != next {
			return 0, damage("element %d begins at %d, want %d", i, key, next)
		}
		if p.Leaf() && p.leafFlags(i) > leafBucket {
			return 0, damage("element %d has the flags %x", i, p.leafFlags(i))
		}
		next = end
	}
	return next, nil
}

func (p Page) checkOrder(id uint64) error {
	for i := 1; i < p.Len(); i++ {
		if bytes.Compare(p.Key(i-1), p.Key(i)) >= 0 {
			return damage("page %d: element %d is out of order", id, i)
		}
	}
	return nil
}
