package records

import (
	"math"
	"slices"
	"sort"
	"sync"
	"time"

	"github.com/hupe1980/rivven-cluster/internal/messages/ledger"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/storage"
)

// A small read looks at each partition once, and gives back what finds no room. In a long read that would fetch and
// unpack each record once for every partition. So a bulk read holds one page of each partition, takes records only from
// the page whose turn it is, and leaves the pages to its next request.

const (
	// A read is a bulk read from minBulkLimit records a page on.
	minBulkLimit = 1000
	// bulkBytes is what a bulk read fetches of all its partitions together.
	bulkBytes = 16 << 20
	// maxHeldWeight limits the pages of one read. Small events weigh far more than their bytes, so each page is cut to its
	// share of maxHeldEvents, or else the first pages would leave no room for the others.
	maxHeldWeight = 4 * bulkBytes
	maxHeldEvents = maxHeldWeight / 2 / recordWeight
	// A node keeps the pages of so many reads, for so long.
	maxKeptReads = maxReads
	keptFor      = 2 * time.Second
)

// heldPages has the page that a bulk read has last fetched of each partition.
type heldPages map[uint32]heldPage

type heldPage struct {
	*page
	// from is the offset at which it was fetched.
	from uint64
	// weight is about its memory.
	weight int
}

// hold replaces the page of a part, and may cut the new one. It reports false if this is no bulk read or if there is
// no room, as with many partitions whose batches are larger than their fetches.
func (s *scan) hold(p *part, in *page) bool {
	if s.held == nil {
		return false
	}
	delete(s.held, p.partition)
	count := min(len(in.Events), max(1, maxHeldEvents/len(s.cursor.parts)))
	held := heldPage{page: in, from: p.from, weight: count * recordWeight}
	for i := range in.Events { // those that are cut off share their memory with the others
		held.weight += sizeOf(&in.Events[i])
	}
	total := held.weight
	for _, other := range s.held {
		total += other.weight
	}
	if total > maxHeldWeight {
		return false
	}
	if count < len(in.Events) {
		in.Events = slices.Clone(in.Events[:count])
		in.Next, in.isClipped = in.Events[count-1].Next, false
	}
	s.held[p.partition] = held
	return true
}

func (p *page) hasUndecided() bool {
	return slices.ContainsFunc(p.runs, func(r ledger.Run) bool { return r.IsUndecided() })
}

// isBulk reports whether a scan should hold its pages.
func (s *scan) isBulk() bool {
	return !s.cursor.isBackward && s.filter == nil && s.merge.limit >= minBulkLimit
}

func (s *scan) bulkFetchBytes() int { return min(bulkBytes/len(s.cursor.parts), storage.MaxBytes) }

// restOf returns what a part hasn't read of its page, or nil.
func (h heldPages) restOf(p *part) *page {
	held, found := h[p.partition]
	if !found || p.from < held.from || p.from >= held.Next.Offset {
		return nil
	}
	rest := *held.page
	rest.Events = rest.Events[sort.Search(len(rest.Events), func(i int) bool { return rest.Events[i].Offset >= p.from }):]
	return &rest
}

// turnOf returns the highest rank up to which a part goes on before another one is due.
func (s *scan) turnOf(p *part) int64 {
	turn := int64(math.MaxInt64)
	for i := range s.cursor.parts {
		if other := &s.cursor.parts[i]; other != p && other.remaining() > 0 {
			turn = min(turn, other.rank)
		}
	}
	return turn
}

// keptReads has the pages of bulk reads between two of their requests. It is safe for concurrent use.
type keptReads struct {
	mu    sync.Mutex
	reads []*keptRead
}

// keptRead is for the request with a cursor.
type keptRead struct {
	cursor string
	pages  heldPages
}

// take never returns nil.
func (k *keptReads) take(cursor string) heldPages {
	k.mu.Lock()
	defer k.mu.Unlock()
	i := slices.IndexFunc(k.reads, func(r *keptRead) bool { return r.cursor == cursor })
	if i < 0 {
		return heldPages{}
	}
	pages := k.reads[i].pages
	k.reads = slices.Delete(k.reads, i, i+1)
	return pages
}

// keep leaves out the pages with undecided transactions, whose fates may change at any moment.
func (k *keptReads) keep(cursor string, c *cursor, pages heldPages) {
	kept := &keptRead{cursor, heldPages{}}
	for i := range c.parts {
		p := &c.parts[i]
		if p.remaining() > 0 && pages.restOf(p) != nil && !pages[p.partition].hasUndecided() {
			kept.pages[p.partition] = pages[p.partition]
		}
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	k.reads = append(slices.Delete(k.reads, 0, max(len(k.reads)+1-maxKeptReads, 0)), kept)
	time.AfterFunc(keptFor, func() { k.take(cursor) })
}
