package config

// Budget limits what all groups of a node use together. The defaults depend on the machine, so
// they stay zero here, and the node finds them when it starts.
type Budget struct {
	// LogMiB limits the entries of all Raft logs, whose files take up to three times as much. At
	// least 8. Default: an eighth of the disk. [budget.log_mib]
	LogMiB uint64

	// StateMiB limits the memory of all replicated state. At the limit, writes that grow the state
	// are refused. Default: a quarter of the memory, at most an eighth of the disk. [budget.state_mib]
	StateMiB uint64
}

const (
	minLogBudgetMiB = 8
	maxBudgetMiB    = 1 << 24 // a higher value was meant as bytes
)

func (b Budget) check(k *checker) {
	if b.LogMiB != 0 && b.LogMiB < minLogBudgetMiB || b.LogMiB > maxBudgetMiB {
		k.fault("budget.log_mib", "is %d: want %d to %d", b.LogMiB, minLogBudgetMiB, maxBudgetMiB)
	}
	if b.StateMiB > maxBudgetMiB {
		k.fault("budget.state_mib", "is %d: want 1 to %d", b.StateMiB, maxBudgetMiB)
	}
}
