package statefile

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"sync/atomic"

	"github.com/hupe1980/rivven-cluster/internal/disk/boltfile"
	"github.com/hupe1980/rivven-cluster/internal/disk/checkpoint/statefile/sorted"
	"github.com/hupe1980/rivven-cluster/internal/disk/filesystem"
	"github.com/hupe1980/rivven-cluster/internal/disk/stored"
)

// maxHeight is more than any tree has: a branch has at least two children.
const maxHeight = 48

// prefetchAfter is how many leaves of a branch a walk reads before one that is not in memory makes
// it ask for all the others.
const prefetchAfter = 3

// tree is the [stored.Tree] of one commit.
//
// No search can miss a record or return another one, whichever bytes are damaged. Each page is laid
// out without gaps and is not free. It begins with the key that its parent names, and is a leaf
// exactly at the tree's height. A key is absent only if the next record was read.
type tree struct {
	file   *file
	commit *boltfile.Commit
	rootID uint64
	root   boltfile.Page // nil if it is large, and left to the cache
	height int           // 0 if the root is a leaf
	pin    *pin          // if it isn't nil, all pages are read through it

	// recent is the leaf of the last search through the cache. Keys that are read in their order mostly
	// lie in it, and then need neither the branches nor the cache's mutex.
	recent *atomic.Pointer[boltfile.Page]
}

// access says how pages are read that the cache doesn't have.
type access struct {
	from  io.ReaderAt
	keep  bool // they are added to the cache
	again bool // those that it has are read, too
}

// cachedOnly reads a file without waiting for the disk.
type cachedOnly struct{ file *os.File }

func (c cachedOnly) ReadAt(p []byte, at int64) (int, error) {
	if !filesystem.ReadCached(c.file, p, at) {
		return 0, sorted.ErrCold
	}
	return len(p), nil
}

func newTree(f *file, commit *boltfile.Commit) (*tree, error) {
	id, root, err := bucketRoot(f.data, commit, recordsBucket)
	if err == nil && root.Leaf() {
		err = checkRecords(root)
	}
	if err != nil {
		return nil, err
	}
	t := &tree{file: f, commit: commit, rootID: id, root: root, recent: new(atomic.Pointer[boltfile.Page])}
	for page := root; !page.Leaf(); t.height++ {
		if t.height == maxHeight {
			return nil, errors.New("the branches form a cycle")
		}
		if page, err = commit.Load(f.data, page.Child(0)); err != nil {
			return nil, err
		}
	}
	if string(root.Key(0)) != stored.Lowest {
		return nil, errors.New("the first record is missing")
	}
	_, _, err = t.seek(stored.Highest, access{from: f.data, again: true}) // it checks the height on another path
	if len(root) > boltfile.PageSize {
		t.root = nil
	}
	return t, err
}

func bucketRoot(file io.ReaderAt, commit *boltfile.Commit, name string) (id uint64, root boltfile.Page, err error) {
	if id, root, err = commit.Bucket(file, name); err == nil && root == nil {
		root, err = commit.Load(file, id)
	}
	return id, root, err
}

func (t *tree) page(id uint64, how access) (boltfile.Page, error) {
	cache := t.file.disk.cache
	if !how.again {
		if page := cache.get(t.file, id); page != nil {
			return page, t.commit.CheckInUse(id, 1) // a reader of the commit before may have added it
		}
	}
	if t.pin != nil {
		how.from = t.pin
	}
	page, err := t.load(id, how)
	if err == nil && page.Leaf() {
		err = checkRecords(page)
	}
	if err == nil && how.keep {
		cache.add(t.file, id, page)
	}
	return page, err
}

// load reads a page from the file. Pages for the cache are what any number of partitions fetch in
// parallel, so the disk limits those reads.
func (t *tree) load(id uint64, how access) (page boltfile.Page, err error) {
	if !how.keep {
		return t.commit.Load(how.from, id)
	}
	_, probes := how.from.(cachedOnly)
	err = t.file.disk.cache.blocks.Miss(!probes, func() (err error) {
		page, err = t.commit.Load(how.from, id)
		return err
	})
	return page, err
}

func (t *tree) top(how access) (boltfile.Page, error) {
	if t.root != nil && (!how.again || t.rootID == 0) { // the root of a tiny bucket has no page of its own
		return t.root, nil
	}
	return t.page(t.rootID, how)
}

// child returns a child of a branch. height is that of the child.
func (t *tree) child(branch boltfile.Page, i, height int, how access) (boltfile.Page, error) {
	id := branch.Child(i)
	page, err := t.page(id, how)
	if err != nil {
		return nil, err
	}
	if page.Leaf() != (height == 0) || !bytes.Equal(page.Key(0), branch.Key(i)) {
		return nil, fmt.Errorf("page %d doesn't fit its place in the tree", id)
	}
	return page, nil
}

// walk visits the records below a page from a key on, and reports whether visit wants more.
func (t *tree) walk(page boltfile.Page, height int, from string, how access, visit func(k, v []byte) bool) (bool, error) {
	first := page.Search(from)
	if height == 0 {
		if how.keep && len(page) == boltfile.PageSize {
			t.recent.Store(new(page))
		}
		for i := first; i < page.Len(); i++ {
			if !visit(page.Key(i), page.Value(i)) {
				return false, nil
			}
		}
		return true, nil
	}
	if first == page.Len() || first > 0 && string(page.Key(first)) != from {
		first--
	}
	prefetched := height > 1
	for i := first; i < page.Len(); i++ {
		child, err := boltfile.Page(nil), sorted.ErrCold
		if !prefetched && i >= first+prefetchAfter {
			if child, err = t.leafInMemory(page, i, how); errors.Is(err, sorted.ErrCold) {
				t.prefetch(page, i)
				prefetched = true
			}
		}
		if errors.Is(err, sorted.ErrCold) {
			child, err = t.child(page, i, height-1, how)
		}
		if err != nil {
			return false, err
		}
		if more, err := t.walk(child, height-1, from, how, visit); !more {
			return false, err
		}
	}
	return true, nil
}

