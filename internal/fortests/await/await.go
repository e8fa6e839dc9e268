package await

import (
	"runtime"
	"testing"
	"time"
)

// Limit is how long [Value] waits. What tests wait for comes within milliseconds; the rest is for machines that are busy.
const Limit = 30 * time.Second

// stackBytes is how much of the goroutines' stacks a failure shows.
const stackBytes = 64 << 10

// Value returns the next value of a channel, and the zero value if the channel is closed. Call it on the test's own goroutine.
func Value[T any](t testing.TB, from <-chan T) T {
	value, _ := Next(t, from)
	return value
}

// Next is Value for channels that may be closed: ok is false if it is.
func Next[T any](t testing.TB, from <-chan T) (value T, ok bool) {
	limit := time.NewTimer(Limit)
	defer limit.Stop()
	select {
	case value, ok = <-from:
	case <-limit.C:
		t.Helper()
		stacks := make([]byte, stackBytes)
		t.Fatalf("nothing came within %v\n%s", Limit, stacks[:runtime.Stack(stacks, true)])
	}
	return value, ok
}
