// Package priority has the queue for deadlines, and for whatever else is taken smallest first.
//
// An element remembers its place in the queue, so it can be removed or moved in logarithmic time.
// That suits deadlines, most of which are cancelled before they are reached.
package priority

import "container/heap"

// Slot is embedded in the elements of a [Queue]. An element can be in one queue at a time.
type Slot struct{ index int }

func (s *Slot) slot() *Slot { return s } //nolint:unused // it is called through the constraint Element

// An Element is a pointer to a struct that embeds [Slot].
type Element[T any] interface {
	// Before reports whether the element leaves the queue earlier than other.
	Before(other T) bool
	slot() *Slot
}

// A Queue is a binary heap. The zero value is empty. It is not safe for concurrent use.
type Queue[T Element[T]] struct{ heap elements[T] }

// Len returns the number of elements.
func (q *Queue[T]) Len() int { return len(q.heap) }

// First returns the element that comes before all others. The queue must not be empty.
func (q *Queue[T]) First() T { return q.heap[0] }

// All returns the elements in no useful order. The slice is valid until the queue changes.
func (q *Queue[T]) All() []T { return q.heap }

// Contains reports whether e is in this queue.
func (q *Queue[T]) Contains(e T) bool {
	s := e.slot()
	return s.index < len(q.heap) && q.heap[s.index].slot() == s
}

// Push adds an element.
func (q *Queue[T]) Push(e T) { heap.Push(&q.heap, e) }

// Remove takes e out of the queue, if it is there.
func (q *Queue[T]) Remove(e T) {
	if q.Contains(e) {
		heap.Remove(&q.heap, e.slot().index)
	}
}

// Fix moves e to its place after its priority has changed, if it is in the queue.
func (q *Queue[T]) Fix(e T) {
	if q.Contains(e) {
		heap.Fix(&q.heap, e.slot().index)
	}
}

// FixAll restores the order after the priorities of many elements have changed.
func (q *Queue[T]) FixAll() { heap.Init(&q.heap) }

// elements implements [heap.Interface].
type elements[T Element[T]] []T

func (h elements[T]) Len() int           { return len(h) }
func (h elements[T]) Less(i, j int) bool { return h[i].Before(h[j]) }

func (h elements[T]) Swap(i, j int) {
	h[i], h[j] = h[j], h[i]
	h[i].slot().index, h[j].slot().index = i, j
}

func (h *elements[T]) Push(x any) {
	e := x.(T)
	e.slot().index = len(*h)
	*h = append(*h, e)
}

func (h *elements[T]) Pop() any {
	last := len(*h) - 1
	clear((*h)[last:])
	*h = (*h)[:last]
	return nil // Remove knows the element
}
