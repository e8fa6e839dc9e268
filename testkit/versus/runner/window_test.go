package runner

import (
	"errors"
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
