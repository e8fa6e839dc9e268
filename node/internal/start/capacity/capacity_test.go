package capacity

import (
	"runtime/debug"
	"testing"
)

func TestDefaults(t *testing.T) {
	const mib, gib = 1 << 20, 1 << 30
	for c, want := range map[Capacity][4]uint64{
		{Disk: 80 * gib, Memory: 2 * gib, GCPercent: 100}: {10 * gib, 16 * gib, 512 * mib, 64 * mib},
		{Disk: 80 * gib, Memory: 2 * gib, GCPercent: 300}: {10 * gib, 16 * gib, 256 * mib, 64 * mib},
		{Disk: 80 * gib, Memory: 256 * mib}:               {10 * gib, 16 * gib, 64 * mib, 16 * mib},
		{Disk: 320 * mib, Memory: 2 * gib}:                {40 * mib, 64 * mib, 40 * mib, 5 * mib},
		{Disk: 40 * mib}:                                  {8 * mib, 8 * mib, 5 * mib, mib},
		{Memory: 2 * gib}:                                 {gib, 0, 512 * mib, 64 * mib},
		{}:                                                {gib, 0, 0, 64 * mib},
	} {
		if got := [4]uint64{c.Log(), c.State(), c.MemoryState(), c.Cache()}; got != want {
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
