package delivery

import (
	"container/list"
	"slices"
	"time"

	"github.com/hupe1980/rivven-cluster/ringactor/topiclog"
	pb "github.com/hupe1980/rivven-cluster/ringactor/topiclog/consumer/internal/deliverypb"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/storage"
)

const (
	// maxBufferedBytes limits the buffers of a dispatcher. Beyond it, the oldest are dropped.
	maxBufferedBytes = 32 << 20
	// bufferLife is how long after its last read a buffer is used, and so how late a trim can take effect.
	bufferLife   = time.Second
	minPageBytes = 32 << 10
	// eventBytes is the memory of an event without its contents, and headerBytes that of a header.
	eventBytes, headerBytes = 176, 40
)

// buffer has the records after a slot's next offset, which nobody has taken as far as this node knows. Polls keep
// slices of its events without the lock, so those are never changed.
type buffer struct {
	// from is the slot's next cursor, and to the cursor after the events and the holes that follow them.
	from, to topiclog.Cursor
	events   []topiclog.Event
	bytes    int
	readAt   time.Duration
	// element is its place in Dispatcher.filled, or nil.
	element *list.Element
	// meanBytes is the size of the contents of an average record in the last page.
	meanBytes int
}

func (b *buffer) isEmpty() bool { return b.from.Offset == b.to.Offset }

// Size returns about how many bytes a record takes in an answer.
func Size(e *topiclog.Event) int {
	const framing = 8
	size := framing + len(e.Key) + len(e.Data)
	for _, h := range e.Headers {
		size += headerBytes + len(h.Key) + len(h.Value)
	}
	return size
}

func memoryOf(events []topiclog.Event) (bytes int) {
	for i := range events {
		bytes += eventBytes + Size(&events[i])
	}
	return bytes
}

// pageBytesFor returns the size of a read that lasts for several polls of so many records.
func (b *buffer) pageBytesFor(records int) int {
	const polls = 8
	return min(max(polls*records*b.meanBytes, minPageBytes), storage.MaxBytes)
}

func (d *Dispatcher) addBytes(b *buffer, bytes int) {
	b.bytes += bytes
	d.bufferedBytes += bytes
}

func (d *Dispatcher) dropBuffer(s *slot) {
	b := &s.buffer
	d.addBytes(b, -b.bytes)
	if b.element != nil {
		d.filled.Remove(b.element)
	}
	*b = buffer{from: s.next(), to: s.next(), meanBytes: b.meanBytes}
}

// trimBuffer removes the records before the slot's next cursor. It drops them all unless that cursor is among them.
func (d *Dispatcher) trimBuffer(s *slot) {
	b, next := &s.buffer, s.next()
	if next == b.from {
		return
	}
	last := indexOf(b.events, next.Offset) - 1
	if last < 0 || b.events[last].Next != next || next == b.to {
		d.dropBuffer(s)
		return
	}
	d.addBytes(b, -memoryOf(b.events[:last+1]))
	b.from, b.events = next, b.events[last+1:]
}

// indexOf returns the index of the first event at or after an offset.
func indexOf(events []topiclog.Event, offset uint64) int {
	i, _ := slices.BinarySearchFunc(events, offset, func(e topiclog.Event, offset uint64) int {
		return topiclog.Cursor{Offset: e.Offset}.Compare(topiclog.Cursor{Offset: offset})
	})
	return i
}

// fillBuffer adds the page that was read from the buffer's end.
func (d *Dispatcher) fillBuffer(s *slot, page topiclog.Page) {
	b := &s.buffer
	if page.Start.Offset > b.from.Offset && !b.isEmpty() { // its first records have been removed meanwhile
		d.dropBuffer(s)
		return
	}
	if count := len(page.Events); count > 0 {
		bytes := memoryOf(page.Events)
		d.addBytes(b, bytes)
		b.meanBytes = bytes/count - eventBytes
		b.to = page.Events[count-1].Next
		if len(b.events) == 0 {
			b.events = page.Events
		} else {
			b.events = slices.Concat(b.events, page.Events)
		}
	}
	if page.Next.Offset > b.to.Offset {
		b.to = page.Next
	}
	if b.isEmpty() {
		return
	}
	b.readAt = d.env.Boot()
	if b.element != nil {
		d.filled.Remove(b.element)
	}
	b.element = d.filled.PushBack(s)
	d.expireBuffers(b.readAt)
}

// expireBuffers drops the buffers that are too old, or exceed the budget. The newest one always has room.
func (d *Dispatcher) expireBuffers(now time.Duration) {
	for d.filled.Len() > 0 {
		s := d.filled.Front().Value.(*slot)
		if now-s.buffer.readAt < bufferLife && (d.bufferedBytes <= maxBufferedBytes || d.filled.Len() == 1) {
			return
		}
		d.dropBuffer(s)
		s.stopReading()
	}
}

// offer describes the first records of the buffer.
func (b *buffer) offer(count int) *pb.Offer {
	o := &pb.Offer{From: positionOf(b.from), To: positionOf(b.to)}
	if count < len(b.events) {
		o.To = positionOf(b.events[count-1].Next)
	}
	var run *pb.Run
	for i := range min(count, len(b.events)) {
		e := &b.events[i]
		if run == nil || run.To != e.Offset || run.Epoch != e.Next.Epoch {
			run = &pb.Run{From: e.Offset, Epoch: e.Next.Epoch}
			o.Runs = append(o.Runs, run)
		}
		run.To = e.Offset + 1
	}
	return o
}
