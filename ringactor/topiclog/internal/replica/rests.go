package replica

import (
	"cmp"
	"slices"
	"sync"
	"time"

	"github.com/hupe1980/rivven-cluster/actors"
)

const (
	// A node keeps at most maxRests, with maxRestBytes in all. One below minRestBytes is dropped instead of halved.
	maxRests, maxRestBytes, minRestBytes = 1024, 64 << 20, 64 << 10
	// A replica drops its rests once nobody has read from its storage for so long.
	restsIdle = 30 * time.Second
)

// rests keeps the unread ends of batches that were too large for a page. A batch can only be checked and unpacked as a
// whole, so a reader with small pages would otherwise make the node read it again for each page. All replicas of a node share it.
//
// At its limit it shortens rests instead of evicting them. Readers take turns, so each would evict the rest that is needed next.
type rests struct {
	// unpacking lets a node cut only one large batch at a time, because that takes up to three times 17 MiB, and 48 MiB
	// more for a million events. Its holder never waits for a disk, so a simulation finds it free.
	unpacking sync.Mutex

	// mu guards the fields below, and those of each rest. The events themselves never change.
	mu    sync.Mutex
	all   []*rest
	bytes int
	// clock counts the uses of all rests.
	clock uint64
	gauge actors.Gauge
}

// rest is the unread end of one batch. If a batch has the offsets 100 to 199, and a page has ended at 120, it has the
// events from 120 on.
type rest struct {
	// history is new whenever a replica's log may be truncated.
	history uint64
	cutBatch
	bytes int
	// next is where the last reader will go on, and usedAt when it came, by rests.clock.
	next, usedAt uint64
}

// keep reduces a rest to a copy of its next events, so that the memory of the others is freed.
func (r *rest) keep(maxBytes int) {
	events := r.Events[r.next-r.Offset:]
	count, bytes := 0, 0
	for count < len(events) && bytes+len(events[count])+eventOverhead <= maxBytes {
		bytes += len(events[count]) + eventOverhead
		count++
	}
	body := make([]byte, 0, bytes-count*eventOverhead)
	kept := make([][]byte, count)
	for i, event := range events[:count] {
		body = append(body, event...)
		kept[i] = body[len(body)-len(event):]
	}
	r.Offset, r.Events = r.next, kept
	r.bytes = bytes
}

// put keeps a batch's events from the offset next on, unless the first of them is kept already.
func (rs *rests) put(history uint64, b cutBatch, next uint64) {
	rs.mu.Lock()
	defer rs.mu.Unlock()
	if rs.find(history, next) != nil {
		return
	}
	rs.clock++
	added := &rest{history: history, cutBatch: b, next: next, usedAt: rs.clock}
	added.keep(maxRestBytes)
	rs.all = append(rs.all, added)
	rs.count(added.bytes)
	for rs.bytes > maxRestBytes || len(rs.all) > maxRests {
		rs.shorten(rs.costliest())
	}
}

// costliest weighs size by age, so that the rests of readers who never come back give way to those in use.
func (rs *rests) costliest() *rest {
	cost := func(r *rest) uint64 { return uint64(r.bytes) * (rs.clock - r.usedAt + 1) }
	return slices.MaxFunc(rs.all, func(a, b *rest) int { return cmp.Compare(cost(a), cost(b)) })
}

func (rs *rests) shorten(r *rest) {
	before := r.bytes
	r.keep(before / 2)
	rs.count(r.bytes - before)
	if before < minRestBytes || len(r.Events) == 0 {
		rs.remove(func(other *rest) bool { return other == r })
	}
}

// take returns the kept events for a page that begins at an offset. The result has none if that offset isn't kept.
func (rs *rests) take(history, from uint64, maxBytes int) cutBatch {
	rs.mu.Lock()
	defer rs.mu.Unlock()
	r := rs.find(history, from)
	if r == nil {
		return cutBatch{}
	}
	part := r.part(from, maxBytes)
	rs.clock++
	r.usedAt = rs.clock
	r.next = part.End().Offset
	if r.next == r.End().Offset {
		rs.remove(func(other *rest) bool { return other == r })
	}
	return part
}

// drop frees the rests of one replica.
func (rs *rests) drop(history uint64) {
	rs.mu.Lock()
	defer rs.mu.Unlock()
	rs.remove(func(r *rest) bool { return r.history == history })
}

func (rs *rests) find(history, offset uint64) *rest {
	for _, r := range rs.all {
		if r.history == history && r.Offset <= offset && offset < r.End().Offset {
			return r
		}
	}
	return nil
}

func (rs *rests) remove(picks func(*rest) bool) {
	for _, r := range rs.all {
		if picks(r) {
			rs.count(-r.bytes)
		}
	}
	rs.all = slices.DeleteFunc(rs.all, picks)
}

func (rs *rests) count(bytes int) {
	rs.bytes += bytes
	rs.gauge.Set(float64(rs.bytes))
}
