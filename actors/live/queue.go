package live

// queue is a first-in, first-out queue. The zero value is empty.
type queue[T any] struct {
	ring        []T // its length is a power of two
	head, count int
}

func (q *queue[T]) push(v T) {
	if q.count == len(q.ring) {
		grown := make([]T, max(2*q.count, 2))
		copy(grown[copy(grown, q.ring[q.head:]):], q.ring[:q.head])
		clear(q.ring)
		q.ring, q.head = grown, 0
	}
	q.ring[(q.head+q.count)&(len(q.ring)-1)] = v
	q.count++
}

// pop removes the oldest value. The queue must not be empty.
func (q *queue[T]) pop() (v T) {
	v, q.ring[q.head] = q.ring[q.head], v
	q.head = (q.head + 1) & (len(q.ring) - 1)
	if q.count--; q.count == 0 {
		q.head = 0 // so a queue that is mostly short uses little of the processor's cache
	}
	return v
}
