package budget

import "slices"

// A budget is a limit that an operator has set, so one node at its budget stops the growth of its groups. A shortage is
// a fault of one node, and must not be worse than its death. So a group grows while a majority of its voters has room.

// SetDiskFull says whether the disk has no room for states to grow, whatever their size.
func (l *Ledger) SetDiskFull(full bool) {
	if !l.diskFull.Swap(full) || full {
		return
	}
	l.mu.Lock()
	all := slices.Clone(l.logs.shares)
	l.mu.Unlock()
	for _, s := range all {
		s.wake()
	}
}

// DiskFull returns what SetDiskFull has said.
func (l *Ledger) DiskFull() bool { return l.diskFull.Load() }

// IsShort is [Account.Short] for this node's replica of a group.
func (l *Ledger) IsShort(group string) bool {
	if !l.anyFails.Load() {
		return l.DiskFull()
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	a := l.failing[group]
	return l.DiskFull() || a != nil && a.Short()
}

// SetGroup names the replica's group for [Ledger.IsShort]. It must be called before SetFailing.
func (a *Account) SetGroup(name string) { a.group = name }

// SetFailing notes whether the last snapshot failed, so that the log can't be compacted.
func (a *Account) SetFailing(failing bool) {
	if a.failing.Swap(failing) == failing {
		return
	}
	l := a.ledger
	l.mu.Lock()
	defer l.mu.Unlock()
	if failing {
		l.failing[a.group] = a
	} else if l.failing[a.group] == a {
		delete(l.failing, a.group)
	}
	l.anyFails.Store(len(l.failing) > 0)
}

// Short reports whether the replica lacks room, for another reason than the budget for state.
func (a *Account) Short() bool { return a.ledger.DiskFull() || a.NoRoom() || a.LogStuck() }

// LogStuck reports whether the logs are at their budget, and this replica can't make its own shorter.
func (a *Account) LogStuck() bool { return a.failing.Load() && a.ledger.LogsFull() }

// SetVoters tells a leader's account about the group's voters. spare is by how many those with room exceed a majority,
// counting the leader in any case. shortNode is the node of another voter that is short of room, or 0.
func (a *Account) SetVoters(spare int, shortNode uint64) {
	a.spare.Store(int64(spare))
	a.shortNode.Store(shortNode)
}

// MajorityHasRoom reports whether the group can do without the voters that are short of room.
func (a *Account) MajorityHasRoom() bool {
	spare := a.spare.Load()
	return spare > 0 || spare == 0 && !a.Short()
}

// Wake makes the replica look at its account.
func (a *Account) Wake() { a.log.wake() }
