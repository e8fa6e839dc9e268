package workflow

import (
	"cmp"
	"reflect"
	"slices"
	"strconv"

	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/plain"
)

// future is the outcome of a step, or a signal, that may not have come yet.
type future struct {
	run    *Run
	sort   StepSort // empty for a signal
	step   int
	signal string
	// revoke asks for the step to end early. It is nil if that can't be done, or was done.
	revoke func(t *ringactor.Turn, name string)
	// distribute gives the steps of a transaction their results, in place of a value.
	distribute func(value []byte) error

	done  bool
	order int // among all that are done
	value []byte
	err   *Error
}

func (f *future) resolve(value []byte, err *Error) {
	if !f.done {
		f.run.resolved++
		f.done, f.order, f.value, f.err = true, f.run.resolved, value, err
	}
}

func (f *future) cancel() {
	w, revoke := f.run, f.revoke
	w.enter()
	if f.done {
		return
	}
	if revoke != nil {
		f.revoke = nil
		name := w.journal.workName(f.step)
		w.take(step{Sort: Cancellation, Name: strconv.Itoa(f.step)}, nil, func(t *ringactor.Turn, _ string, _ proto.Message) { revoke(t, name) }).resolve(nil, nil)
		w.revoked++
	}
	if f.sort == Timer || f.sort == "" { // the others still get an outcome
		f.resolve(nil, ErrCancelled)
		w.receivers = slices.DeleteFunc(w.receivers, func(other *future) bool { return other == f })
	}
}

// Future is the result of a step, or the next signal. The step runs whether or not the function waits for it.
type Future[T any] struct{ f *future }

// Get waits for the result. Its error is an *[Error]. If the run is cancelled meanwhile, Get returns
// [ErrCancelled] at once; a second Get waits for what has become of the step.
func (f Future[T]) Get() (value T, _ error) {
	w := f.f.run
	if err := w.wait(func() bool { return f.f.done }); err != nil {
		return value, err
	}
	if f.f.err != nil {
		return value, f.f.err
	}
	if f.f.distribute != nil {
		return value, f.f.distribute(f.f.value)
	}
	value, err := plain.For[T]().Decode(f.f.value)
	if err != nil {
		w.park("a value in the journal can't be read as %v: %v", reflect.TypeFor[T](), err)
	}
	return value, nil
}

// Cancel ends a timer or the wait for a signal, and asks an activity or a child to end. Get then returns
// [ErrCancelled], unless the result was quicker. A call to a key can't be cancelled.
func (f Future[T]) Cancel() { f.f.cancel() }

// Compensate adds a compensation, as [Run.Compensate] does, that runs only if this step has succeeded. That
// includes a success that comes after the run was cancelled, and one with the reason "bad_result", whose
// result is the zero value. It returns f.
func (f Future[T]) Compensate(undo func(result T)) Future[T] {
	f.f.run.Compensate(func() {
		if f.f.done && (f.f.err == nil || f.f.err.Reason == badResult) {
			result, _ := f.Get()
			undo(result)
		}
	})
	return f
}

// Awaitable is a [Future] of any type.
type Awaitable interface{ future() *future }

func (f Future[T]) future() *future { return f.f }

// First waits until one of the futures is done, and returns the index of the one that was done first. The
// others go on unless you cancel them. The only error is [ErrCancelled].
func First(w *Run, futures ...Awaitable) (int, error) {
	if len(futures) == 0 {
		w.park("First needs at least one future")
	}
	first := -1
	err := w.wait(func() bool {
		for i, a := range futures {
			if f := a.future(); f.done && (first < 0 || f.order < futures[first].future().order) {
				first = i
			}
		}
		return first >= 0
	})
	return first, err
}

// All waits for all futures, and returns their results in the same order. If some have failed, it returns
// the error of the first of those, and still has the other results.
func All[T any](w *Run, futures ...Future[T]) (results []T, err error) {
	done := 0
	if err := w.wait(func() bool {
		for done < len(futures) && futures[done].f.done {
			done++
		}
		return done == len(futures)
	}); err != nil {
		return nil, err
	}
	for _, f := range futures {
		result, failure := f.Get()
		results, err = append(results, result), cmp.Or(err, failure)
	}
	return results, err
}
