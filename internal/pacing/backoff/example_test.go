package backoff_test

import (
	"fmt"
	"math"
	"time"

	"github.com/hupe1980/rivven-cluster/internal/pacing/backoff"
)

func ExamplePolicy_After() {
	retries := backoff.Policy{Min: time.Second, Max: 5 * time.Second}
	var pause time.Duration
	for range 5 {
		pause = retries.After(pause)
		fmt.Print(pause, " ")
	}
	// Output: 1s 2s 4s 5s 5s
}

func ExamplePolicy_At() {
	retries := backoff.Policy{Min: time.Second, Max: 5 * time.Second}
	// After 34 doublings, a second no longer fits into a Duration.
	for _, n := range []int{-1, 0, 1, 2, 3, 33, 34, 64, math.MaxInt} {
		fmt.Print(retries.At(n), " ")
	}
	// Output: 1s 1s 2s 4s 5s 5s 5s 5s 5s
}
