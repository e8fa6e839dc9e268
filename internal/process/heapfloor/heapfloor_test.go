package heapfloor

import (
	"runtime/debug"
	"testing"
	"testing/synctest"
)

func TestOnlyABusyProcessWithASmallHeapCollectsLessOften(t *testing.T) {
	var p policy
	var allocated uint64
	percents := map[uint64]int{0: 1600, 1 << 20: 1600, 16 << 20: 400, 40 << 20: 150, 64 << 20: 100, 8 << 30: 100}
	for live, want := range percents {
		allocated += busyBytes
		if got := p.percent(allocated, live); got != want {
			t.Errorf("a live heap of %d bytes gets GOGC=%d, want %d", live, got, want)
		}
	}
	for quiet := 1; quiet <= idleIntervals; quiet++ {
		allocated += busyBytes - 1
		if got := p.percent(allocated, 16<<20); (got == defaultPercent) != (quiet == idleIntervals) {
			t.Errorf("after %d quiet intervals, GOGC is %d", quiet, got)
		}
	}
}

// withDefaultPercent gives a test the collector of a process without GOGC.
func withDefaultPercent(t *testing.T) {
	before := debug.SetGCPercent(defaultPercent)
	t.Cleanup(func() {
		debug.SetGCPercent(before)
		raisedTo = defaultPercent
	})
}

func TestTheFloorGivesWayToTheAppAndIsHiddenFromBudgets(t *testing.T) {
	withDefaultPercent(t)
	if !set(400) || currentPercent() != 400 || GCPercent() != defaultPercent {
		t.Errorf("with the floor, GOGC is %d, and budgets see %d", currentPercent(), GCPercent())
	}
	for _, own := range []int{50, 300, -1} {
		debug.SetGCPercent(own)
		if set(800) || currentPercent() != own || GCPercent() != own {
			t.Errorf("the app has set %d, but GOGC is %d, and budgets see %d", own, currentPercent(), GCPercent())
		}
	}
}

// A floor that has started would keep the bubble from ending.
func TestNoFloorWithGOGCOrLittleMemory(t *testing.T) {
	withDefaultPercent(t)
	for gogc, memory := range map[string]uint64{"100": 64 << 30, "off": 0, "": minMemory - 1} {
		t.Setenv("GOGC", gogc)
		synctest.Test(t, func(*testing.T) { Start(memory) })
	}
}
