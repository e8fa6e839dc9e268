package raftwiring

import (
	"errors"
	"fmt"
	"sync"

	"github.com/hupe1980/rivven-cluster/actors/consensus"
)

// ErrRemoved is the fault of a replica that its group has removed.
var ErrRemoved = errors.New("this node was removed from its group: to join again, start it with an empty data directory")

// Fault holds the reason why a node's replica takes no part in its group. The locator keeps it up to date. It is safe
// for concurrent use.
type Fault struct {
	// Notify, if set, gets each new fault on a goroutine of its own, so that it may wait for the node to stop.
	Notify func(error)

	mu  sync.Mutex
	err error
}

// Get returns nil if the replica has no fault.
func (f *Fault) Get() error {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.err
}

// set takes the reason for which the replica has halted, or "".
func (f *Fault) set(halted string, removed bool) {
	var err error
	switch {
	case halted != "":
		err = fmt.Errorf("%w: %s", consensus.ErrHalted, halted)
	case removed:
		err = ErrRemoved
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	isNew := err != nil && (f.err == nil || f.err.Error() != err.Error())
	f.err = err
	if isNew && f.Notify != nil {
		go f.Notify(err)
	}
}
