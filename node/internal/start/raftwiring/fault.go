package raftwiring

import (
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/hupe1980/rivven-cluster/actors/consensus"
)

// ErrRemoved is the fault of a replica that its group has removed.
var ErrRemoved = errors.New("this node was removed from its group: to join again, start it with an empty data directory")

// ErrDiskFull is the fault of a replica whose disk has no room for its log.
var ErrDiskFull = errors.New("the data directory has no room for the log: free space on its disk")

// rebuildGrace is how long a damaged replica may wait for its rebuild before that counts as a fault. Otherwise a
// supervisor that restarts the node at each fault would never let the rebuild finish.
const rebuildGrace = time.Minute

// fullDiskGrace is how long a disk may be full before that counts as a fault. A replica often makes room by shortening its
// log, and a supervisor shouldn't stop it for that.
const fullDiskGrace = 4 * time.Second

// Fault holds the reason why a node's replica takes no part in its group. The locator keeps it up to date. It is safe
// for concurrent use.
type Fault struct {
	// Notify, if set, gets each new fault on a goroutine of its own, so that it may wait for the node to stop.
	Notify func(error)

	mu      sync.Mutex // guards the fields below
	err     error
	soundAt time.Duration // when the replica was last seen without damage, or first seen at all
	roomAt  time.Duration // the same for room on its disk
	seen    bool
}

// Get returns nil if the replica has no fault.
func (f *Fault) Get() error {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.err
}

// update takes the replica's status at a time since boot.
func (f *Fault) update(status *consensus.Status, removed bool, now time.Duration) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if !status.GetDiskFull() || !f.seen {
		f.roomAt = now
	}
	if !status.GetDamaged() || !f.seen {
		f.soundAt, f.seen = now, true
	}
	awaitsRebuild := status.GetDamaged() && now-f.soundAt < rebuildGrace
	var err error
	switch {
	case status.GetHalted() != "" && !awaitsRebuild:
		err = fmt.Errorf("%w: %s", consensus.ErrHalted, status.GetHalted())
	case removed:
		err = ErrRemoved
	case now-f.roomAt >= fullDiskGrace:
		err = ErrDiskFull
	}
	isNew := err != nil && (f.err == nil || f.err.Error() != err.Error())
	f.err = err
	if isNew && f.Notify != nil {
		go f.Notify(err)
	}
}
