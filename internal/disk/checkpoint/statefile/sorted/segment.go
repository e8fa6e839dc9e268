package sorted

import (
	"errors"
	"fmt"
	"hash/crc32"
	"slices"

	"github.com/cespare/xxhash/v2"
)

// Stored format. A segment consists of blocks, which form a tree of three levels. The leaves have
// the records. A branch has the last key of each of its leaves with a reference to that leaf, and
// follows them in the file. The root has the same for the branches. Another block has the references
// to the pages of the filter.
const (
	rootLevel = iota
	branchLevel
	leafLevel
)

// A segment is what the manifest knows of one file.
type segment struct {
	file        *segmentFile
	first, last string // keys
	fileBytes   uint64
	bytes       uint64 // of its entries, by stored.SizeOf
	tombstones  uint64

	rootRef, filterRef blockRef
	root, filter       slot
}

// access says how blocks are read that the cache lacks.
type access uint8

const (
	cached   access = iota // they are added to the cache
	probing                // the same, but the read fails with errCold rather than wait for the disk
	scanning               // leaves are read ahead, and aren't cached
	copying                // like scanning, but an entry is valid only until its cursor moves
)

// errCold is the error of a read that was told not to wait for the disk.
var errCold = errors.New("the block is not in memory")

func (s *segment) damaged(ref blockRef, cause error) error {
	return fmt.Errorf("%s: the block at byte %d: %w", s.file.name(), ref.offset, cause)
}

// read returns the bytes from a block up to an offset, in buffer if that is large enough.
func (s *segment) read(buffer []byte, ref blockRef, end int64, mayWait bool) ([]byte, error) {
	if end > int64(s.fileBytes) {
		return nil, s.damaged(ref, errMalformed)
	}
	length := int(end - int64(ref.offset))
	data := slices.Grow(buffer[:0], length)[:length]
	err := s.file.readAt(data, int64(ref.offset), mayWait)
	if err != nil && !errors.Is(err, errCold) {
		err = s.damaged(ref, err)
	}
	return data, err
}

func (s *segment) verify(ref blockRef, b block) error {
	switch {
	case crc32.Checksum(b, castagnoli) != ref.checksum:
		return s.damaged(ref, errors.New("its checksum is wrong"))
	case !b.isWellFormed():
		return s.damaged(ref, errMalformed)
	}
	return nil
}

func (s *segment) readBlock(ref blockRef, mayWait bool) (block, error) {
	data, err := s.read(nil, ref, ref.end(), mayWait)
	if err != nil {
		return nil, err
	}
	return data, s.verify(ref, data)
}

// load reads a block into the cache.
func (s *segment) load(to *slot, ref blockRef, hasChildren bool, how access) (*node, error) {
	n, cache, mayWait := &node{}, s.file.dir.cache, how != probing
	err := cache.miss(mayWait, func() (err error) {
		n.block, err = s.readBlock(ref, mayWait)
		return err
	})
	if err != nil {
		return nil, err
	}
	if hasChildren {
		n.children = make([]slot, n.len())
	}
	cache.add(to, n)
	return n, nil
}

// top returns the root, or the list of the filter's pages.
func (s *segment) top(in *slot, ref blockRef, how access) (*node, error) {
	if n := in.get(); n != nil {
		return n, nil
	}
	return s.load(in, ref, true, how)
}

func (s *segment) child(parent *node, i int, hasChildren bool, how access) (*node, error) {
	if n := parent.children[i].get(); n != nil {
		return n, nil
	}
	return s.load(&parent.children[i], parent.ref(i), hasChildren, how)
}

// mayHave asks the filter about the hash of a key.
func (s *segment) mayHave(hash uint64, how access) (bool, error) {
	pages, err := s.top(&s.filter, s.filterRef, how)
	if err != nil {
		return false, err
	}
	page, err := s.child(pages, pageOf(hash, len(pages.children)), false, how)
	return err == nil && pageMayHave(page.onlyValue(), hash), err
}

// mayHaveStem returns false only if no key has the stem.
func (s *segment) mayHaveStem(stem string, how access) (bool, error) {
	pages, err := s.top(&s.filter, s.filterRef, how)
	if err != nil || string(pages.entry(0).key) != withStems {
		return err == nil, err
	}
	return s.mayHave(xxhash.Sum64String(stem), how)
}

func (s *segment) find(key string, hash uint64, how access) (e entry, found bool, err error) {
	if may, err := s.mayHave(hash, how); !may {
		return entry{}, false, err
	}
	n, err := s.top(&s.root, s.rootRef, how)
	for level := branchLevel; level <= leafLevel && err == nil; level++ {
		n, err = s.child(n, min(n.search(key), n.len()-1), level < leafLevel, how)
	}
	if err != nil {
		return entry{}, false, err
	}
	e = n.entry(min(n.search(key), n.len()-1))
	return e, string(e.key) == key, nil
}

// A window is a part of a segment that was read ahead.
type window struct {
	of     *segment
	offset int64
	data   []byte
}

// Each window of a reader is twice as large as the one before, within these bounds.
const minWindow, maxWindow = 4 << 10, 32 << 10

// block returns a verified block. With reuse it may overwrite those that it has returned before.
func (w *window) block(s *segment, ref blockRef, reuse bool) (block, error) {
	start := int64(ref.offset)
	if w.of != s || start < w.offset || ref.end() > w.offset+int64(len(w.data)) {
		ahead := int64(min(max(2*len(w.data), minWindow), maxWindow))
		if !reuse {
			w.data = nil
		}
		data, err := s.read(w.data, ref, max(min(start+ahead, int64(s.fileBytes)), ref.end()), true)
		if err != nil {
			return nil, err
		}
		*w = window{s, start, data}
	}
	b := w.data[start-w.offset:][:ref.length]
	return b, s.verify(ref, b)
}
