package vitals

// Failing tells the actor that hosts a node's replicas that the application's code keeps failing on
// this node, so another one should lead the group. The server repeats it while that lasts. Local message.
type Failing struct {
	Group string
	// Ended says that the code works on this node again.
	Ended bool
}

// IgnoreDeadLetterLogging keeps it out of protoactor's log while the node stops.
func (*Failing) IgnoreDeadLetterLogging() {}
