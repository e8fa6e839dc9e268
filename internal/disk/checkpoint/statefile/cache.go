package statefile

import (
	"container/list"
	"sync"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/internal/disk/boltfile"
	"github.com/hupe1980/rivven-cluster/internal/disk/checkpoint/statefile/sorted"
)

// pageOverhead is the memory of a page in the cache beside its bytes.
const pageOverhead = 160

// cache has verified pages of all files, and drops those that were not used for longest.
type cache struct {
	limit  uint64
	blocks *sorted.Cache // it gets what the pages leave of the limit

	mu    sync.Mutex
	files map[*file]map[uint64]*list.Element
	order list.List // of *cached, the last one used first
	bytes uint64
}

type cached struct {
	file *file
	id   uint64
	page boltfile.Page
}

func newCache(limit uint64, m actors.Metrics) *cache {
	return &cache{limit: limit * 3 / 4, blocks: sorted.NewCache(limit, m), files: map[*file]map[uint64]*list.Element{}}
}

func (c *cache) get(f *file, id uint64) boltfile.Page {
	c.mu.Lock()
	defer c.mu.Unlock()
	e := c.files[f][id]
	if e == nil {
		return nil
	}
	c.order.MoveToFront(e)
	return e.Value.(*cached).page
}

func (c *cache) add(f *file, id uint64, page boltfile.Page) {
	if uint64(len(page)) > c.limit/4 {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.remove(c.files[f][id])
	if c.files[f] == nil {
		c.files[f] = map[uint64]*list.Element{}
	}
	c.files[f][id] = c.order.PushFront(&cached{f, id, page})
	for c.bytes += uint64(len(page)) + pageOverhead; c.bytes > c.limit; {
		c.remove(c.order.Back())
	}
	c.blocks.Lend(c.bytes)
}

func (c *cache) remove(e *list.Element) {
	if e == nil {
		return
	}
	old := c.order.Remove(e).(*cached)
	c.bytes -= uint64(len(old.page)) + pageOverhead
	if delete(c.files[old.file], old.id); len(c.files[old.file]) == 0 {
		delete(c.files, old.file)
	}
}

// committed drops the pages that a commit has freed or has used again.
func (c *cache) committed(f *file, before, after *boltfile.Commit) {
	c.mu.Lock()
	defer c.mu.Unlock()
	before.Changed(after, func(id uint64) {
		c.remove(c.files[f][id])
	})
	c.blocks.Lend(c.bytes)
}

func (c *cache) closed(f *file) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, e := range c.files[f] {
		c.remove(e)
	}
	c.blocks.Lend(c.bytes)
}
