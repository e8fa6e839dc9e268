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
func (w Window) Run(callers int, call func(caller int) error) (Sample, error) {
	begin := time.Now().Add(max(w.Length/3, 150*time.Millisecond)) // after a warm-up
	end := begin.Add(w.Length)
	used := make(chan time.Duration, 1)
	go func() {
		time.Sleep(time.Until(begin))
		before := CPU(w.Processes)
		time.Sleep(time.Until(end))
		used <- CPU(w.Processes) - before
	}()
	took := make([][]time.Duration, callers)
	err := Together(callers, func(i int) error {
		for {
			sent := time.Now()
			if sent.After(end) {
				return nil
			}
			if err := call(i); err != nil {
				return fmt.Errorf("after %v: %w", time.Since(sent), err)
			}
			if answered := time.Now(); answered.After(begin) && answered.Before(end) {
				took[i] = append(took[i], answered.Sub(sent))
			}
		}
	})
	all := slices.Concat(took...)
	if err == nil && len(all) == 0 {
		err = fmt.Errorf("no answer within %v", w.Length)
	}
	if err != nil {
		return Sample{}, err
	}
	operations := len(all)
	for i, n := range w.Operations {
		operations += (n - 1) * len(took[i])
	}
	return Sample{
		Value: float64(operations) / w.Length.Seconds(), CPU: <-used / time.Duration(operations),
		P50: Quantile(all, 0.5), P99: Quantile(all, 0.99),
	}, nil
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