// leafInMemory returns a child of a branch, or sorted.ErrCold if it might have to wait for the disk. Asking
// the system to prefetch pages that it has costs almost as much as reading them.
func (t *tree) leafInMemory(branch boltfile.Page, i int, how access) (boltfile.Page, error) {
	if t.pin != nil {
		return nil, sorted.ErrCold
	}
	how.from = cachedOnly{t.file.data}
	return t.child(branch, i, 0, how)
}

// prefetch lets the system read the children of a branch from one on, in the background.
func (t *tree) prefetch(branch boltfile.Page, i int) {
	for i < branch.Len() {
		first, pages := branch.Child(i), uint64(1)
		for i++; i < branch.Len() && branch.Child(i) == first+pages; i++ {
			pages++
		}
		if t.pin != nil {
			t.pin.prefetch(first, pages)
		} else {
			t.file.prefetch(first, pages)
		}
	}
}

// walkAll visits keys and stored values until visit ends that, at stored.Highest at the latest.
func (t *tree) walkAll(from string, how access, visit func(k, v []byte) bool) error {
	root, err := t.top(how)
	if err != nil {
		return err
	}
	more, err := t.walk(root, t.height, from, how, visit)
	if more {
		return errors.New("the last record is missing")
	}
	return err
}

// seek returns the first key that is not below key, and its stored value.
func (t *tree) seek(key string, how access) (k, v []byte, err error) {
	if leaf := t.recent.Load(); leaf != nil && how.keep && string(leaf.Key(0)) <= key {
		if i := leaf.Search(key); i < leaf.Len() {
			return leaf.Key(i), leaf.Value(i), nil
		}
	}
	err = t.walkAll(key, how, func(key, value []byte) bool {
		k, v = key, value
		return false
	})
	return k, v, err
}

// scan visits keys and stored values, without the two that mark the ends.
func (t *tree) scan(from string, visit func(k, v []byte) bool) error {
	return t.records(from, access{from: t.file.data, again: true}, visit)
}

func (t *tree) records(from string, how access, visit func(k, v []byte) bool) error {
	return t.walkAll(max(from, stored.Lowest+"\x00"), how, func(k, v []byte) bool {
		return string(k) != stored.Highest && visit(k, v)
	})
}

func (t *tree) Get(key string) (value []byte, ok bool, err error) {
	k, v, err := t.seek(key, access{from: t.file.data, keep: true})
	if err != nil || string(k) != key {
		return nil, false, err
	}
	return v[checksumBytes:], true, nil
}

// before returns the last record whose key is below key, and a nil key if there is none.
func (t *tree) before(key string) (k, v []byte, err error) {
	if leaf := t.recent.Load(); leaf != nil { // a walk backward mostly stays in its leaf
		if i := leaf.Search(key); i > 0 && i < leaf.Len() && string(leaf.Key(i-1)) != stored.Lowest {
			return leaf.Key(i - 1), leaf.Value(i - 1)[checksumBytes:], nil
		}
	}
	how := access{from: t.file.data, keep: true}
	// A branch's key that is too high would hide a child, so the one after the path must fit, too.
	checkNext := func() error { return errors.New("the last record is missing") }
	page, err := t.top(how)
	for height := t.height - 1; height >= 0 && err == nil; height-- {
		branch, i := page, max(page.Search(key)-1, 0)
		if i+1 < branch.Len() {
			checkNext = func() error {
				_, err := t.child(branch, i+1, height, how)
				return err
			}
		}
		page, err = t.child(branch, i, height, how)
	}
	if err != nil {
		return nil, nil, err
	}
	i := page.Search(key) - 1
	if i == page.Len()-1 {
		if err := checkNext(); err != nil {
			return nil, nil, err
		}
	}
	if i < 0 || string(page.Key(i)) == stored.Lowest {
		return nil, nil, nil
	}
	return page.Key(i), page.Value(i)[checksumBytes:], nil
}

func (t *tree) Walk(span stored.Span, visit func(k, v []byte) bool) error {
	return t.walkSpan(span, access{from: t.file.data, keep: true}, visit)
}

func (t *tree) Scan(span stored.Span, visit func(k, v []byte) bool) error {
	return t.walkSpan(span, access{from: t.file.data, again: true}, visit)
}

func (t *tree) walkSpan(span stored.Span, how access, visit func(k, v []byte) bool) error {
	if !span.Backward {
		return t.records(span.From, how, func(k, v []byte) bool { return string(k) < span.To && visit(k, v[checksumBytes:]) })
	}
	k, v, err := t.before(span.To)
	for k != nil && string(k) >= span.From && visit(k, v) {
		k, v, err = t.before(string(k))
	}
	return err
}

func (t *tree) WarmSpan(span stored.Span) bool { return t.Warm(span.From) }

func (t *tree) Warm(key string) bool {
	_, _, err := t.seek(key, access{from: cachedOnly{t.file.data}, keep: true})
	return !errors.Is(err, sorted.ErrCold)
}
