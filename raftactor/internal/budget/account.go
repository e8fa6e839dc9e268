package budget

import (
	"fmt"
	"slices"
	"sync/atomic"

	"github.com/hupe1980/rivven-cluster/actors/consensus"
)

// Account has the sizes of one replica. It is the [consensus.Budget] of its group.
type Account struct {
	ledger  *Ledger
	group   string
	state   atomic.Uint64
	memory  atomic.Uint64 // state, or 0 if that is on disk
	onDisk  atomic.Bool
	failing atomic.Bool
	noRoom  atomic.Bool // for the last checkpoint
	waits   atomic.Bool

	spare     atomic.Int64 // see SetVoters
	shortNode atomic.Uint64

	received atomic.Uint64 // its part of the ledger's

	// The ledger's lock guards these.
	log        share
	unmeasured share
	deleted    share
	changes    share
	members    []uint64 // replica ids
}

// Open adds an account. wake is called, from any goroutine, when the replica is asked for
// something. It must not block.
func (l *Ledger) Open(wake func()) *Account {
	a := &Account{ledger: l, log: share{wake: wake}, unmeasured: share{wake: wake}, deleted: share{wake: wake}, changes: share{wake: wake}}
	l.update(func() {
		l.logs.shares = append(l.logs.shares, &a.log)
		l.unmeasured.shares = append(l.unmeasured.shares, &a.unmeasured)
		l.deleted.shares = append(l.deleted.shares, &a.deleted)
		l.changes.shares = append(l.changes.shares, &a.changes)
	})
	return a
}

// Close removes the account. Its sizes must not be set afterwards.
func (a *Account) Close() {
	a.SetState(0)
	a.Abandoned()
	a.SetFailing(false)
	a.ledger.update(func() {
		a.ledger.logs.remove(&a.log)
		a.ledger.unmeasured.remove(&a.unmeasured)
		a.ledger.deleted.remove(&a.deleted)
		a.ledger.changes.remove(&a.changes)
		a.ledger.waiting = slices.DeleteFunc(a.ledger.waiting, func(o *Account) bool { return o == a })
	})
}

// Received counts appends of a leader, which are in memory until they are stored.
func (a *Account) Received(bytes uint64) {
	a.received.Add(bytes)
	a.ledger.received.Add(bytes)
}

// Stored takes back what Received has counted.
func (a *Account) Stored(bytes uint64) {
	if bytes = min(bytes, a.received.Load()); bytes > 0 {
		a.Received(-bytes)
	}
}

// Abandoned takes back all that Received has counted.
func (a *Account) Abandoned() { a.Stored(a.received.Load()) }

// MayReceive reports whether the appends in the node's memory are below a limit. A replica that has
// none may always receive one, so that the backlog of others doesn't stop its group.
func (a *Account) MayReceive(limit uint64) bool {
	return a.received.Load() == 0 || a.ledger.received.Load() < limit
}

// Appended adds entries to the log.
func (a *Account) Appended(bytes uint64) {
	a.ledger.update(func() { a.ledger.logs.set(&a.log, a.log.bytes+bytes) })
}

// Compacted sets the size of the log, and ends a request to compact it.
func (a *Account) Compacted(bytes uint64) {
	a.ledger.update(func() { a.ledger.logs.reduced(&a.log, bytes) })
}

// MustCompact reports whether the replica is asked to make its log as short as it can.
func (a *Account) MustCompact() bool { return a.log.asked.Load() }

// SetState sets the size of the state.
func (a *Account) SetState(bytes uint64) {
	l, memory := a.ledger, bytes
	if a.onDisk.Load() {
		memory = 0
	}
	before := l.Level()
	l.state.Add(bytes - a.state.Swap(bytes))
	l.memory.Add(memory - a.memory.Swap(memory))
	if l.Level() < before {
		l.wakeWaiting()
	}
}

// SetChanges says that the state is on disk, and sets the memory of its changes.
func (a *Account) SetChanges(bytes uint64) {
	a.onDisk.Store(true)
	a.ledger.update(func() { a.ledger.changes.set(&a.changes, bytes) })
}

// Checkpointed is SetChanges after a checkpoint. It ends a request for one.
func (a *Account) Checkpointed(left uint64) {
	a.ledger.update(func() { a.ledger.changes.reduced(&a.changes, left) })
}

// MustCheckpoint reports whether the replica is asked to write its changes.
func (a *Account) MustCheckpoint() bool { return a.changes.asked.Load() }

// MustWait reports whether the replica may make no further changes before its checkpoint.
func (a *Account) MustWait() bool {
	if a.NoRoom() {
		return a.ledger.overflown.Load()
	}
	return a.MustCheckpoint() && a.ledger.overfull.Load()
}

// SetNoRoom notes whether a shortage keeps checkpoints from being written. The changes then stay in
// memory. Unless a majority has room, only deletes are admitted, and these need not wait as soon.
func (a *Account) SetNoRoom(noRoom bool) { a.noRoom.Store(noRoom) }

// NoRoom returns what SetNoRoom has noted.
func (a *Account) NoRoom() bool { return a.noRoom.Load() }

