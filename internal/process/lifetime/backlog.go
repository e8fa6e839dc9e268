package lifetime

import "sync/atomic"

// Backlog counts the batches that a node's producers have accepted, and that have no outcome yet. An orderly stop
// closes it, and waits until it is empty. It is safe for concurrent use.
type Backlog struct {
	open     atomic.Int64
	isClosed atomic.Bool
	// isStopping makes failures count. Their senders may be gone by then, so the node reports them.
	isStopping atomic.Bool
	failed     atomic.Int64
}

// Add counts a new batch, unless the backlog is closed.
func (b *Backlog) Add() bool {
	b.open.Add(1) // first, or a stop could close the backlog and find it empty between the two steps
	if b.isClosed.Load() {
		b.open.Add(-1)
		return false
	}
	return true
}

// Done ends a batch. failed is the number of its events that weren't acknowledged.
func (b *Backlog) Done(failed int) {
	if b.isStopping.Load() {
		b.failed.Add(int64(failed))
	}
	b.open.Add(-1)
}

// BeginStop starts the count of [Backlog.TakeFailed]. New batches are still accepted.
func (b *Backlog) BeginStop() { b.isStopping.Store(true) }

// Close refuses new batches until the next node starts.
func (b *Backlog) Close() { b.isClosed.Store(true) }

// IsClosed reports whether producers must refuse events.
func (b *Backlog) IsClosed() bool { return b.isClosed.Load() }

// IsEmpty reports whether all batches have their outcomes.
func (b *Backlog) IsEmpty() bool { return b.open.Load() == 0 }

// TakeFailed returns the number of events that have failed since the node began to stop, and forgets them.
func (b *Backlog) TakeFailed() int64 { return b.failed.Swap(0) }

// reopen prepares the backlog for the next node. The last one has ended all its batches.
func (b *Backlog) reopen() {
	b.isStopping.Store(false)
	b.isClosed.Store(false)
}
