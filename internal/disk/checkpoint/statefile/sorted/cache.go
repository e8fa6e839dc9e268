package sorted

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/hupe1980/rivven-cluster/actors"
)

const (
	// nodeBytes is the memory of a cached block beside its bytes and its slots.
	nodeBytes = 80
	// maxReaders is how many blocks a node reads into its cache at the same time. Each read blocks a
	// thread, and a process with 10,000 threads is ended.
	maxReaders = 256
)

// A node is a verified block in memory. Its parent points to it, so finding it takes no lock.
type node struct {
	block
	children []slot // nil unless the values are references

	used  atomic.Bool // since the cache last considered dropping it
	owner *slot
	next  *node // in the cache's queue
}

type slot struct{ atomic.Pointer[node] }

// get returns nil if the block isn't cached.
func (s *slot) get() *node {
	n := s.Load()
	if n != nil && !n.used.Load() {
		n.used.Store(true)
	}
	return n
}

func (n *node) memory() uint64 { return uint64(nodeBytes + cap(n.block) + 8*len(n.children)) }

// Cache bounds the blocks that all groups keep in memory, including indexes and filters. It drops the
// oldest block first, but one that was used meanwhile goes back to the end of the queue.
type Cache struct {
	limit  uint64
	size   actors.Gauge
	misses actors.Counter

	readers chan struct{} // has an element for each read that may be waiting for the disk
	delay   atomic.Int64

	mu          sync.Mutex
	first, last *node
	count       int
	bytes       uint64
}

// NewCache returns a cache with a limit in bytes.
func NewCache(limit uint64, m actors.Metrics) *Cache {
	return &Cache{
		limit: limit, readers: make(chan struct{}, maxReaders),
		size:   m.Gauge("rivven_state_cache_bytes", "Blocks of state files that the node keeps in memory."),
		misses: m.Counter("rivven_state_cache_misses_total", "Blocks of state files that were read from the operating system."),
	}
}

// DelayReads makes each miss take a time, as if the system had not cached the block either.
func (c *Cache) DelayReads(delay time.Duration) { c.delay.Store(int64(delay)) }

// miss calls read for a block that the cache lacks. A read that may wait for the disk first waits
// for its turn.
func (c *Cache) miss(mayWait bool, read func() error) error {
	delay := time.Duration(c.delay.Load())
	if mayWait {
		c.readers <- struct{}{}
		defer func() { <-c.readers }()
		time.Sleep(delay)
	} else if delay > 0 {
		return errCold
	}
	err := read()
	if err == nil {
		c.misses.Add(1)
	}
	return err
}

func (c *Cache) add(to *slot, n *node) {
	if n.memory() > c.limit/4 {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if to.CompareAndSwap(nil, n) {
		n.owner = to
		c.push(n)
		c.trim()
	}
}

func (c *Cache) trim() {
	for chances := c.count; c.first != nil && c.bytes > c.limit; chances-- {
		n := c.pop()
		if used := n.used.Swap(false); used && chances > 0 {
			c.push(n)
		} else {
			n.owner.Store(nil)
		}
	}
	c.size.Set(float64(c.bytes))
}

func (c *Cache) push(n *node) {
	if c.first == nil {
		c.first = n
	} else {
		c.last.next = n
	}
	c.last, c.count, c.bytes = n, c.count+1, c.bytes+n.memory()
}

func (c *Cache) pop() *node {
	n := c.first
	c.first, n.next = n.next, nil
	c.count, c.bytes = c.count-1, c.bytes-n.memory()
	return n
}
