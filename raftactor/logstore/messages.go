package logstore

import (
	"time"
)

// Messages of the persistence actor, [actors.NameStore]. All are sent as pointers, by actors of the same node.

// Write makes a write of a group durable. The answer is *Written. Writes of a group are answered in order.
//
// After a write failed, later writes of the same group fail with the same error, so that none of them takes effect without it. This ends when
// the group sends the failed write again with the same Token, or sends Open.
type Write struct {
	GroupWrite
	Token uint64 // chosen by the sender, returned in Written
}

// Written answers Write. With ErrNoSpace or ErrBusy nothing was written, and the group may send the write again. Any other Err is final.
type Written struct {
	Group  string
	Token  uint64
	Writes int // that became durable in the same commit, this one included; 0 after an error
	Err    error
}

// Open asks for the state of a group's log after all its earlier writes. The answer is *Opened.
type Open struct{ Group string }

// Opened answers Open.
type Opened struct {
	Group string
	State GroupState
	Err   error
}

// GetStoreStatus asks for the state of the disk. The answer is *StoreStatus.
type GetStoreStatus struct{}

// StoreStatus answers GetStoreStatus. Durations are measured from the Submit of a batch to its completion.
type StoreStatus struct {
	Size        Size
	QueuedBytes int           // that wait for the batch in flight
	InFlight    time.Duration // age of the batch in flight; 0: none
	Batches     uint64        // since the actor started
	// Median, P99 and Worst are those of the last 1,024 batches.
	Median, P99, Worst time.Duration
	Err                error // why the store failed
}

// IgnoreDeadLetterLogging keeps the application's data out of protoactor's log.
func (*Write) IgnoreDeadLetterLogging() {}
