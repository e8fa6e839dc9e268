package workflow

import (
	"github.com/hupe1980/rivven-cluster/ringactor/workflow/internal/replay"
)

// Future is the result of a step or a branch, or the next signal. The step runs whether or not the function waits for it.
type Future[T any] struct{ f future }

// Get waits for the result. The error of a step is an *[Error]. If the run is cancelled meanwhile, Get returns
// [ErrCancelled] at once; a second Get waits for what has become of the step.
func (f Future[T]) Get() (value T, _ error) { return replay.Get[T](f.f.replay) }

// Cancel ends a timer or the wait for a signal, and asks an activity, a child or a branch to end. Get then returns
// [ErrCancelled], unless the result was quicker. A call to a key can't be cancelled. A signal that the
// function has not read stays for a later wait.
func (f Future[T]) Cancel() { f.f.replay.Cancel() }

// Awaitable is a [Future] of any type.
type Awaitable interface{ future() future }

func (f Future[T]) future() future { return f.f }

// First waits until one of the futures is done, and returns the index of the one that was done first. The
// others go on unless you cancel them, and take no signal away. The only error is [ErrCancelled].
func First(w *Run, futures ...Awaitable) (int, error) {
	return replay.First(w.replay, replaysOf(futures)...)
}

// All waits for all futures, and returns their results in the same order. If some have failed, it returns the error of
// the first failed future, together with the other results.
func All[T any](w *Run, futures ...Future[T]) (results []T, err error) {
	return replay.All[T](w.replay, replaysOf(futures)...)
}

// AwaitStop waits until the future is done, and its work can no longer take effect. Get returns as soon as an activity
// is cancelled or has timed out, although the attempt may still be running. AwaitStop then waits as a compensation
// would, which takes a step. For a branch, it waits for all of the branch's work. The only error is [ErrCancelled].
//
//	upload.Cancel()
//	if err := upload.AwaitStop(); err != nil {
func (f Future[T]) AwaitStop() error { return f.f.replay.AwaitStop() }

// future is a Future without its type.
type future struct {
	replay *replay.Future
	child  *definition // the child's workflow, if the future comes from Start
}

func futureOf[T any](f *replay.Future) Future[T] { return Future[T]{future{replay: f}} }

func replaysOf[A Awaitable](futures []A) []*replay.Future {
	all := make([]*replay.Future, len(futures))
	for i, f := range futures {
		all[i] = f.future().replay
	}
	return all
}
