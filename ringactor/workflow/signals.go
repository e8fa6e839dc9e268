package workflow

import (
	"context"
	"fmt"
	"time"

	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/values/plain"
	"github.com/hupe1980/rivven-cluster/ringactor/workflow/internal/replay"
	"github.com/hupe1980/rivven-cluster/ringactor/workflow/internal/stored"
)

// Signal is a sort of message that a running workflow can wait for. Each takes effect once, and a run keeps
// those that come before it waits for them.
//
//	var approved = workflow.DefineSignal[Approval]("Approved")
//
// List it with [Signals] in the workflows that take it.
type Signal[T any] struct{ name string }

// DefineSignal names a signal. The name follows the rules of ringactor.Handle.
func DefineSignal[T any](name string) Signal[T] { return Signal[T]{name} }

// AnySignal is a [Signal] of any type.
type AnySignal interface{ addTo(*definition) }

func (s Signal[T]) addTo(d *definition) {
	d.signals[s.name] = addOperation[T, nothing](d, s.name, func(j *runTurn, name string, value []byte) ([]byte, error) {
		j.Remember(stored.SignalSource+name, plain.For[T]())
		return nil, j.signal(name, value)
	})
	d.code.Signals[s.name] = true
	d.code.Types = append(d.code.Types, replay.Source{Name: s.name, Form: plain.For[T]()})
}

func (s Signal[T]) in(d *definition) (*operation, error) {
	return findOperation[T, nothing](d, d.signals, "signal", s.name)
}

// Send gives a run the signal, and returns once that is stored. It fails with ringactor.ErrNotFound if the
// run doesn't exist, and with the reason "ended" if it has ended. With a request id it can be repeated.
// [Workflow.OrStart] starts the run if necessary.
func (s Signal[T]) Send(ctx context.Context, run Target, value T, options ...ringactor.RequestOption) error {
	to := run.target()
	op, err := s.in(to.d)
	if err != nil {
		return fmt.Errorf("%w: %w", ringactor.ErrInvalid, err)
	}
	_, err = request[nothing](ctx, to, op, messageFor(to, op, value), options...)
	return err
}

// Next returns a future for the next signal. It takes the oldest unread signal when the function gets its value, or
// when [First] names it. Until then the signal stays for any other wait.
func (s Signal[T]) Next(w *Run) Future[T] { return futureOf[T](s.of(w).Next(w.replay)) }

// Poll returns the oldest unread signal, or false if there is none. It never waits, and is no step. Further signals
// arrive only while the function waits, so use it to take those that have piled up, for example before you return.
func (s Signal[T]) Poll(w *Run) (value T, ok bool) { return s.of(w).Poll(w.replay) }

// ReceiveUntil waits for the next signal, or fails with [ErrTimeout] at a deadline. If that has passed, it still
// returns a signal that has arrived.
func (s Signal[T]) ReceiveUntil(w *Run, deadline time.Time) (T, error) {
	return s.of(w).ReceiveUntil(w.replay, deadline)
}

// Receive waits for the next signal, or fails with [ErrTimeout]. A timeout of 0 waits for ever.
func (s Signal[T]) Receive(w *Run, timeout time.Duration) (T, error) {
	return s.of(w).Receive(w.replay, timeout)
}

func (s Signal[T]) of(w *Run) replay.Signal[T] {
	_, err := s.in(w.d)
	return replay.Signal[T]{Name: s.name, Refusal: err}
}

// EagerSignals gives each signal to the oldest open future of [Signal.Next] as soon as both exist, whether or not the
// function waits for that future. So of two futures, the second is done only after two signals. Cancel a future that
// has lost in [First], or it takes a signal away from later waits.
//
// Without the option, a future takes a signal only when the function gets it. A change applies to the runs that
// start or continue afterwards.
func EagerSignals() Option { return Option{func(d *definition) { d.eagerSignals = true }} }
