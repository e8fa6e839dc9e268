package capacity

import (
	"runtime/debug"
	"testing"
)

func TestDefaults(t *testing.T) {
	const mib, gib = 1 << 20, 1 << 30
	for c, want := range map[Capacity][2]uint64{
		{Disk: 80 * gib, Memory: 2 * gib, GCPercent: 100}: {10 * gib, 512 * mib},
		{Disk: 80 * gib, Memory: 2 * gib, GCPercent: 300}: {10 * gib, 256 * mib},
		{Disk: 200 * mib, Memory: 2 * gib}:                {25 * mib, 25 * mib},
		{Disk: 32 * mib}:                                  {8 * mib, 4 * mib},
		{Memory: 2 * gib}:                                 {gib, 512 * mib},
		{}:                                                {gib, 0},
	} {
		if got := [2]uint64{c.Log(), c.State()}; got != want {
			t.Errorf("%+v: got %v, want %v", c, got, want)
		}
	}
}

func TestOfThisProcess(t *testing.T) {
	if c := Of(t.TempDir()); c.Disk == 0 || c.Memory == 0 {
		t.Errorf("got %+v, want disk and memory", c)
	}
	defer debug.SetMemoryLimit(debug.SetMemoryLimit(64 << 20))
	if got := Of(t.TempDir()).Memory; got != 64<<20 {
		t.Errorf("%d bytes of memory with a limit of 64 MiB", got)
	}
}