// StateLimit returns the bytes that all states on this node may have, as far as that limits this replica.
func (a *Account) StateLimit() uint64 {
	if a.onDisk.Load() {
		return a.ledger.stateLimit
	}
	return min(a.ledger.stateLimit, a.ledger.memoryLimit)
}

// WakeBelow wakes the replica once, when the node's level falls from the given one.
func (a *Account) WakeBelow(level Level) {
	l := a.ledger
	if !a.waits.Swap(true) {
		l.update(func() { l.waiting = append(l.waiting, a) })
	}
	if l.Level() < level { // it fell meanwhile
		l.wakeWaiting()
	}
}

// Waits reports whether the level has not fallen since WakeBelow.
func (a *Account) Waits() bool { return a.waits.Load() }

func (l *Ledger) wakeWaiting() {
	var waiting []*Account
	l.update(func() { waiting, l.waiting = l.waiting, nil })
	for _, a := range waiting {
		a.waits.Store(false)
		a.log.wake()
	}
}

// SetUnmeasured sets the size of the commands whose effect on the state's size is not known.
func (a *Account) SetUnmeasured(bytes uint64) {
	a.ledger.update(func() { a.ledger.unmeasured.set(&a.unmeasured, bytes) })
}

// Measured is SetUnmeasured after a snapshot. It ends a request for one.
func (a *Account) Measured(left uint64) {
	a.ledger.update(func() { a.ledger.unmeasured.reduced(&a.unmeasured, left) })
}

// MustMeasure reports whether the replica is asked for a snapshot that shows the state's size.
func (a *Account) MustMeasure() bool { return a.unmeasured.asked.Load() }

// SetDeleted sets by how much the replica's largest snapshot file exceeds its state.
func (a *Account) SetDeleted(bytes uint64) {
	a.ledger.update(func() { a.ledger.deleted.set(&a.deleted, bytes) })
}

// Reclaimed ends a request to replace the snapshot files.
func (a *Account) Reclaimed() { a.ledger.update(func() { a.ledger.deleted.reduced(&a.deleted, 0) }) }

// MustReclaim reports whether the replica is asked to replace all its snapshot files with one.
func (a *Account) MustReclaim() bool { return a.deleted.asked.Load() }

// SetMembers sets the replicas of the group.
func (a *Account) SetMembers(replicas []uint64) { a.ledger.update(func() { a.members = replicas }) }

// Tight reports whether Admit could refuse anything. It takes no lock.
func (a *Account) Tight(pending uint64) bool {
	return a.ledger.levelWith(pending, !a.onDisk.Load()) > Below || a.ledger.PeersFull() ||
		a.failing.Load() || a.Short() || a.shortNode.Load() != 0
}

// HasRoomToSpare reports whether the node's states take less than half of its budget, four times their
// size is free on its disk, and no other node is known to be full. A partition asks before it postpones deletes.
func (a *Account) HasRoomToSpare() bool {
	state := a.ledger.state.Load()
	return !a.Tight(state) && 4*state <= a.ledger.diskFree.Load()
}

// Admit implements [consensus.Budget].
func (a *Account) Admit(pending uint64) error {
	return a.AdmitBelow(Full, pending, DeleteOrRaise)
}

// Advice tells a caller who is refused at the budget for state what to do.
type Advice string

const (
	raise = "restart it with a higher budget (StateBytes of raftnode, or budget.state_mib and budget.memory_mib) or a larger disk"
	// DeleteOrRaise is for groups that admit deletes at the budget.
	DeleteOrRaise Advice = "delete data, or " + raise
	// RaiseOrTellDeletes is for groups that can't recognize deletes.
	RaiseOrTellDeletes Advice = raise + "; deletes are refused too, unless the state machine implements consensus.Grower"
)

// AdmitBelow returns an error if a node with a replica has reached a level, or if too few voters have room.
func (a *Account) AdmitBelow(level Level, pending uint64, advice Advice) error {
	const state = "node %d is at its budget for state, or its disk is full: %s"
	l, shortNode := a.ledger, a.shortNode.Load()
	switch {
	case !a.Tight(pending):
		return nil
	case l.levelWith(pending, !a.onDisk.Load()) >= level:
		return l.refuse(state, l.node, advice)
	case level == Full && a.LogStuck():
		return l.refuse("node %d is at its budget for logs and can't take a snapshot: see its status", l.node)
	case a.MajorityHasRoom():
	case level == Full && l.DiskFull():
		return l.refuse(state, l.node, advice)
	case a.NoRoom():
		return l.refuse("node %d can't write checkpoints: see its status, and delete data if its disk is full", l.node)
	case level == Full && shortNode != 0:
		return l.refuse("node %d is short of room, and too few other replicas have any: see its status, and delete data if its disk is full", shortNode)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, replica := range a.members {
		if p := l.peers[replica]; p.level >= level {
			return l.refuse(state, p.node, advice)
		}
	}
	return nil
}

func (l *Ledger) refuse(format string, args ...any) error {
	l.refused.Add(1)
	return &consensus.Error{
		Code:    consensus.CodeBusy,
		Reason:  consensus.ReasonOverBudget,
		Message: "this attempt to grow the state had no effect, because " + fmt.Sprintf(format, args...),
	}
}
