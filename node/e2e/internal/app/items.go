package main

import (
	"fmt"

	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/hupe1980/rivven-cluster/ringactor"
)

// Released data contains these collections. Never change them.
var (
	// steps has each value that a counter has had, under that number.
	steps = ringactor.Items[uint64, number]("steps")
	// latest has only the present value, under its text.
	latest = ringactor.Items[string, number]("latest")
)

// appendSteps adds an amount to a counter, one step at a time. Without an amount it reads all items.
// It fails if they don't fit the counter.
func appendSteps(t *ringactor.Turn, counter number, amount int64) error {
	for range amount {
		counter.Value++
		steps.Put(t, uint64(counter.GetValue()), counter)
		latest.Clear(t)
		latest.Put(t, fmt.Sprint(counter.GetValue()), wrapperspb.Int64(counter.GetValue()))
	}
	want := counter.GetValue()
	if last, _ := latest.Get(t, fmt.Sprint(want)); last.GetValue() != want || int64(latest.Len(t)) != min(want, 1) || int64(steps.Len(t)) != want {
		return fmt.Errorf("the counter is %d, with %d steps and the latest %v of %d", want, steps.Len(t), last, latest.Len(t))
	}
	if amount > 0 {
		return nil
	}
	for name, step := range steps.Backward(t) {
		if int64(name) != want || step.GetValue() != want {
			return fmt.Errorf("step %d is %d, in the place of %d", name, step.GetValue(), want)
		}
		want--
	}
	if want != 0 {
		return fmt.Errorf("the steps up to %d are missing", want)
	}
	return nil
}
