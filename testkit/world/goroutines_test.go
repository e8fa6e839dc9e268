package world

import (
	"sync"
	"testing"
)

func TestGoroutineIDIsTheNumberThatTheRuntimePrints(t *testing.T) {
	defer func(before bool) { goidWorks = before }(goidWorks)
	for _, goidWorks = range []bool{goidWorks, false} {
		var running sync.WaitGroup
		for range 20 {
			running.Go(func() {
				if got, want := goroutineID(), thisGoroutine().id; got != want {
					t.Errorf("got %d, want %d (goid works: %t)", got, want, goidWorks)
				}
			})
		}
		running.Wait()
	}
}
