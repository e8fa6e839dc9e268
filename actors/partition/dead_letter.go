package partition

// DeadLetter is published on an actor system's event stream when its node drops a message to a key, and no sender
// waits for an answer. protoactor's DeadLetterEvent is published too, but has no room for the reason.
type DeadLetter struct {
	Kind, Key string
	Message   any
	// Err is what a request would have failed with. After [ErrUnknownOutcome] the message may have been handled.
	Err error
}
