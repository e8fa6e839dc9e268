package runner

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"
)

// Window is the time in which answers count.
type Window struct {
	Length    time.Duration
	Processes []int // whose processor time counts
	// Operations has what a call of each caller counts as. If it is nil, each call is one operation.
	Operations []int
}

// Run lets callers make one call after the other. The value is the number of operations per second.
//
// The processor time is read while no caller runs, and is divided by all operations between the two readings.
// Under load, the first reading would come late, and the later the more processes a system has.
func (w Window) Run(callers int, call func(caller int) error) (Sample, error) {
	warmUp := max(w.Length/3, 150*time.Millisecond)
	if _, _, err := drive(callers, call, warmUp/2, 0); err != nil {
		return Sample{}, err
	}
	before := processorTime(w.Processes)
	from := time.Now().Add(warmUp / 2)
	calls, took, err := drive(callers, call, warmUp/2, w.Length)
	used, all := processorTime(w.Processes)-before, slices.Concat(took...)
	if err == nil && len(all) == 0 {
		err = fmt.Errorf("no answer within %v", w.Length)
	}
	if err != nil {
		return Sample{}, err
	}
	var counted, made int
	for i := range callers {
		operations := 1
		if i < len(w.Operations) {
			operations = w.Operations[i]
		}
		counted, made = counted+operations*len(took[i]), made+operations*calls[i]
	}
	return Sample{
		Value: float64(counted) / w.Length.Seconds(), CPU: used / time.Duration(made),
		P50: Quantile(all, 0.5), P99: Quantile(all, 0.99), From: from, To: from.Add(w.Length),
	}, nil
}

// processorTime is replaced by a test.
var processorTime = CPU

// drive returns for each caller the number of all its calls, and the durations of those that were answered in
// the time after the warm-up.
func drive(callers int, call func(caller int) error, warmUp, length time.Duration) (calls []int, took [][]time.Duration, err error) {
	begin := time.Now().Add(warmUp)
	end := begin.Add(length)
	calls, took = make([]int, callers), make([][]time.Duration, callers)
	err = Together(callers, func(i int) error {
		for sent := time.Now(); !sent.After(end); sent = time.Now() {
			if err := call(i); err != nil {
				return fmt.Errorf("after %v: %w", time.Since(sent), err)
			}
			calls[i]++
			if answered := time.Now(); answered.After(begin) && answered.Before(end) {
				took[i] = append(took[i], answered.Sub(sent))
			}
		}
		return nil
	})
	return calls, took, err
}

// Until calls f again and again until it returns no error. If ctx ends, it returns the reason.
func Until(ctx context.Context, f func() error) error {
	var before error
	for {
		err := f()
		if err == nil {
			return nil
		}
		if ctx.Err() != nil {
			return cmp.Or(before, err) // the last one may only say that ctx has ended
		}
		before = err
		time.Sleep(50 * time.Millisecond)
	}
}

// Together calls f for 0 to n-1 at the same time.
func Together(n int, f func(i int) error) error {
	errs := make([]error, n)
	var running sync.WaitGroup
	for i := range n {
		running.Go(func() { errs[i] = f(i) })
	}
	running.Wait()
	return errors.Join(errs...)
}

// Share calls f for 0 to n-1. The callers run at the same time, and i belongs to caller i%callers.
func Share(callers, n int, f func(caller, i int) error) error {
	return Together(callers, func(caller int) (err error) {
		for i := caller; i < n && err == nil; i += callers {
			err = f(caller, i)
		}
		return err
	})
}
