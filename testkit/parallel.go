package testkit

import (
	"flag"
	"iter"
	"sync"
	"testing"
)

// workers returns how many worlds of a scenario may run at the same time.
func (s *Scenario) workers() int {
	parallel := flag.Lookup("test.parallel")
	if !s.Parallel || s.Bubble || *traceFlag || parallel == nil {
		return 1
	}
	return max(parallel.Value.(flag.Getter).Get().(int), 1)
}

// inOrder yields run(0), run(1) and so on, up to count. Several workers compute them ahead of the
// caller, who sees the same sequence as with one. No run begins once more returns false.
func inOrder[R any](t testing.TB, workers, count int, more func() bool, run func(i int) R) iter.Seq[R] {
	return func(yield func(R) bool) {
		if min(workers, count) <= 1 {
			for i := 0; i < count && more() && yield(run(i)); i++ {
				continue
			}
			return
		}
		// Only so many results wait behind a slow run.
		const ahead = 64
		pending, stop := make(chan chan R, ahead*workers), make(chan struct{})
		var running sync.WaitGroup
		defer running.Wait()
		defer close(stop)
		running.Go(func() {
			defer close(pending)
			slots := make(chan struct{}, workers)
			for i := 0; i < count && offer(slots, struct{}{}, stop) && more(); i++ {
				result := make(chan R, 1)
				if !offer(pending, result, stop) {
					return
				}
				running.Go(func() {
					defer func() { <-slots }()
					defer close(result)
					result <- run(i)
				})
			}
		})
		for result := range pending {
			r, returned := <-result
			if !returned { // the scenario has called t.Fatal, which ends only its own goroutine
				t.FailNow()
			}
			if !yield(r) {
				return
			}
		}
	}
}

// offer sends a value, and reports false if stop is closed first.
func offer[T any](to chan<- T, value T, stop <-chan struct{}) bool {
	select {
	case <-stop:
		return false
	default:
	}
	select {
	case to <- value:
		return true
	case <-stop:
		return false
	}
}
