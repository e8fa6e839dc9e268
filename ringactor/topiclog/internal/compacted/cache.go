package compacted

import (
	"cmp"
	"slices"
	"sort"
	"sync"

	"github.com/hupe1980/rivven-cluster/ringactor/topic"
)

const (
	// maxCache is about the memory that a node spends on what it knows of all compacted logs.
	maxCache = 16 << 20
	// These limit what it knows of one log.
	maxRuns, maxSeekHints = 1024, 4096
)

// Cache keeps what a node's readers have learned about compacted logs. Forgetting any of it only costs reads.
// The zero value is empty, and it is safe for concurrent use.
type Cache struct {
	mu sync.Mutex
	// A log moves to recent when it is used. Once that is full, the older ones are forgotten.
	recent, older           map[topic.Key]cacheEntry
	recentBytes, olderBytes int
}

// cacheEntry has the size with which an epochCache was last counted.
type cacheEntry struct {
	*epochCache
	bytes int
}

// Bytes returns the memory that the cache takes.
func (c *Cache) Bytes() int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.recentBytes + c.olderBytes
}

// CodecAt returns the codec in the [Extension] of a log's base, if that base is known and covers an offset. Otherwise it returns 0.
func (c *Cache) CodecAt(key topic.Key, offset uint64) uint64 {
	if b := c.get(key, 0).getBase(); b != nil && offset < b.Horizon {
		return b.Codec
	}
	return 0
}

// get returns what is known of a log in an epoch, or with 0 in the epoch that was last seen.
func (c *Cache) get(key topic.Key, epoch uint64) *epochCache {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.recent == nil || c.recentBytes > maxCache/2 {
		c.older, c.olderBytes = c.recent, c.recentBytes
		c.recent, c.recentBytes = map[topic.Key]cacheEntry{}, 0
	}
	k := cmp.Or(c.recent[key].epochCache, c.older[key].epochCache)
	if k == nil || epoch != 0 && epoch != k.epoch {
		k = &epochCache{epoch: epoch}
	}
	bytes := k.bytes()
	c.recentBytes += bytes - c.recent[key].bytes
	c.recent[key] = cacheEntry{k, bytes}
	return k
}

// epochCache is what a node's readers have learned about one log. It holds for one leader epoch, because an election
// may accept a loss, and offsets are then used again.
type epochCache struct {
	epoch uint64

	// mu guards the rest, and is never held during a read.
	mu sync.Mutex
	// ledIn is the epoch once its leader has answered, and otherwise 0.
	ledIn uint64
	base  *Base
	// runs are sorted, and don't touch each other.
	runs []run
	// recordEnd is the highest offset that is known to follow a record.
	recordEnd uint64
}

// run is a range of offsets without records.
type run struct {
	from, to uint64
	// followsRecord is false if the range may really begin earlier.
	followsRecord bool
}

func (k *epochCache) bytes() int {
	const fixed, perEntry = 1024, 32
	k.mu.Lock()
	defer k.mu.Unlock()
	entries := cap(k.runs)
	if b := k.base; b != nil {
		b.mu.Lock()
		defer b.mu.Unlock()
		entries += cap(b.seekHints) + len(b.Ends) + len(b.Losses)
	}
	return fixed + entries*perEntry
}

func (k *epochCache) leaderEpoch() uint64 {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.ledIn
}

func (k *epochCache) getBase() *Base {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.base
}

// setBase keeps the present base if another reader has been quicker.
func (k *epochCache) setBase(b *Base) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.base == nil || k.base.Horizon < b.Horizon {
		k.base = b
		k.runs = slices.DeleteFunc(k.runs, func(r run) bool { return r.to < b.Horizon })
	}
}

func (k *epochCache) learn(c *chunk) {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.ledIn = max(k.ledIn, c.End.GetEpoch())
	for i, b := range c.Batches {
		if h := c.hidden[i]; h != nil {
			k.addHidden(h, b.Offset)
		} else {
			k.recordEnd = max(k.recordEnd, b.End().Offset)
		}
	}
}

func (k *epochCache) learnHidden(h *Hidden, offset uint64) {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.addHidden(h, offset)
}

func (k *epochCache) addHidden(h *Hidden, offset uint64) {
	k.addRun(run{from: offset, to: offset + 1})
	k.addRun(run{from: h.Visible, to: h.At, followsRecord: true})
}

func (k *epochCache) addRun(r run) {
	first := sort.Search(len(k.runs), func(i int) bool { return k.runs[i].to >= r.from })
	end := first
	for ; end < len(k.runs) && k.runs[end].from <= r.to; end++ {
		old := k.runs[end]
		if old.from < r.from || old.from == r.from && old.followsRecord {
			r.from, r.followsRecord = old.from, old.followsRecord
		}
		r.to = max(r.to, old.to)
	}
	if r.from == r.to {
		return
	}
	k.runs = slices.Replace(k.runs, first, end, r)
	if len(k.runs) <= maxRuns {
		return
	}
	// The shortest run saves the fewest reads. The new one stays, because a reader is probably about to extend it.
	shortest := (first + 1) % len(k.runs)
	for i, other := range k.runs {
		if i != first && other.to-other.from < k.runs[shortest].to-k.runs[shortest].from {
			shortest = i
		}
	}
	k.runs = slices.Delete(k.runs, shortest, shortest+1)
}

// runAt returns the run that contains an offset, or the zero value. The caller holds mu.
func (k *epochCache) runAt(offset uint64) run {
	i := sort.Search(len(k.runs), func(i int) bool { return k.runs[i].to > offset })
	if i < len(k.runs) && k.runs[i].from <= offset {
		return k.runs[i]
	}
	return run{}
}

// skip returns the first offset from the given one on that may have a record.
func (k *epochCache) skip(offset uint64) uint64 {
	k.mu.Lock()
	defer k.mu.Unlock()
	return max(offset, k.runAt(offset).to)
}

// skipBack moves an end back over the offsets that have no records, and reports whether a record is known to end there.
func (k *epochCache) skipBack(end uint64) (_ uint64, followsRecord bool) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if r := k.runAt(end - 1); r.to > 0 {
		end, followsRecord = r.from, r.followsRecord
	}
	return end, followsRecord || end == k.recordEnd
}
