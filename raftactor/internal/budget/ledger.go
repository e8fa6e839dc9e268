package budget

import (
	"cmp"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hupe1980/rivven-cluster/actors"
)

// Level says how much of its budget for state a node uses. The numbers are sent between nodes.
type Level uint32

// The levels, in ascending order.
const (
	Below     Level = 0
	Full      Level = 1 // growth is refused
	Exhausted Level = 2 // an eighth more: small commands of unknown effect are refused, too
)

// unlimited stands for no limit. Sums with it don't overflow.
const unlimited = 1 << 62

// crampedLogs is little enough for the log store to copy it to a smaller file.
const crampedLogs = 128 << 20

// Ledger has the accounts of one node.
type Ledger struct {
	node       uint64
	logLimit   uint64
	stateLimit uint64
	// memoryLimit is for the states that are in memory, changesLimit for the changes of the others.
	memoryLimit  uint64
	changesLimit uint64
	refused      actors.Counter
	requests     actors.Counter

	received atomic.Uint64 // bytes of leaders' appends that are not durable yet
	diskFree atomic.Uint64

	// These change under the lock and are read without it, for each message or request.
	state     atomic.Uint64
	memory    atomic.Uint64 // the part of state that is in memory
	diskFull  atomic.Bool
	overfull  atomic.Bool // the changes have reached one and a half times their limit
	overflown atomic.Bool // four times
	logsFull  atomic.Bool
	pressed   atomic.Bool
	peersFull atomic.Bool // peers is not empty
	anyFails  atomic.Bool // failing is not empty

	mu         sync.Mutex
	logs       pool
	unmeasured pool                // commands since the last snapshot, of machines that don't know their size
	deleted    pool                // state that was deleted and is still in snapshot files
	changes    pool                // of states on disk, which no checkpoint has yet
	cramped    bool                // the log store waits for short logs to make its file smaller
	noSpace    bool                // the disk was full, and not all logs have been compacted since
	waiting    []*Account          // for a lower level
	peers      map[uint64]peer     // the nodes that are at their budget, by replica id
	failing    map[string]*Account // those whose last snapshot has failed, by group
}

// peer is what another node said last.
type peer struct {
	node  uint64
	level Level
	heard time.Duration
}

// New returns the ledger of a node. The limits are in bytes; 0 is none.
func New(node, logLimit, stateLimit uint64, m actors.Metrics) *Ledger {
	l := &Ledger{
		node:         node,
		logLimit:     min(cmp.Or(logLimit, unlimited), unlimited),
		stateLimit:   min(cmp.Or(stateLimit, unlimited), unlimited),
		memoryLimit:  unlimited,
		changesLimit: unlimited,
		refused:      m.Counter("rivven_budget_refused_total", "Writes that leaders on this node refused because a node is at its budget."),
		requests:     m.Counter("rivven_budget_compactions_total", "Times that the budgets asked a replica to compact its log."),
		peers:        map[uint64]peer{},
		failing:      map[string]*Account{},
	}
	l.diskFree.Store(unlimited)
	return l
}

// Used returns the bytes of all logs and of all states.
func (l *Ledger) Used() (logs, state uint64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.logs.total, l.state.Load()
}

// LimitMemory sets the limits for states in memory, and for the changes of states on disk; 0 is
// none. It must be called before the first account is opened.
func (l *Ledger) LimitMemory(states, changes uint64) {
	l.memoryLimit, l.changesLimit = min(cmp.Or(states, unlimited), unlimited), min(cmp.Or(changes, unlimited), unlimited)
}

// UsedMemory returns the bytes of the states in memory, and of the changes of those on disk.
func (l *Ledger) UsedMemory() (states, changes uint64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.memory.Load(), l.changes.total
}

// SetDiskFree sets the bytes that the disk has left for states.
func (l *Ledger) SetDiskFree(bytes uint64) { l.diskFree.Store(bytes) }

// Level returns the level of this node.
func (l *Ledger) Level() Level { return l.levelWith(0, false) }

