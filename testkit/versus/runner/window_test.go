package runner

import (
	"errors"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

func TestWindowReportsErrors(t *testing.T) {
	lost := errors.New("lost")
	if _, err := (Window{Length: 20 * time.Millisecond}).Run(2, func(caller int) error { return []error{nil, lost}[caller] }); !errors.Is(err, lost) {
		t.Errorf("error %v, want %v", err, lost)
	}
}

func TestWindowCountsTheOperationsOfEachCaller(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		sample, err := Window{Length: time.Second, Operations: []int{1, 4}}.Run(2, func(int) error {
			<-time.After(100 * time.Millisecond)
			return nil
		})
		if err != nil || sample.Value != 50 {
			t.Errorf("%v operations a second, %v; want 10 calls of each caller, which are 50", sample.Value, err)
		}
	})
}

func TestASlowReadingLosesNoProcessorTime(t *testing.T) {
	defer func() { processorTime = CPU }()
	synctest.Test(t, func(t *testing.T) {
		var calls atomic.Int64
		processorTime = func([]int) time.Duration {
			<-time.After(300 * time.Millisecond)
			return time.Duration(calls.Load()) * time.Millisecond
		}
		sample, err := Window{Length: time.Second}.Run(2, func(int) error {
			<-time.After(10 * time.Millisecond)
			calls.Add(1)
			return nil
		})
		if err != nil || sample.CPU != time.Millisecond {
			t.Errorf("a call takes %v, %v; want 1ms", sample.CPU, err)
		}
	})
}
