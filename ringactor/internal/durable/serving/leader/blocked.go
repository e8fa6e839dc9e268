package leader

import (
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/internal/process/crashes"
)

// maxLeftBehind limits the blocked handler calls that a node has stopped waiting for. Each occupies a goroutine, and
// keeps the state that it began with in memory.
const maxLeftBehind = 256

// blockedCalls tracks the handler calls on a node that blocked and were left behind, and decides what becomes of their
// inputs. An input is put off for a while, because the handler may only be slow. If the call returns, the next call
// with this input gets twice as long as it took. Otherwise the input is tried again, and is set aside for as long as
// three calls are blocked on it. Safe for concurrent use.
type blockedCalls struct {
	any atomic.Bool // set once any call has been left behind on this node

	mu    sync.Mutex
	calls []*leftCall
	slow  map[uint64]time.Duration // how long the next call may take, by the id of its input
}

// leftCall is a blocked handler call that its partition no longer waits for. Its goroutine is still running.
type leftCall struct {
	dog    *watchdog
	number uint64 // the call's sequence number at its watchdog
	piece  uint64
	kind   string
	key    string
	frames string

	began, putOffUntil time.Duration
	excused            bool // a later call has returned from the same input
}

// leave records a blocked call, unless the node has too many. take detaches the call from its server, and returns nil
// if the call has just returned.
func (b *blockedCalls) leave(take func() *leftCall, gauge actors.Gauge) *leftCall {
	b.mu.Lock()
	defer b.mu.Unlock()
	if len(b.calls) >= maxLeftBehind {
		return nil
	}
	c := take()
	if c != nil {
		b.calls = append(b.calls, c)
		b.any.Store(true)
		gauge.Set(float64(len(b.calls)))
	}
	return c
}

// returned removes a blocked call that has returned after all, and remembers its input as slow. It runs on the call's
// own goroutine.
func (b *blockedCalls) returned(dog *watchdog, number uint64, now time.Duration, gauge actors.Gauge) {
	b.mu.Lock()
	defer b.mu.Unlock()
	i := slices.IndexFunc(b.calls, func(c *leftCall) bool { return c.dog == dog && c.number == number })
	if b.slow == nil || len(b.slow) >= maxLeftBehind {
		b.slow = map[uint64]time.Duration{}
	}
	b.slow[b.calls[i].piece] = 2 * (now - b.calls[i].began)
	b.calls = slices.Delete(b.calls, i, i+1)
	gauge.Set(float64(len(b.calls)))
}

// lastOf returns the last call that a watchdog has left behind, and how many of its calls are still blocked.
func (b *blockedCalls) lastOf(dog *watchdog) (last *leftCall, count int) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, c := range b.calls {
		if c.dog == dog {
			last, count = c, count+1
		}
	}
	return last, count
}

// judge decides from a key's blocked calls whether an input may run, must wait or is set aside. patience is the time
// that the handler gets for an input that is known to be slow, and 0 for other inputs.
func (b *blockedCalls) judge(p crashes.Piece, now time.Duration) (verdict crashes.Verdict, patience time.Duration) {
	if !b.any.Load() {
		return crashes.Proceed, 0
	}
	id := p.ID()
	b.mu.Lock()
	defer b.mu.Unlock()
	var onInput int
	var first *leftCall // the key's first blocked call
	var inputWaits, keyWaits, several bool
	for _, c := range b.calls {
		if c.excused || c.key != p.Key || c.kind != p.Kind {
			continue
		}
		if first == nil {
			first = c
		}
		several, keyWaits = several || c.piece != first.piece, keyWaits || now < c.putOffUntil
		if c.piece == id {
			onInput, inputWaits = onInput+1, inputWaits || now < c.putOffUntil
		}
	}
	switch {
	case onInput >= crashes.SetAsideAfter:
		return crashes.SetAside, 0
	case inputWaits, several && keyWaits: // a key that blocks on everything must not stop the others with each new input
		return crashes.Wait, 0
	}
	return crashes.Proceed, b.slow[id]
}

// excuse stops holding earlier blocked calls against an input, because the handler has now processed that
// input in time.
func (b *blockedCalls) excuse(piece uint64) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, c := range b.calls {
		c.excused = c.excused || c.piece == piece
	}
}
