// Package nodeview lets the actors of a node share one immutable view of the members, and one of a group's state, so that
// none of them has to keep a copy up to date. It also has the messages by which they change their node's tags, and reach
// the topics. All of its messages are local.
package nodeview

// GetState asks a replica of a group, or what stands for it, for the state that it holds. The answer is a [*State].
// There is no answer while the replica has no state, or if its machine is no consensus.Viewer.
type GetState struct{}

// State is a replica's own state, not a copy. It may overtake the events of the commands that it contains.
type State struct {
	// Index is the last applied log index, which entries without a command raise too.
	Index uint64
	View  any // see consensus.Viewer
}

// IgnoreDeadLetterLogging keeps protoactor quiet while a replica is replaced.
func (*GetState) IgnoreDeadLetterLogging() {}

// IgnoreDeadLetterLogging keeps the application's data out of protoactor's log.
func (*State) IgnoreDeadLetterLogging() {}
