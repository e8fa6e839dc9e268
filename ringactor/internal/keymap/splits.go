package keymap

// KindChanged tells the partition servers of a kind that the metadata of one of its splits have changed. It never
// leaves the node.
type KindChanged struct{}

// Sealed is the message with which a partition's server asks its partition manager to finish or cancel a split in the
// metadata. The answer is [Finished]. It never leaves the node.
type Sealed struct {
	Group string
	// ChildGroupID identifies the Raft group of the new partition. With 0, the message only asks whether the metadata
	// could be changed now.
	ChildGroupID uint64
	// Cancel asks to cancel the split instead of finishing it.
	Cancel bool
	// Irrevocable asks to finish it even if it has been stopped.
	Irrevocable bool
}

// Finished answers [Sealed]. Err says why the metadata couldn't be changed. The message never leaves the node.
type Finished struct{ Err error }

// IgnoreDeadLetterLogging keeps the message out of protoactor's log if its receiver has just stopped.
func (*KindChanged) IgnoreDeadLetterLogging() {}

// IgnoreDeadLetterLogging keeps a late answer out of protoactor's log.
func (*Finished) IgnoreDeadLetterLogging() {}
