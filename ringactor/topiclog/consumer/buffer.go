package consumer

import (
	"slices"

	"github.com/hupe1980/rivven-cluster/ringactor/topiclog"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/storage"
)

const (
	// pageBudget is shared by the buffers of one consumer on one node. It leaves an eighth of the promised 64 MiB for the
	// frames of batches and for the allocator's rounding.
	pageBudget = 56 << 20
	// eventOverhead is the size of a topiclog.Event, which can be many times that of its data.
	eventOverhead = 168
	// headerOverhead is the size of a topiclog.Header.
	headerOverhead = 40
)

// buffer holds the events that are fetched but not handled yet. Without it, small pages would make the log read the same
// part of a file again and again.
type buffer struct {
	rest topiclog.Page
	// meanBytes is the mean size of the events in the last fetch.
	meanBytes int
}

// sizeOf returns the memory that an event takes beyond eventOverhead.
func sizeOf(e *topiclog.Event) int {
	size := len(e.Data) + len(e.Key)
	for _, h := range e.Headers {
		size += headerOverhead + len(h.Key) + len(h.Value)
	}
	return size
}

func (b *buffer) isEmpty() bool { return len(b.rest.Events) == 0 }

// fills reports whether the events will probably fill a page.
func (b *buffer) fills(maxEvents, maxBytes int) bool {
	return len(b.rest.Events) >= min(maxEvents, maxBytes/max(b.meanBytes, 1))
}

func (b *buffer) clear() { b.rest = topiclog.Page{} }

// fetchBytes returns how much data will probably fit into a share of the budget. Each event also takes eventOverhead, so
// with events of 56 bytes, only a quarter of the share is left for data.
func (b *buffer) fetchBytes(share int) int {
	size := int64(max(b.meanBytes, 1))
	return int(int64(share) * size / (size + eventOverhead))
}

// isCutShort reports whether a fetch of asked bytes has left events behind only because it expected much smaller ones,
// as the first fetch does. Another fetch would then give a larger page.
func (b *buffer) isCutShort(asked, share, pageBytes int) bool {
	hasMore := b.rest.Next.Offset < b.rest.End.Offset
	return hasMore && 2*asked < min(b.fetchBytes(share), pageBytes) && !b.fills(storage.MaxEvents, pageBytes)
}

// fill keeps as many of a page's events as fit into a share of the budget, and at least one.
func (b *buffer) fill(page topiclog.Page, share int) {
	size := 0
	for i := range page.Events {
		size += sizeOf(&page.Events[i])
	}
	b.rest = page
	b.meanBytes = size / len(page.Events)
	if room := max((share-size)/eventOverhead, 1); room < len(page.Events) {
		b.rest = firstOf(page, room)
		b.rest.Events = slices.Clone(b.rest.Events)
	}
}

// take removes the next page, which has at least one event.
func (b *buffer) take(maxEvents, maxBytes int) topiclog.Page {
	events := b.rest.Events
	count := 0
	for count < min(maxEvents, len(events)) {
		maxBytes -= max(sizeOf(&events[count]), 1)
		if maxBytes < 0 {
			break
		}
		count++
	}
	page := firstOf(b.rest, max(count, 1))
	b.rest.Events = events[len(page.Events):]
	if b.isEmpty() {
		b.clear()
	}
	return page
}

// firstOf cuts a page short. An append to the result doesn't overwrite the later events.
func firstOf(page topiclog.Page, count int) topiclog.Page {
	if count < len(page.Events) {
		page.Events = page.Events[:count:count]
		page.Next = page.Events[count-1].Next
	}
	return page
}
