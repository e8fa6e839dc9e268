// Package wiping has the messages that make a node remove the remains of deleted data from its files. It also names
// the keys of the metadata that say whether a wipe is owed, and has the [News] by which partitions wake the node's wiper.
//
// The caller first sends [Replica] to each replica that may have held the data. When all of them are
// done, it sends [Node] to the log store and to the snapshot actor. The data has left the node's files
// when these two are done as well.
//
// Each request is answered with a [*Progress] without waiting for the work, and must be repeated until
// that says Done. Nothing about a wipe is stored, so the caller begins again after a restart. All
// messages are sent as pointers, by actors of the same node.
package wiping

// Replica asks the actor of a Raft group to let go of everything that its state no longer contains at
// Index. The replica takes a checkpoint at or after Index, drops its log up to Index and all earlier
// snapshots, and rewrites its state file without hidden records.
//
// A replica that has started again never answers the first request for an index with Done, nor does any
// replica the first request for a higher index. So an immediate Done means that it was asked before.
type Replica struct{ Index uint64 }

// Node asks the log store or the snapshot actor to remove what the replicas had let go of when it
// first saw this Round. A request with another Round begins again.
type Node struct{ Round uint64 }

// Progress answers [Replica] and [Node].
type Progress struct {
	Done bool
	// Waits tells an operator why the wipe isn't done. It contains no keys or values.
	Waits string
}

// WaitingFor returns the progress of a wipe that is done if the reason is empty.
func WaitingFor(reason string) *Progress { return &Progress{Done: reason == "", Waits: reason} }

// Log is implemented by log stores whose files keep the bytes of removed entries.
type Log interface {
	// WipeStep does one bounded step of a wipe, which is a new one if begin is set. It returns at once,
	// and calls notify from any goroutine. A step that has failed may be repeated.
	WipeStep(begin bool, notify func(done bool, err error))
}

// IgnoreDeadLetterLogging keeps protoactor quiet about a replica that has just stopped.
func (*Replica) IgnoreDeadLetterLogging() {}

// IgnoreDeadLetterLogging keeps protoactor quiet about a node that is stopping.
func (*Node) IgnoreDeadLetterLogging() {}

// IgnoreDeadLetterLogging keeps protoactor quiet about an answer that comes too late.
func (*Progress) IgnoreDeadLetterLogging() {}
