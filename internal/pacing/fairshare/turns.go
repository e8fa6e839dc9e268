package fairshare

import (
	"context"
	"slices"
	"sync"
)

// Turns is a semaphore that serves the waiting users in rotation, and the requests of each user in their order. So a
// user with one request waits for one request of each other user, however many those have queued.
type Turns struct {
	size int

	mu    sync.Mutex
	taken int
	// queues has one element for each user who waits. The first is served next. It is empty unless all turns are taken.
	queues []*queue
}

type queue struct {
	user    string
	waiters []chan struct{}
}

// NewTurns returns a semaphore that so many can hold at once.
func NewTurns(size int) *Turns { return &Turns{size: size} }

// Take waits for a turn for the user of ctx. It fails only if there is none before ctx ends.
func (t *Turns) Take(ctx context.Context) error {
	t.mu.Lock()
	if t.taken < t.size {
		t.taken++
		t.mu.Unlock()
		return nil
	}
	q, granted := t.queueOf(UserOf(ctx)), make(chan struct{})
	q.waiters = append(q.waiters, granted)
	t.mu.Unlock()

	select {
	case <-granted:
		return nil
	case <-ctx.Done():
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	i := slices.Index(q.waiters, granted)
	if i < 0 {
		return nil // it was granted meanwhile
	}
	q.waiters = slices.Delete(q.waiters, i, i+1)
	t.queues = slices.DeleteFunc(t.queues, func(q *queue) bool { return len(q.waiters) == 0 })
	return ctx.Err()
}

func (t *Turns) queueOf(user string) *queue {
	for _, q := range t.queues {
		if q.user == user {
			return q
		}
	}
	q := &queue{user: user}
	t.queues = append(t.queues, q)
	return q
}

// TakeSpare takes a turn only while less than half of them are taken.
func (t *Turns) TakeSpare() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.taken >= t.size/2 {
		return false
	}
	t.taken++
	return true
}

// Release ends a turn.
func (t *Turns) Release() {
	t.mu.Lock()
	defer t.mu.Unlock()
	if len(t.queues) == 0 {
		t.taken--
		return
	}
	q := t.queues[0]
	t.queues = t.queues[1:]
	close(q.waiters[0])
	q.waiters = q.waiters[1:]
	if len(q.waiters) > 0 {
		t.queues = append(t.queues, q)
	}
}

// Taken returns the number of turns that are held.
func (t *Turns) Taken() int {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.taken
}
