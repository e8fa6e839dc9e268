package workflow

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/values/plain"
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
	ringactor.Handle(d.kind, s.name, func(t *ringactor.Turn, run *state, _ T) (nothing, error) {
		j := d.open(t, run)
		j.remember(signalSource+s.name, plain.For[T]())
		return nothing{}, j.signal(s.name)
	}).Expose()
	d.types = append(d.types, typedSource{s.name, plain.For[T]()})
	d.signals[s.name] = plain.NewType(plain.Name(d.kind.Name, s.name), plain.For[T]())
}

// checkType refuses a signal that only shares its name with the one that the workflow lists.
func (s Signal[T]) checkType(d *definition) error {
	if listed, own := d.signals[s.name], plain.For[T](); listed != nil && plain.Conflict(own, listed.Form) {
		return fmt.Errorf("the signal %s is used with a %v, but workflow %q lists it with a %v: give each signal its own name", s.name, own.GoType(), d.kind.Name, listed.Form.GoType())
	}
	return nil
}

// Target is a [Handle] of any workflow.
type Target interface {
	target() (*definition, ringactor.Node, string)
}

// Send gives a run the signal, and returns once that is stored. It fails with ringactor.ErrNotFound if the
// run doesn't exist, and with the reason "ended" if it has ended. With a request id it can be repeated.
func (s Signal[T]) Send(ctx context.Context, run Target, value T, options ...ringactor.RequestOption) error {
	d, n, id := run.target()
	t := d.signals[s.name]
	if t == nil {
		return fmt.Errorf("%w: workflow %q takes no signal %s; it takes %q", ringactor.ErrInvalid, d.kind.Name, s.name, slices.Sorted(maps.Keys(d.signals)))
	}
	if err := s.checkType(d); err != nil {
		return fmt.Errorf("%w: %w", ringactor.ErrInvalid, err)
	}
	_, err := ringactor.Request[proto.Message](ctx, n, d.kind.Kind, id, t.Of(plain.For[T]().Encode(&value)), options...)
	return err
}

// Next returns a future for the next signal. It takes the oldest unread one when the function gets its value, or when
// [First] names it. Until then the signal stays for any other wait.
func (s Signal[T]) Next(w *Run) Future[T] {
	w.expect(signalSource+s.name, plain.For[T]())
	next := w.expectSignal(s.name)
	if err := s.checkType(w.journal.d); err != nil && w.journal.Rules > firstRules {
		w.park("%v", err)
	}
	return Future[T]{next}
}

// Receive waits for the next signal, or fails with [ErrTimeout]. A timeout of 0 waits for ever.
func (s Signal[T]) Receive(w *Run, timeout time.Duration) (none T, _ error) {
	next := s.Next(w)
	if next.f.readyAt() != 0 || timeout == 0 {
		return next.Get()
	}
	timer := w.After(timeout)
	first, err := First(w, next, timer)
	next.Cancel()
	timer.Cancel()
	switch {
	case err != nil:
		return none, err
	case first == 1:
		return none, newError(ErrTimeout.Reason, fmt.Sprintf("the signal %s has not come within %v", s.name, timeout)).withoutSentinel()
	}
	return next.Get()
}
