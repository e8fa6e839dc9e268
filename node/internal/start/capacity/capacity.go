// Package capacity finds out how much disk and memory a node has, and derives its default budgets.
package capacity

import (
	"math"
	"runtime/metrics"

	"github.com/KimMachineGun/automemlimit/memlimit"

	"github.com/hupe1980/rivven-cluster/internal/disk/filesystem"
	"github.com/hupe1980/rivven-cluster/internal/process/heapfloor"
)

// Capacity is what a process may use. Sizes are in bytes, and 0 if they are unknown.
type Capacity struct {
	Disk      uint64 // size of the file system of the data directory
	Memory    uint64 // the lowest of the machine's memory, the cgroup's limit and GOMEMLIMIT
	GCPercent uint64 // by which the heap grows between two collections; 0 if a limit decides that
}

// Of returns the capacity of this process with a data directory that exists.
func Of(dir string) Capacity {
	volume, _ := filesystem.VolumeOf(dir)
	c := Capacity{Disk: uint64(volume.Size), Memory: Memory()}
	if memoryLimit() != c.Memory {
		c.GCPercent = uint64(max(heapfloor.GCPercent(), 0))
	}
	return c
}

// Memory returns the lowest of the machine's memory, the cgroup's limit and GOMEMLIMIT, or 0 if none is known.
func Memory() uint64 {
	cgroup, _ := memlimit.FromCgroup() // 0 without a cgroup or a limit
	machine, _ := memlimit.FromSystem()
	return lowest(cgroup, machine, memoryLimit())
}

// memoryLimit returns 0 if GOMEMLIMIT is off.
func memoryLimit() uint64 {
	sample := []metrics.Sample{{Name: "/gc/gomemlimit:bytes"}}
	metrics.Read(sample)
	if v := sample[0].Value; v.Kind() == metrics.KindUint64 && v.Uint64() < math.MaxInt64 {
		return v.Uint64()
	}
	return 0
}

// minLog is the lowest budget for logs. It has room for two of the largest entries.
const minLog = 8 << 20

// Log returns the default budget for logs. Their files take up to three times as much.
func (c Capacity) Log() uint64 {
	if c.Disk == 0 {
		return 1 << 30
	}
	return max(c.Disk/8, minLog)
}

// State returns the default budget for all state, 0 if the disk is unknown. Its files take up to
// three times as much.
func (c Capacity) State() uint64 { return c.Disk / 5 }

// MemoryState returns the default budget for the states in memory, 0 if nothing is known. With the
// garbage collector's headroom they take half of the memory. So do four snapshots of them on the disk.
func (c Capacity) MemoryState() uint64 {
	return lowest(c.Memory/2*100/(100+max(c.GCPercent, 100)), c.Disk/8)
}

// Cache returns the default size of the cache for states on disk. A larger one gains little, because
// the operating system caches the files, too.
func (c Capacity) Cache() uint64 { return max(lowest(64<<20, c.Memory/16, c.Disk/64), 1<<20) }

// lowest returns the lowest size that is known.
func lowest(sizes ...uint64) (low uint64) {
	for _, size := range sizes {
		if size > 0 && (low == 0 || size < low) {
			low = size
		}
	}
	return low
}