// levelWith returns the level after a state has grown, in memory or not.
func (l *Ledger) levelWith(pending uint64, inMemory bool) Level {
	memory := l.memory.Load()
	if inMemory {
		memory += pending
	}
	return max(levelOf(l.state.Load()+pending, l.stateLimit), levelOf(memory, l.memoryLimit))
}

func levelOf(used, limit uint64) Level {
	switch {
	case used < limit:
		return Below
	case used < limit+limit/8:
		return Full
	}
	return Exhausted
}

// LogsFull reports whether the logs have reached their budget.
func (l *Ledger) LogsFull() bool { return l.logsFull.Load() }

// Pressed reports whether replicas must also remove the entries that could replace a damaged
// snapshot. That begins at three quarters of the budget.
func (l *Ledger) Pressed() bool { return l.pressed.Load() }

// SetCramped says whether the logs must be as short as possible for a while.
func (l *Ledger) SetCramped(cramped bool) { l.update(func() { l.cramped = cramped }) }

// PeersFull reports whether any other node is known to be at its budget.
func (l *Ledger) PeersFull() bool { return l.peersFull.Load() }

// Hear notes the level of another node.
func (l *Ledger) Hear(replica, node uint64, level Level, now time.Duration) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if level == Below {
		delete(l.peers, replica)
	} else {
		l.peers[replica] = peer{node: node, level: level, heard: now}
	}
	l.peersFull.Store(len(l.peers) > 0)
}

// Forget forgets the level of a node, unless some group has heard it since a time.
func (l *Ledger) Forget(replica uint64, since time.Duration) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.peers[replica].heard < since {
		delete(l.peers, replica)
	}
	l.peersFull.Store(len(l.peers) > 0)
}

// CompactAll asks every replica that has entries to compact its log, if logs have a budget.
func (l *Ledger) CompactAll() {
	if l.logLimit == unlimited {
		return
	}
	l.mu.Lock()
	asked := l.logs.limit(0)
	l.noSpace = true
	if !l.pressed.Swap(true) {
		asked = l.logs.allAsked()
	}
	l.mu.Unlock()
	l.wake(asked)
}

// update changes the pools, and then asks replicas to compact. That begins at half the budget,
// because the logs grow while snapshots are written.
func (l *Ledger) update(change func()) {
	l.mu.Lock()
	change()
	mark := l.logLimit / 2
	full := l.logs.total >= l.logLimit
	l.logsFull.Store(full)
	if full || l.cramped {
		mark = l.logLimit / 32
	}
	if l.cramped {
		mark = min(mark, crampedLogs)
	}
	asked := l.logs.limit(mark)
	l.noSpace = l.noSpace && l.logs.asked > 0
	pressed := l.cramped || l.noSpace || l.logs.total >= l.logLimit-l.logLimit/4
	if was := l.pressed.Swap(pressed); pressed && !was {
		asked = l.logs.allAsked()
	}
	limit := min(l.stateLimit, l.memoryLimit)
	room := min(l.stateLimit-min(l.state.Load(), l.stateLimit), l.memoryLimit-min(l.memory.Load(), l.memoryLimit))
	asked = append(asked, l.unmeasured.limit(max(room/4, limit/64))...)
	asked = append(asked, l.deleted.limit(limit/4)...)
	// Only the replicas that were asked ever wait. So while their checkpoints lag, the others get less and less
	// room. Some always remains, so that quiet replicas don't wait for busy ones.
	most := l.changesLimit + l.changesLimit/2
	forChanges := l.changes.limit(min(max(most-min(l.changes.asked, most), l.changesLimit/4), l.changesLimit))
	l.overfull.Store(l.changes.total >= most)
	l.overflown.Store(l.changes.total/4 >= l.changesLimit)
	l.mu.Unlock()
	l.wake(asked)
	for _, s := range forChanges {
		s.wake()
	}
}

func (l *Ledger) wake(asked []*share) {
	for _, s := range asked {
		l.requests.Add(1)
		s.wake()
	}
}
