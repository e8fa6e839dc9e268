package partition

// DeadLetter is published on an actor system's event stream when its node drops a message to a key or a subject,
// and no sender waits for an answer. protoactor's DeadLetterEvent is published too, but has no room for the reason.
type DeadLetter struct {
	Kind, Key string
	// Subject takes the place of Kind and Key if the message was published. Other subscribers may have got it.
	Subject string
	Message any
	// Err is what a request would have failed with. After [ErrUnknownOutcome] the message may have been handled.
	Err error
}
