//go:build unix || windows

package live_test

import (
	"testing"

	"github.com/hupe1980/rivven-cluster/actors/live"
)

func TestProcessorTimeGrowsWhileTheProcessWorks(t *testing.T) {
	var env live.Env
	first, known := env.ProcessorTime()
	for now := first; now <= first; now, known = env.ProcessorTime() {
		if !known || now < first {
			t.Fatalf("the time went from %v to %v, and is known: %t", first, now, known)
		}
	}
}
