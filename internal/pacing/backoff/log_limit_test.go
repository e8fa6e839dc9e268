package backoff_test

import (
	"slices"
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/internal/pacing/backoff"
)

func TestLogLimitCountsWhatItLeavesOut(t *testing.T) {
	var limit backoff.LogLimit
	var got []int
	for _, now := range []time.Duration{0, 0, 9, 10, 19, 50, 60} {
		got = append(got, limit.Add(now, 10))
	}
	if want := []int{1, 0, 0, 3, 0, 2, 1}; !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}
