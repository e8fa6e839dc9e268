package config

// Budget limits what all groups of a node use together. The defaults depend on the machine, so
// they stay zero here, and the node finds them when it starts.
type Budget struct {
	// LogMiB limits the entries of all Raft logs, whose files take up to three times as much. At
	// least 8. Default: an eighth of the disk. [budget.log_mib]
	LogMiB uint64

	// StateMiB limits all replicated state, whose files take up to three times as much. At the limit,
	// writes that grow the state are refused. Default: a fifth of the disk. [budget.state_mib]
	StateMiB uint64

	// MemoryMiB does the same for the state that is in memory: that of the metadata and of state
	// machines. Default: a quarter of the memory, at most an eighth of the disk. [budget.memory_mib]
	MemoryMiB uint64

	// CacheMiB is the memory for durable kinds, whose state is on disk. Default: 64, at most a
	// sixteenth of the memory and a 64th of the disk. [budget.cache_mib]
	CacheMiB uint64
}

const (
	minLogBudgetMiB = 8
	maxBudgetMiB    = 1 << 24 // a higher value was meant as bytes
)

func (b Budget) check(k *checker) {
	if b.LogMiB != 0 && b.LogMiB < minLogBudgetMiB || b.LogMiB > maxBudgetMiB {
		k.fault("budget.log_mib", "is %d: want %d to %d", b.LogMiB, minLogBudgetMiB, maxBudgetMiB)
	}
	limit := func(key string, mib uint64) {
		if mib > maxBudgetMiB {
			k.fault(key, "is %d: want 1 to %d", mib, maxBudgetMiB)
		}
	}
	limit("budget.state_mib", b.StateMiB)
	limit("budget.memory_mib", b.MemoryMiB)
	limit("budget.cache_mib", b.CacheMiB)
}
