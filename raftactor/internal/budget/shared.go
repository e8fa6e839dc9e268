package budget

// Shared is the part of a ledger that apps see, as raftactor.Budget.
type Shared struct{ ledger *Ledger }

// Share returns the view of a ledger for apps.
func Share(l *Ledger) *Shared { return &Shared{l} }

// LedgerOf returns the ledger that was given to [Share].
func LedgerOf(b *Shared) *Ledger { return b.ledger }

// Used returns what the running replicas use of the budget.
func (b *Shared) Used() (logBytes, stateBytes uint64) { return b.ledger.Used() }

// LimitMemory sets two further limits, before the first group starts: for the states that are in
// memory, and for the changes that states on disk keep in memory. 0 is no limit.
func (b *Shared) LimitMemory(stateBytes, changeBytes uint64) {
	b.ledger.LimitMemory(stateBytes, changeBytes)
}

// UsedMemory returns what the running replicas use of the limits of [Shared.LimitMemory].
func (b *Shared) UsedMemory() (stateBytes, changeBytes uint64) { return b.ledger.UsedMemory() }

// SetDiskFull says whether the disk is too full for states to grow. A group then refuses growth as at
// the budget, unless a majority of its voters has room.
func (b *Shared) SetDiskFull(full bool) { b.ledger.SetDiskFull(full) }

// SetDiskFree tells the groups how many bytes the disk has left. With plenty, they may postpone deletes.
func (b *Shared) SetDiskFree(bytes uint64) { b.ledger.SetDiskFree(bytes) }
