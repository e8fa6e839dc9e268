package events

import "sync"

// Log keeps the newest records of a stream. Each has a position, and positions rise. It is safe for concurrent use.
type Log[T any] struct {
	limit int // total size of the records

	mu      sync.Mutex
	records []record[T]
	size    int
	start   uint64 // the log has every record after this position
	last    uint64
	changed chan struct{} // closed at the next record; nil without waiting readers
}

type record[T any] struct {
	position uint64
	size     int
	value    T
}

// Page is a part of a log.
type Page[T any] struct {
	Values []T
	// Last is the position to read on from.
	Last uint64
	// Lost is true if the log no longer has all records after the position that was asked for. Then Values is empty.
	Lost bool
	// Changed is closed when there is more to read. It is nil if there is more already.
	Changed <-chan struct{}
}

// NewLog returns a log that removes its oldest records when the total size of all is above limit.
func NewLog[T any](limit int) *Log[T] { return &Log[T]{limit: limit} }

// Append adds a record. It does nothing unless position is higher than all before.
func (l *Log[T]) Append(position uint64, value T, size int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.append(position, value, size)
}

func (l *Log[T]) append(position uint64, value T, size int) {
	if position <= l.last {
		return
	}
	l.records = append(l.records, record[T]{position, size, value})
	l.last = position
	l.size += size
	drop := 0
	for ; l.size > l.limit; drop++ {
		l.size -= l.records[drop].size
		l.start = l.records[drop].position
	}
	clear(l.records[:drop])
	l.records = l.records[drop:]
	l.notify()
}

// Skip says that there is no record from the last one up to position.
func (l *Log[T]) Skip(position uint64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.last = max(l.last, position)
}

// Reset says that records up to position are unknown. It does nothing if the log is there already.
func (l *Log[T]) Reset(position uint64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if position <= l.last {
		return
	}
	l.records, l.size = nil, 0
	l.start, l.last = position, position
	l.notify()
}

func (l *Log[T]) notify() {
	if l.changed != nil {
		close(l.changed)
		l.changed = nil
	}
}

// Last returns the highest position.
func (l *Log[T]) Last() uint64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.last
}

// Read returns up to most records after a position.
func (l *Log[T]) Read(after uint64, most int) Page[T] {
	l.mu.Lock()
	defer l.mu.Unlock()
	if after < l.start {
		return Page[T]{Last: l.start, Lost: true}
	}
	page := Page[T]{Last: max(after, l.last)}
	for _, r := range l.records[l.find(after):] {
		if len(page.Values) == most {
			return page
		}
		page.Values = append(page.Values, r.value)
		page.Last = r.position
	}
	page.Last = max(after, l.last)
	if l.changed == nil {
		l.changed = make(chan struct{})
	}
	page.Changed = l.changed
	return page
}

// find returns the index of the first record after a position.
func (l *Log[T]) find(after uint64) int {
	low, high := 0, len(l.records)
	for low < high {
		if middle := (low + high) / 2; l.records[middle].position <= after {
			low = middle + 1
		} else {
			high = middle
		}
	}
	return low
}
