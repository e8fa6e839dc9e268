package split

// KindChanged tells the servers of a kind that one of its splits has made a step in the directory.
// Local message.
type KindChanged struct{}

// Sealed is the message of a server to its partition manager: the metadata may now end its split. The
// answer is Finished. Local message.
type Sealed struct {
	Group string
	// ChildGroupID is 0 to ask only whether the metadata could be changed now.
	ChildGroupID uint64
	// Phase says how the split ends.
	Phase Phase
}

// Finished answers Sealed. Local message.
type Finished struct{ Err error }

// IgnoreDeadLetterLogging keeps protoactor quiet about a server that has just stopped.
func (*KindChanged) IgnoreDeadLetterLogging() {}

// IgnoreDeadLetterLogging keeps a late answer out of protoactor's log.
func (*Finished) IgnoreDeadLetterLogging() {}

// IgnoreDeadLetterLogging keeps the application's data out of protoactor's log.
func (*Fill) IgnoreDeadLetterLogging() {}

// IgnoreDeadLetterLogging keeps a late answer out of protoactor's log.
func (*Filled) IgnoreDeadLetterLogging() {}
