package config

import "testing"

func TestBudgetLimits(t *testing.T) {
	for b, faults := range map[Budget]int{
		{}:                                      0,
		{LogMiB: 8, StateMiB: 1}:                0,
		{MemoryMiB: 1 << 30, CacheMiB: 1 << 26}: 2,
		{LogMiB: 7}:                             1,
		{LogMiB: 1 << 30, StateMiB: 1 << 44}:    2,
	} {
		var k checker
		if b.check(&k); len(k.found) != faults {
			t.Errorf("%+v: got %v, want %d faults", b, k.found, faults)
		}
	}
}
