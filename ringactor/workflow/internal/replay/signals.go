package replay

import (
	"fmt"
	"time"

	"github.com/hupe1980/rivven-cluster/ringactor/internal/values/plain"
	"github.com/hupe1980/rivven-cluster/ringactor/workflow/internal/stored"
)

// Signal is a signal as the function declares it.
type Signal[T any] struct {
	Name string
	// Refusal is set if the workflow doesn't list the signal, or lists it with another type.
	Refusal error
}

// Next returns a future for the next signal.
func (s Signal[T]) Next(w *Run) *Future {
	next := s.newFuture(w)
	w.addReceiver(next)
	return next
}

func (s Signal[T]) newFuture(w *Run) *Future {
	w.act()
	w.expect(stored.SignalSource+s.Name, plain.For[T]())
	if w.code.Signals[s.Name] && s.Refusal != nil && w.history.Rules > stored.FirstRules {
		w.Park("%v", s.Refusal)
	}
	return &Future{run: w, signal: s.Name}
}

// Poll takes the oldest unread signal. It may look ahead, but only to queued signals.
func (s Signal[T]) Poll(w *Run) (value T, ok bool) {
	next := s.newFuture(w)
	if !w.code.Signals[s.Name] {
		w.mistakes = append(w.mistakes, s.Refusal.Error())
	}
	if next.readyAt() == 0 {
		w.receiveQueued()
	}
	if next.readyAt() == 0 {
		return value, false
	}
	value, _ = resultOf[T](next) // only a cancelled future has an error
	return value, true
}

// ReceiveUntil waits for the next signal until a deadline. It sets a timer only if no signal is unread or queued.
func (s Signal[T]) ReceiveUntil(w *Run, deadline time.Time) (T, error) {
	w.act()
	w.receiveQueued()
	next := s.Next(w)
	if next.readyAt() != 0 {
		return Get[T](next)
	}
	return s.race(w, next, w.timeoutAt(deadline, s.Name), "by "+deadline.UTC().Format(time.RFC3339))
}

// Receive waits for the next signal. It sets a timer only if there is a timeout, and no signal is unread.
func (s Signal[T]) Receive(w *Run, timeout time.Duration) (T, error) {
	next := s.Next(w)
	if next.readyAt() != 0 || timeout == 0 {
		return Get[T](next)
	}
	return s.race(w, next, w.timeoutAfter(timeout, s.Name), "within "+timeout.String())
}

func (s Signal[T]) race(w *Run, next, timer *Future, when string) (none T, _ error) {
	first, err := First(w, next, timer)
	next.Cancel()
	timer.Cancel()
	switch {
	case err != nil:
		return none, err
	case first == 1:
		return none, w.errorFor(withoutSentinel(stored.NewFailure(stored.ReasonTimeout, fmt.Sprintf("the signal %s has not come %s", s.Name, when))))
	}
	return Get[T](next)
}
