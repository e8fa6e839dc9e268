package backoff

import (
	"container/heap"
	"time"
)

// Timers says when each of many things has to be tried or looked at again, so that an actor needs only one timer for
// all of them. Times are those of actors.Env.Boot, and 0 stands for never. The zero value is ready for use.
type Timers[K comparable] struct {
	due map[K]time.Duration
	// queue may also contain timers that have been replaced.
	queue timerHeap[K]
}

type timer[K comparable] struct {
	at  time.Duration
	key K
}

// Set replaces the timer of a key. The time 0 removes it.
func (t *Timers[K]) Set(key K, at time.Duration) {
	switch {
	case at == 0:
		delete(t.due, key)
	case at != t.due[key]:
		if t.due == nil {
			t.due = map[K]time.Duration{}
		}
		t.due[key], t.queue = at, append(t.queue, timer[K]{at, key})
		heap.Fix(&t.queue, len(t.queue)-1)
	}
}

// Due returns the time of a key's timer.
func (t *Timers[K]) Due(key K) time.Duration { return t.due[key] }

// First returns the time of the next timer.
func (t *Timers[K]) First() time.Duration {
	for len(t.queue) > 0 {
		if next := t.queue[0]; t.due[next.key] == next.at {
			return next.at
		}
		heap.Pop(&t.queue)
	}
	return 0
}

// Expire removes the next timer if its time has come, and returns its key.
func (t *Timers[K]) Expire(now time.Duration) (key K, ok bool) {
	if at := t.First(); at == 0 || at > now {
		return key, false
	}
	key = t.queue[0].key
	delete(t.due, key)
	return key, true
}

// timerHeap implements heap.Interface. Timers appends and reads the elements itself, because passing them as any would allocate.
type timerHeap[K comparable] []timer[K]

func (h timerHeap[K]) Len() int           { return len(h) }
func (h timerHeap[K]) Less(i, j int) bool { return h[i].at < h[j].at }
func (h timerHeap[K]) Swap(i, j int)      { h[i], h[j] = h[j], h[i] }
func (h *timerHeap[K]) Push(any)          {}

func (h *timerHeap[K]) Pop() any {
	*h = (*h)[:len(*h)-1]
	return nil
}
